#pragma once

// All values of files of weather, looked at once in the order of their times.

#include <functional>
#include <span>
#include <vector>

#include "base/isolated.h"
#include "base/settings.h"
#include "training/weather/joined.h"
#include "training/weather/survey.h"

namespace parajoule::weather {

/// Where validation and test begin, as steps.
struct Periods {
  std::int64_t validation = 0;
  std::int64_t test = 0;
  Period of(std::int64_t step) const {
    if (step < validation) return Period::training;
    return step < test ? Period::validation : Period::test;
  }
};

class Tour {
 public:
  /// `settings` are those of weather_options(). Throws Error{usage} for them, Error{input} that
  /// names the file.
  Tour(const base::Settings& settings, base::NowReading reading);

  const Joined& joined() const { return joined_; }
  const Periods& periods() const { return periods_; }

  /// Given each plane (H,W) as it was read, in the unit of its variable.
  using Taking =
      std::function<void(std::int64_t step, std::size_t variable, std::span<const float>)>;
  void go(const Taking& taking = [](std::int64_t, std::size_t, std::span<const float>) {});

  /// What was found on the way.
  const Survey& survey() const { return survey_; }
  const std::vector<float>& mask() const { return mask_; }
  /// By step: whether it has all values but those of masked cells.
  const std::vector<bool>& used() const { return used_; }

 private:
  std::int64_t read(std::int64_t step, std::size_t variable);
  bool has_all_others(std::int64_t step);

  base::NowReading reading_;
  Joined joined_;
  Periods periods_;
  Survey survey_;
  std::vector<float> plane_;
  std::vector<float> mask_;
  std::vector<bool> used_;
};

}  // namespace parajoule::weather

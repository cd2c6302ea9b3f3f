#pragma once

// The regions of this process: told to `parajoule measure` if it runs under that, and metered here
// between `start` and `stop`.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/quantity.h"
#include "metering/meter/open.h"
#include "metering/regions/metering.h"
#include "metering/regions/region_file.h"

namespace parajoule::regions {

/// Functions throw base::Error{usage} for what may not be asked.
class Program {
 public:
  enum class Active { no, here, by_wrapper };

  /// `regions`: the folder of the wrapper, if there is one.
  explicit Program(std::optional<std::string> regions);

  /// That of this process. In the child of a fork it is a new one: the parent's threads are not
  /// there, and what they held is left alone.
  static Program& here();

  /// Regions of meterings before this one stay, open or ended, as many as one metering keeps.
  void start(const meter::Options& sources, double hertz);
  void stop();
  Active active();
  bool running() const;  ///< between `start` and `stop`, also under the wrapper

  /// 0 if nothing meters.
  std::uint64_t begin(std::string_view name, bool exact);
  void end(std::uint64_t id);
  RegionEnergy energy_of(std::uint64_t id);
  void forget(std::uint64_t id);
  void score(std::string_view name, double value, int rank);
  void synchronise_with(std::function<void()> wait);

 private:
  std::function<void()> wait() const;
  bool tell_end(std::uint64_t id, base::Seconds at);
  bool may_tell();
  std::shared_ptr<Metering> metering_of(std::uint64_t id) const;
  void let_go_of_old_ones();

  std::mutex starting_;  ///< held by start and stop; taken before `mutex_`

  mutable std::mutex mutex_;  ///< guards what follows; never held while meters are read
  std::optional<std::string> folder_;
  std::unique_ptr<RegionFile> file_;
  std::map<std::uint64_t, bool> told_;  ///< open regions, and whether each is in the file
  std::function<void()> wait_;
  /// By the first number that its regions may have. They stay after `stop`, for what may still be
  /// asked; the last one may be running.
  std::map<std::uint64_t, std::shared_ptr<Metering>> meterings_;
  bool running_ = false;
  std::uint64_t next_id_ = 1;
};

}  // namespace parajoule::regions

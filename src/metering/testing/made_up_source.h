#pragma once

// For tests: a source that answers what a function says.

#include <functional>
#include <memory>
#include <utility>

#include "metering/meter/source.h"
#include "metering/testing/made_up_reading.h"

namespace parajoule::meter {

class MadeUpSource final : public Source {
 public:
  using Answer = std::function<energy::Reading(base::Seconds)>;
  MadeUpSource(energy::Description description, Answer answer)
      : description_(std::move(description)), answer_(std::move(answer)) {}
  const energy::Description& description() const override { return description_; }
  energy::Reading read(base::Seconds now) override { return answer_(now); }

 private:
  energy::Description description_;
  Answer answer_;
};

inline std::unique_ptr<Source> made_up(energy::Description description,
                                       MadeUpSource::Answer answer) {
  return std::make_unique<MadeUpSource>(std::move(description), std::move(answer));
}

}  // namespace parajoule::meter

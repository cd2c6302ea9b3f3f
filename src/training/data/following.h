#pragma once

// States of the weather, each with those that follow it: what a forecast is trained on.

#include <cstdint>
#include <memory>
#include <vector>

#include "training/data/dataset.h"
#include "training/weather/series.h"

namespace parajoule::data {

/// Sample i is a state (C,H,W); its target are the next `steps` states, one after the other
/// (steps x C, H, W). Never across a gap.
class Following final : public Dataset {
 public:
  Following(std::unique_ptr<weather::Series> series, std::int64_t steps);

  std::int64_t size() const override { return std::int64_t(starts_.size()); }
  Shape shape() const override { return series_->shape(); }
  Target target() const override;
  std::int64_t outputs() const override { return series_->shape().channels; }
  /// Chance changes nothing: a state is as it was.
  int fill(std::int64_t index, const View& view, const Room& room) const override;

  const weather::Series& series() const { return *series_; }
  std::int64_t steps() const { return steps_; }

 private:
  std::unique_ptr<weather::Series> series_;
  std::int64_t steps_;
  std::vector<std::int64_t> starts_;
};

}  // namespace parajoule::data

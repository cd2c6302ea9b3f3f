#pragma once

// What an evaluation has found, for the record and for whoever watches.

#include <cstdint>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/store/rows.h"
#include "training/nn/task.h"
#include "training/train/reporter.h"

namespace parajoule::train {

/// When an evaluation was, and of which set.
struct Evaluated {
  std::int64_t epoch = 0;
  base::Seconds at{0};  ///< on the record's clock
  std::string set;      ///< training, validation
};

/// One of each metric, `totals` in the order of `metrics`.
std::vector<store::Epoch> rows_of(const Evaluated& evaluated,
                                  const std::vector<nn::Metric>& metrics,
                                  const std::vector<nn::Score>& totals);
std::vector<Metric> shown(const std::string& set, const std::vector<nn::Metric>& metrics,
                          const std::vector<nn::Score>& totals);

}  // namespace parajoule::train

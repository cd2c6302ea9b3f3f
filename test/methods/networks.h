#pragma once

// Linear networks with random weights and samples.

#include "base/seed.h"
#include "bodies.h"

namespace parajoule::method_tests {

/// `widths` begins with that of the input. `rows` are each rank's samples.
inline Problem network(const std::vector<std::int64_t>& widths, const std::vector<int>& rows) {
  base::Stream stream{7};
  const auto drawn = [&](std::int64_t count) {
    Row row(static_cast<std::size_t>(count));
    for (double& value : row) value = stream.uniform(-0.6, 0.6);
    return row;
  };
  trace::LinearNetwork made;
  for (std::size_t i = 1; i < widths.size(); ++i) made.layers.push_back({widths[i], widths[i - 1]});
  for (const int count : rows) {
    made.inputs.emplace_back();
    made.outputs.emplace_back();
    for (int row = 0; row < count; ++row) {
      made.inputs.back().push_back(drawn(widths.front()));
      made.outputs.back().push_back(drawn(widths.back()));
    }
  }
  Problem problem = Problem::linear_network(made);
  problem.start = {drawn(std::int64_t(trace::parameters(problem)))};
  problem.learning_rate = {0.02};
  problem.momentum = 0.9;
  return problem;
}

}  // namespace parajoule::method_tests

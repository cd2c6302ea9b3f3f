#pragma once

// What the tests of gossip and group methods share.

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "every_method.h"

namespace parajoule::method_tests {

inline Case gossip(std::string_view method, Given settings, Problem problem, int ranks,
                   std::int64_t steps) {
  return {.method = method,
          .settings = std::move(settings),
          .problem = std::move(problem),
          .ranks = ranks,
          .steps = steps,
          .evaluate = true};
}

/// Rank r begins at 1 + r^2 - k / 10 in parameter k.
inline std::vector<Row> scattered(int ranks, std::size_t parameters = 37) {
  std::vector<Row> start;
  for (int r = 0; r < ranks; ++r)
    for (Row& row = start.emplace_back(); row.size() < parameters;)
      row.push_back(1 + r * r - 0.1 * double(row.size()));
  return start;
}

/// C = sum_i |x_i - mean|^2
inline double consensus_distance(const std::vector<Row>& rows) {
  const Row centre = mean(rows);
  double sum = 0;
  for (const Row& row : rows)
    for (std::size_t k = 0; k < row.size(); ++k) sum += std::pow(row[k] - centre[k], 2);
  return sum;
}

/// Each rank's own gradient of `step`, taken earlier, moves its weights.
inline void apply(Replicas& all, const Problem& problem, int step,
                  const std::vector<Row>& gradients) {
  for (int rank = 0; rank < all.ranks(); ++rank)
    if (has_samples(problem, rank, step)) all.update(rank, gradients[std::size_t(rank)], 0.1);
}

}  // namespace parajoule::method_tests

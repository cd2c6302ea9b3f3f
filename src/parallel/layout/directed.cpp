#include "parallel/layout/directed.h"

#include <bit>
#include <cmath>
#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/layout/matrix_file.h"

namespace parajoule::layout {
namespace {

std::vector<Mixing> transposed(const std::vector<Mixing>& rows) {
  std::vector<Mixing> columns(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i) {
    columns[i].self = rows[i].self;
    for (const auto& [j, weight] : rows[i].neighbours)
      columns[std::size_t(j)].neighbours.push_back({int(i), weight});
  }
  return columns;
}

std::string fault_in(const std::vector<Mixing>& rows, const std::vector<Mixing>& columns) {
  constexpr double tolerance = 1e-9;
  for (std::size_t j = 0; j < columns.size(); ++j) {
    double sum = columns[j].self;
    for (const auto& [i, share] : columns[j].neighbours) {
      if (share < 0)
        return fmt::format("column {} has the weight {}; none may be negative", j, share);
      sum += share;
    }
    if (std::abs(sum - 1) > tolerance)
      return fmt::format("column {} adds up to {:.12g}, not to 1", j, sum);
    if (std::min(rows[j].self, columns[j].self) <= 0)
      return fmt::format("rank {} keeps nothing; the diagonal must be above 0", j);
  }
  if (!connected(rows) || !connected(columns))
    return "the graph is not strongly connected: some rank cannot reach every other rank";
  return "";
}

}  // namespace

Edges one_peer_exponential(int rank, int ranks, std::int64_t step) {
  if (ranks == 1) return {};
  const int distance = 1 << (step % std::int64_t(std::bit_width(unsigned(ranks - 1))));
  return {.kept = 0.5,
          .to = {{(rank + distance) % ranks, 0.5}},
          .from = {(rank - distance + ranks) % ranks}};
}

std::optional<Edges> fixed_edges(std::string_view topology, int rank, int ranks) {
  if (topology == "exponential") return std::nullopt;
  need_file(topology, {"exponential"});
  const std::vector<Mixing> rows = read_rows(topology, ranks);
  const std::vector<Mixing> columns = without_rounding(transposed(rows));
  if (const std::string fault = fault_in(rows, columns); !fault.empty())
    throw base::Error(base::Fault::input, fmt::format("{}: {}", topology, fault));
  const Mixing& column = columns[std::size_t(rank)];
  Edges edges{.kept = column.self, .to = column.neighbours};
  for (const auto& sender : rows[std::size_t(rank)].neighbours) edges.from.push_back(sender.rank);
  return edges;
}

}  // namespace parajoule::layout

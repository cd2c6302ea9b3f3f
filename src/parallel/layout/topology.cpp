#include "parallel/layout/topology.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include <fmt/format.h>

#include "base/error.h"
#include "base/seed.h"
#include "parallel/layout/matrix_file.h"

namespace parajoule::layout {
namespace {

constexpr double tolerance = 1e-9;

Mixing equal_weights(const std::set<int>& neighbours) {
  const double weight = 1.0 / double(neighbours.size() + 1);
  Mixing row{.self = weight};
  for (const int neighbour : neighbours) row.neighbours.push_back({neighbour, weight});
  return row;
}

/// A random order of 0 ... count - 1 in which any one place is found without the others:
/// swap-or-not (V. T. Hoang, B. Morris, P. Rogaway, arXiv:1208.1176). Its rounds undo themselves.
class Shuffle {
 public:
  Shuffle(int count, std::uint64_t key) : count_(std::uint64_t(count)), key_(key) {}
  int place_of(int item) const {
    for (int round = 0; round < rounds; ++round) item = swapped(item, round);
    return item;
  }
  int item_at(int place) const {
    for (int round = rounds; round-- > 0;) place = swapped(place, round);
    return place;
  }

 private:
  static constexpr int rounds = 48;
  int swapped(int item, int round) const {
    const std::uint64_t pivot = base::Stream{key_, std::uint64_t(round)}();
    const std::uint64_t own = item, other = (pivot % count_ + count_ - own) % count_;
    return base::Stream{pivot, std::max(own, other)}() % 2 == 0 ? item : int(other);
  }

  std::uint64_t count_, key_;
};

}  // namespace

bool connected(std::span<const Mixing> rows) {
  std::vector<bool> reached(rows.size());
  std::vector<int> open{0};
  reached[0] = true;
  std::size_t count = 0;
  while (!open.empty()) {
    const int rank = open.back();
    open.pop_back();
    ++count;
    for (const auto& [neighbour, weight] : rows[std::size_t(rank)].neighbours) {
      if (weight == 0 || reached[std::size_t(neighbour)]) continue;
      reached[std::size_t(neighbour)] = true;
      open.push_back(neighbour);
    }
  }
  return count == rows.size();
}

Mixing ring(int rank, int ranks) {
  std::map<int, int> times;  // a third for each way to a neighbour, and for staying
  for (const int step : {-1, 0, 1}) ++times[(rank + step + ranks) % ranks];
  Mixing row{.self = times[rank] / 3.0};
  for (const auto& [neighbour, ways] : times)
    if (neighbour != rank) row.neighbours.push_back({neighbour, ways / 3.0});
  return row;
}

Mixing exponential(int rank, int ranks) {
  std::set<int> neighbours;
  for (int distance = 1; distance < ranks; distance *= 2) {
    neighbours.insert((rank + distance) % ranks);
    neighbours.insert((rank - distance + ranks) % ranks);
  }
  return equal_weights(neighbours);
}

Mixing complete(int rank, int ranks) {
  std::set<int> neighbours;
  for (int other = 0; other < ranks; ++other)
    if (other != rank) neighbours.insert(other);
  return equal_weights(neighbours);
}

Mixing shuffled_ring(int rank, int ranks, std::uint64_t key) {
  const Shuffle order(ranks, key);
  Mixing row = ring(order.place_of(rank), ranks);
  for (Mixing::Neighbour& neighbour : row.neighbours)
    neighbour.rank = order.item_at(neighbour.rank);
  std::ranges::sort(row.neighbours, {}, &Mixing::Neighbour::rank);
  return row;
}

Mixing mixing(std::string_view topology, int rank, int ranks, std::vector<std::string_view> also) {
  if (topology == "ring") return ring(rank, ranks);
  if (topology == "exponential") return exponential(rank, ranks);
  if (topology == "complete") return complete(rank, ranks);
  also.insert(also.begin(), {"ring", "exponential", "complete"});
  need_file(topology, also);
  return read_mixing(topology, ranks)[std::size_t(rank)];
}

std::vector<Mixing> read_mixing(const std::filesystem::path& file, int ranks) {
  std::vector<Mixing> rows = without_rounding(read_rows(file, ranks));
  if (const std::string fault = fault_of(rows); !fault.empty())
    throw base::Error(base::Fault::input, fmt::format("{}: {}", file.string(), fault));
  return rows;
}

std::string fault_of(std::span<const Mixing> rows) {
  std::map<std::pair<int, int>, double> weights;
  for (int i = 0; i < int(rows.size()); ++i) {
    double sum = rows[std::size_t(i)].self;
    double least = sum;
    for (const auto& [j, weight] : rows[std::size_t(i)].neighbours) {
      sum += weight;
      least = std::min(least, weight);
      weights[{i, j}] = weight;
    }
    if (least < 0) return fmt::format("row {} has the weight {}; none may be negative", i, least);
    if (std::abs(sum - 1) > tolerance)
      return fmt::format("row {} adds up to {:.12g}, not to 1", i, sum);
  }
  for (const auto& [place, weight] : weights) {
    const auto [i, j] = place;
    const auto back = weights.find({j, i});
    const double other = back == weights.end() ? 0 : back->second;
    if (std::abs(weight - other) > tolerance)
      return fmt::format("rank {} gives {} to rank {}, but takes {}; the matrix must be symmetric",
                         j, weight, i, other);
  }
  if (!connected(rows)) return "the graph is not connected: rank 0 cannot reach every other rank";
  return "";
}

}  // namespace parajoule::layout

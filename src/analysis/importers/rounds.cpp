#include "analysis/importers/rounds.h"

#include <algorithm>
#include <cmath>

namespace parajoule::importers {
namespace {

constexpr std::int64_t clock_step = 1'000'000;       // of nvidia-smi: a millisecond
constexpr double apart = 3;                          // distances between rounds to those within
constexpr std::int64_t longest_round = 500'000'000;  // between two lines of one
constexpr std::size_t most_devices = 64;             // of a node

/// The longest of the short distances, if there are short and long ones.
std::optional<std::int64_t> short_ones(std::vector<std::int64_t> distances) {
  std::ranges::sort(distances);
  double widest = 0;
  std::int64_t longest = 0;
  for (std::size_t i = 1; i < distances.size(); ++i) {
    const double step = double(distances[i] + clock_step) / double(distances[i - 1] + clock_step);
    if (step <= widest) continue;
    widest = step;
    longest = distances[i - 1];
  }
  if (widest < apart || longest > longest_round) return {};
  return longest;
}

/// The median of how far the time from a moment to the `step`th after it is from `expected`.
double usual_offset(const std::vector<std::int64_t>& moments, std::size_t step, double expected) {
  std::vector<double> offsets;
  for (std::size_t i = step; i < moments.size(); ++i)
    offsets.push_back(std::abs(double(moments[i] - moments[i - step]) - expected));
  const auto middle = offsets.begin() + std::ptrdiff_t(offsets.size() / 2);
  std::ranges::nth_element(offsets, middle);
  return *middle;
}

/// By how much the distances between one program's readings may differ, because of its clock alone.
double tick_of(const std::vector<std::int64_t>& moments) {
  constexpr double timer_tick = 16e6;  // of Windows, which makes patterns of its own
  constexpr std::int64_t second = 1'000'000'000;
  std::size_t repeated = 0;
  for (std::size_t i = 1; i < moments.size(); ++i) {
    if ((moments[i] - moments[i - 1]) % second != 0) return timer_tick;
    if (moments[i] == moments[i - 1]) ++repeated;
  }
  // Times in whole seconds make patterns too, but rarely give one program the same time twice.
  return 4 * repeated < moments.size() ? double(second) : timer_tick;
}

/// Whether most readings follow each other at one interval, as those of a program that pauses now
/// and then. Several programs would have to be staggered evenly.
bool has_one_interval(const std::vector<std::int64_t>& moments) {
  constexpr double shortest = 50e6, jitter = 0.05;
  const double interval = usual_offset(moments, 1, 0);
  std::size_t regular = 0;
  for (std::size_t i = 1; i < moments.size(); ++i)
    if (std::abs(double(moments[i] - moments[i - 1]) - interval) <= jitter * interval) ++regular;
  return interval >= shortest && 5 * regular >= 4 * moments.size();
}

}  // namespace

std::size_t writers_of(const std::vector<std::int64_t>& moments) {
  constexpr std::size_t most_writers = 64, fewest_rounds = 8;
  constexpr double clearly = 5;
  if (moments.size() < 2 || has_one_interval(moments)) return 1;
  const double tick = tick_of(moments);
  for (std::size_t writers = 2; writers <= std::min(most_writers, moments.size() / fewest_rounds);
       ++writers) {
    const double period = usual_offset(moments, writers, 0);
    const double uneven = usual_offset(moments, 1, period / double(writers));
    if (uneven > clearly * usual_offset(moments, writers, period) + tick) return writers;
  }
  return 1;
}

std::optional<std::int64_t> longest_within_a_round(const std::vector<std::int64_t>& moments) {
  std::vector<std::int64_t> distances;
  for (std::size_t i = 1; i < moments.size(); ++i)
    if (moments[i] >= moments[i - 1]) distances.push_back(moments[i] - moments[i - 1]);
  const auto longest = short_ones(distances);
  if (!longest) return {};
  std::vector<std::size_t> sizes = {1};
  for (const std::int64_t distance : distances)
    if (distance > *longest)
      sizes.push_back(1);
    else
      ++sizes.back();
  const std::size_t last = sizes.back();  // may be cut short
  sizes.pop_back();
  if (sizes.empty() || (sizes.size() < 3 && last != sizes.front())) return {};
  // A device that is lost changes the size once; pauses in the log of one device, each time.
  std::size_t changes = 0;
  for (std::size_t i = 1; i < sizes.size(); ++i) changes += sizes[i] != sizes[i - 1] ? 1 : 0;
  if (std::ranges::max(sizes) > most_devices || changes * 10 > sizes.size()) return {};
  return longest;
}

}  // namespace parajoule::importers

#include "analysis/importers/rounds.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <span>

namespace parajoule::importers {
namespace {

constexpr double clock_step = 1e6;        // of nvidia-smi: a millisecond
constexpr double longest_in_round = 5e8;  // between two lines
constexpr std::size_t most_devices = 64;  // of a node
constexpr double endless = std::numeric_limits<double>::infinity();

using UnnamedLines = std::vector<UnnamedLine>;

/// The distance from the line before to line `i`; endless at both ends of the log.
double distance_before(const UnnamedLines& lines, std::size_t i) {
  if (i == 0 || i == lines.size()) return endless;
  return std::abs(double(lines[i].nanoseconds - lines[i - 1].nanoseconds)) + clock_step;
}

/// Lines that are close together: a round, or a part of one that stalled or lost a line.
struct Burst {
  std::size_t begin, size;
  std::size_t end() const { return begin + size; }
};

/// Divides the lines into bursts, whose pauses on both sides are at least `contrast` times their
/// longest inner distance. Only neighbours are compared, so the rate does not matter. Of several
/// that begin with one line, the clearest is taken, but the `expected` size follows itself.
std::vector<Burst> bursts_of(const UnnamedLines& lines, double contrast, std::size_t expected = 0) {
  std::vector<Burst> bursts;
  for (std::size_t begin = 0; begin < lines.size(); begin = bursts.back().end()) {
    Burst best{begin, 1};
    const double before = distance_before(lines, begin);
    const std::size_t preferred = bursts.empty() || bursts.back().size == expected ? expected : 0;
    double inner = 0, clearest = 0;
    for (std::size_t size = 2; size <= std::min(most_devices, lines.size() - begin); ++size) {
      inner = std::max(inner, distance_before(lines, begin + size - 1));
      if (inner > longest_in_round || inner * contrast > before || size == lines.size()) break;
      const double ratio = std::min(before, distance_before(lines, begin + size)) / inner;
      if (ratio < (size == preferred ? contrast : std::max(contrast, clearest))) continue;
      clearest = ratio;
      best.size = size;
      if (size == preferred) break;
    }
    bursts.push_back(best);
  }
  return bursts;
}

/// The bursts at the front of `bursts` that have one size.
std::span<const Burst> equal_bursts(std::span<const Burst> bursts) {
  const auto other = std::ranges::find_if(
      bursts, [&](const Burst& burst) { return burst.size != bursts.front().size; });
  return {bursts.begin(), other};
}

double share_of(std::span<const Burst> bursts, std::size_t size) {
  return double(size) * double(std::ranges::count(bursts, size, &Burst::size)) /
         double(bursts.back().end());
}

/// The largest size that bursts have three times in a row, and for a tenth of the lines. Stalls,
/// torn lines and lost devices only make bursts smaller.
std::size_t round_size(std::span<const Burst> bursts) {
  std::map<std::size_t, std::size_t> longest_rows;
  for (auto rest = bursts; !rest.empty();) {
    const auto row = equal_bursts(rest);
    std::size_t& longest = longest_rows[row.front().size];
    longest = std::max(longest, row.size());
    rest = rest.subspan(row.size());
  }
  std::size_t devices = 1;
  for (const auto& [size, row] : longest_rows)
    if ((row >= 3 || row == bursts.size()) && share_of(bursts, size) >= 0.1) devices = size;
  return devices;
}

/// Gives each line its device.
class Placing {
 public:
  Placing(const UnnamedLines& lines, std::span<const Burst> bursts, std::size_t devices)
      : lines_(lines), rounds_{.devices = devices}, watts_(devices) {
    const auto first = std::ranges::find(bursts, devices, &Burst::size);
    for (std::size_t i = 0; first != bursts.end() && i < devices; ++i)
      watts_[i] = lines[first->begin + i].watts;
    for (const Burst& burst : bursts)
      if (burst.size == devices) pause_ = std::min(pause_, distance_before(lines, burst.begin));
    while (!bursts.empty()) {
      const auto whole = std::ranges::find(bursts, devices, &Burst::size);
      const std::span<const Burst> stretch =
          bursts.first(whole == bursts.begin() ? 1 : std::size_t(whole - bursts.begin()));
      place(stretch);
      bursts = bursts.subspan(stretch.size());
    }
  }

  Rounds rounds() && { return std::move(rounds_); }

 private:
  /// `stretch` is a whole round, or all that lies between two.
  void place(std::span<const Burst> stretch) {
    const Burst all{stretch.front().begin, stretch.back().end() - stretch.front().begin};
    const bool differs = has_fewer_devices(stretch);
    if (!differs && all.size % rounds_.devices == 0) return place_in_turn(all);
    for (const Burst& burst : stretch)
      if (differs || burst.size > rounds_.devices) {
        rounds_.is_guess = true;
        place_in_turn(burst);
      } else {
        place_by_power(burst);
      }
  }

  /// Whether small bursts of one size come at the pace of rounds for a while.
  bool has_fewer_devices(std::span<const Burst> stretch) const {
    constexpr std::size_t a_while = 8;
    std::size_t row = 0, size = 0;
    for (const Burst& burst : stretch) {
      const bool goes_on = burst.size == size && distance_before(lines_, burst.begin) > pause_ / 2;
      row = goes_on ? row + 1 : 1;
      size = burst.size;
      if (row == a_while && size < rounds_.devices) return true;
    }
    return false;
  }

  void put(std::size_t device) {
    watts_[device] = lines_[rounds_.places.size()].watts;
    rounds_.places.push_back(std::uint8_t(device));
  }

  void place_in_turn(Burst burst) {
    for (std::size_t i = 0; i < burst.size; ++i) put(i % rounds_.devices);
  }

  /// Skips those devices that leave the others' power most as it was. That can only confuse
  /// devices of similar power, which hardly changes the sum.
  void place_by_power(Burst burst) {
    const std::size_t missing = rounds_.devices - burst.size;
    // least[i][s] is the least change of the lines from i on, after s skipped devices.
    std::vector least(burst.size + 1, std::vector(missing + 1, 0.0));
    const auto if_taken = [&](std::size_t i, std::size_t skipped) {
      return std::abs(lines_[burst.begin + i].watts - watts_[i + skipped]) + least[i + 1][skipped];
    };
    for (std::size_t i = burst.size; i-- > 0;)
      for (std::size_t skipped = missing + 1; skipped-- > 0;)
        least[i][skipped] =
            std::min(if_taken(i, skipped), skipped < missing ? least[i][skipped + 1] : endless);
    for (std::size_t i = 0, skipped = 0; i < burst.size; ++i) {
      while (skipped < missing && least[i][skipped + 1] < if_taken(i, skipped)) ++skipped;
      put(i + skipped);
    }
  }

  const UnnamedLines& lines_;
  Rounds rounds_;
  std::vector<double> watts_;  ///< the latest of each device
  double pause_ = endless;     ///< the shortest before a whole round
};

/// Whether close lines are far more like those a few lines before than like their neighbours.
bool has_repeating_powers(const UnnamedLines& lines) {
  constexpr std::size_t longest_cycle = 16, fewest_lines = 100;
  constexpr double clearly = 3;
  std::vector<double> changes(longest_cycle + 1);
  std::size_t close = 0;
  for (std::size_t i = longest_cycle; i < lines.size(); ++i) {
    if (distance_before(lines, i) > longest_in_round) continue;
    ++close;
    for (std::size_t cycle = 1; cycle <= longest_cycle; ++cycle)
      changes[cycle] += std::abs(lines[i].watts - lines[i - cycle].watts);
  }
  return close >= fewest_lines &&
         clearly * *std::min_element(changes.begin() + 2, changes.end()) < changes[1];
}

/// Whether a third of the lines repeat the time before them. Rounded times hide the pauses.
bool has_shared_times(const UnnamedLines& lines) {
  std::size_t repeated = 0;
  for (std::size_t i = 1; i < lines.size(); ++i)
    if (lines[i].nanoseconds == lines[i - 1].nanoseconds) ++repeated;
  return 3 * repeated >= lines.size();
}

/// Whether lines without clear rounds may yet be those of several devices.
bool may_be_several(const UnnamedLines& lines, std::span<const Burst> bursts) {
  if (has_shared_times(lines)) return true;
  const auto single = std::size_t(std::ranges::count(bursts, 1U, &Burst::size));
  if (bursts.size() - single >= 3 && 2 * single < lines.size()) return true;
  constexpr double faint_contrast = 1.3;
  const std::vector<Burst> faint = bursts_of(lines, faint_contrast);
  const std::size_t size = round_size(faint);
  return (size > 1 && share_of(faint, size) > 0.5) || has_repeating_powers(lines);
}

/// Times in whole seconds cannot tell several devices from several readings within a second.
bool fills_whole_seconds(const UnnamedLines& lines, std::size_t rounds) {
  constexpr std::int64_t second = 1'000'000'000;
  std::size_t next_second = 0;
  for (std::size_t i = 1; i < lines.size(); ++i) {
    const std::int64_t distance = lines[i].nanoseconds - lines[i - 1].nanoseconds;
    if (lines[i].nanoseconds % second != 0) return false;
    if (distance == second) ++next_second;
    if (distance == 2 * second) return false;  // A faster loop would skip no second.
  }
  return 2 * next_second > rounds;
}

/// A quantile of how far the time from a moment to the `step`th after it is from `expected`.
double usual_offset(const std::vector<std::int64_t>& moments, std::size_t step, double expected,
                    double quantile = 0.5) {
  std::vector<double> offsets;
  for (std::size_t i = step; i < moments.size(); ++i)
    offsets.push_back(std::abs(double(moments[i] - moments[i - step]) - expected));
  const auto middle = offsets.begin() + std::ptrdiff_t(quantile * double(offsets.size()));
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
  constexpr double clearly = 5, most = 0.8;  // A change of rate gives a pattern to half of them.
  if (moments.size() < 2 || has_one_interval(moments)) return 1;
  const double tick = tick_of(moments);
  for (std::size_t writers = 2; writers <= std::min(most_writers, moments.size() / fewest_rounds);
       ++writers) {
    const double period = usual_offset(moments, writers, 0);
    const double uneven = usual_offset(moments, 1, period / double(writers));
    if (uneven > clearly * usual_offset(moments, writers, period, most) + tick) return writers;
  }
  return 1;
}

Rounds rounds_of(const std::vector<UnnamedLine>& lines) {
  if (lines.empty()) return {};
  constexpr double clear_contrast = 3;
  std::vector<Burst> bursts = bursts_of(lines, clear_contrast);
  const std::size_t devices = round_size(bursts);
  if (devices == 1)
    return {.places = std::vector<std::uint8_t>(lines.size()),
            .is_guess = may_be_several(lines, bursts)};
  bursts = bursts_of(lines, clear_contrast, devices);
  Rounds rounds = Placing(lines, bursts, devices).rounds();
  rounds.is_guess = rounds.is_guess || share_of(bursts, devices) < 0.5 ||
                    fills_whole_seconds(lines, lines.size() / devices);
  return rounds;
}

}  // namespace parajoule::importers

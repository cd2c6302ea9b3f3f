#include "metering/meter/observe.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <thread>
#include <utility>

#include "metering/meter/timed_call.h"
#include "metering/meter/watchdog.h"

namespace parajoule::meter {

using base::Seconds;

namespace {

constexpr Seconds shortest_step{0.0002};
constexpr double reads_a_period = 8;
constexpr std::size_t least_renewals = 3;

/// How far apart the reads of a source lie that does not say how often it is renewed.
constexpr Seconds usual_step{0.005};

/// The value below which `share` of the values lie; they must not be empty.
Seconds quantile(std::vector<Seconds> values, double share) {
  const auto place = values.begin() + std::ptrdiff_t(share * double(values.size() - 1) + 0.5);
  std::ranges::nth_element(values, place);
  return *place;
}

/// One source while it is watched.
struct Watched {
  Source& source;
  Seconds step;
  Seconds due;
  Observed found = {};
  std::optional<double> value = {};     ///< the last one
  std::optional<Seconds> renewed = {};  ///< when it was first seen
  std::vector<Seconds> costs = {};
  std::vector<Seconds> between = {};  ///< renewals
  std::size_t changes = 0;
  double sum = 0;   ///< of all values
  double rise = 0;  ///< since the first renewal
};

Seconds step_of(const energy::Description& description) {
  if (!description.update_period) return usual_step;
  return std::max(shortest_step, *description.update_period / reads_a_period);
}

void note(Watched& watched, const energy::Reading& reading, Seconds at) {
  if (const auto* gap = std::get_if<energy::Gap>(&reading)) {
    if (watched.found.failed++ == 0) watched.found.gap = energy::written(*gap);
    return;
  }
  const double value = std::get<double>(reading);
  if (watched.value && value != *watched.value) {
    // The first change does not say since when the number before it had stood.
    if (watched.renewed) watched.between.push_back(at - *watched.renewed);
    if (watched.renewed) watched.rise += value - *watched.value;
    watched.renewed = at;
    ++watched.changes;
  }
  watched.value = value;
  watched.sum += value;
}

void read(Watched& watched, const Pace& pace) {
  const Seconds before = pace.now();
  const energy::Reading reading = watched.source.read(before);
  const Seconds after = pace.now();
  watched.costs.push_back(after - before);
  ++watched.found.reads;
  note(watched, reading, (before + after) / 2);
  watched.due = before + watched.step;
}

void read_until(Seconds end, std::vector<Watched>& all, const Pace& pace) {
  for (bool again = true; again && !all.empty();) {
    for (Watched& watched : all) {
      if (pace.now() < watched.due) continue;
      if (watched.source.ready())
        read(watched, pace);
      else
        watched.due = pace.now() + usual_step;
    }
    const Seconds next = std::ranges::min_element(all, {}, &Watched::due)->due;
    again = pace.now() < end;
    if (again && next > pace.now()) pace.pause(std::min(next, end) - pace.now());
  }
  for (Watched& watched : all)
    if (watched.found.reads == 0 || (watched.found.reads == 1 && watched.source.ready()))
      read(watched, pace);
}

std::optional<base::Watts> mean_power(const Watched& watched) {
  const energy::Quantity quantity = watched.source.description().quantity;
  if (quantity == energy::Quantity::power && watched.value)
    return base::Watts{watched.sum / double(watched.found.reads - watched.found.failed)};
  const Seconds time = std::accumulate(watched.between.begin(), watched.between.end(), Seconds(0));
  if (quantity != energy::Quantity::energy || time <= Seconds(0)) return {};
  return base::Joules{watched.rise} / time;
}

Observed summed_up(Watched& watched) {
  Observed& found = watched.found;
  found.cost = quantile(watched.costs, 0.5);
  found.power = mean_power(watched);
  found.moved = watched.changes > 0;
  if (watched.between.size() < least_renewals) return found;
  const bool counter = watched.source.description().quantity == energy::Quantity::energy;
  found.update = quantile(watched.between, counter ? 0.5 : 0.25);
  found.quicker = watched.changes * 4 > (found.reads - 1) * 3;
  return found;
}

}  // namespace

Pace node_pace() {
  return {.now = [] { return Seconds(std::chrono::steady_clock::now().time_since_epoch()); },
          .pause = [](Seconds time) { std::this_thread::sleep_for(time); }};
}

std::vector<Observed> observe(std::vector<std::unique_ptr<Source>> sources, Seconds length,
                              const Pace& pace) {
  Watchdog watchdog;
  sources = watchdog.watch(std::move(sources));
  const Seconds begin = pace.now();
  std::vector<Watched> all;
  for (const auto& source : sources)
    all.push_back({.source = *source, .step = step_of(source->description()), .due = begin});
  Seconds end = begin + length;
  bool has_begun = false;
  watchdog.run([&] {
    if (std::exchange(has_begun, true)) end += Watchdog::usual_timeout;  // lost in a hung call
    read_until(end, all, pace);
  });
  std::vector<Observed> found;
  const std::vector<std::string> hung = watchdog.hung_devices();
  for (Watched& watched : all)
    found.emplace_back(summed_up(watched)).hangs =
        std::ranges::count(hung, watched.source.description().device) > 0;
  close_sources(std::move(sources));
  return found;
}

}  // namespace parajoule::meter

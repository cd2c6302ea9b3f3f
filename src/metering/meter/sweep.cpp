#include "metering/meter/sweep.h"

#include <algorithm>
#include <cmath>
#include <exception>

#include <fmt/format.h>
#include <time.h>

namespace parajoule::meter {

using base::Seconds;

namespace {

constexpr Seconds shortest_sleep{0.1};  // two clocks read one after the other differ by less
constexpr int most_failures = 10;       // failures in a row before a source is asked less often
constexpr Seconds between_failures{1};
constexpr Seconds sure{0.002};      // a read that takes longer has no certain moment
constexpr Seconds longest_rest{1};  // sleep of the machine is seen, and a stop of the thread

Seconds seconds_of(clockid_t clock) {
  timespec time;
  ::clock_gettime(clock, &time);
  return Seconds(double(time.tv_sec) + 1e-9 * double(time.tv_nsec));
}

/// Nothing of what is metered follows the wall clock; what else has its times does.
std::optional<Seconds> wall_clock_ahead() {
  constexpr Seconds one_moment{0.01};
  const Seconds before = seconds_of(CLOCK_BOOTTIME);
  const Seconds wall = seconds_of(CLOCK_REALTIME);
  const Seconds after = seconds_of(CLOCK_BOOTTIME);
  if (after - before > one_moment) return {};
  return wall - before;
}

}  // namespace

Clock node_clock(std::chrono::steady_clock::time_point start) {
  return {.now = [start] { return Seconds(std::chrono::steady_clock::now() - start); },
          .asleep = [] { return seconds_of(CLOCK_BOOTTIME) - seconds_of(CLOCK_MONOTONIC); },
          .ahead = wall_clock_ahead};
}

Sweep::Sweep(std::vector<std::unique_ptr<Source>> sources, Clock clock, Seconds period)
    : clock_(std::move(clock)), period_(period), asleep_(clock_.asleep()), next_(clock_.now()) {
  for (auto& source : sources) {
    const energy::Description& is = source->description();
    const Seconds renewed_every = is.update_period.value_or(Seconds(0));
    const bool counts = is.quantity == energy::Quantity::energy;
    sources_.push_back(
        {.source = std::move(source), .renewed_every = renewed_every, .counts = counts});
  }
}

std::vector<energy::Description> Sweep::descriptions() const {
  std::vector<energy::Description> all;
  for (const Tracked& tracked : sources_) all.push_back(tracked.source->description());
  return all;
}

Seconds Sweep::cpu_elsewhere() const {
  Seconds sum(0);
  for (const Tracked& tracked : sources_) sum += tracked.source->cpu_elsewhere();
  return sum;
}

std::vector<energy::Row> Sweep::round() {
  std::vector<energy::Row> rows;
  round(rows);
  return rows;
}

void Sweep::round(std::vector<energy::Row>& rows) {
  tell_lateness(rows);
  const Seconds now = clock_.now();
  sweep(rows, [&](const Tracked& tracked) { return due(tracked, now); });
  ++rounds_;
  choose_next(next_);
}

std::vector<energy::Row> Sweep::whole_round(End end) {
  std::vector<energy::Row> rows;
  for (Tracked& tracked : sources_)
    tracked.waits = end == End::last && (tracked.source->refreshes() || tracked.cost > sure);
  if (end == End::last) sweep(rows, [](const Tracked& tracked) { return !tracked.waits; });
  const auto since = std::chrono::steady_clock::now();
  for (Tracked& tracked : sources_) tracked.source->refresh(since);
  sweep(rows, [&](const Tracked& tracked) { return end == End::first || tracked.waits; });
  ++rounds_;
  choose_next(clock_.now());
  return rows;
}

/// The next round in which a source is due: the others would only wake a processor.
void Sweep::choose_next(Seconds after) {
  const auto any_due = [this](Seconds at) {
    return std::ranges::any_of(sources_, [&](const Tracked& one) { return due(one, at); });
  };
  const Seconds latest = after + longest_rest;
  next_ = after;
  do next_ += period_;
  while (next_ < latest - period_ / 2 && !any_due(next_));
}

template <class Wanted>
void Sweep::sweep(std::vector<energy::Row>& rows, const Wanted& wanted) {
  const Seconds begin = clock_.now();
  tell_sleep(rows);
  see_wall_clock();
  Seconds now = begin;
  for (std::size_t i = 0; i < sources_.size(); ++i) {
    Tracked& tracked = sources_[i];
    if (!wanted(tracked) || !tracked.source->ready()) continue;
    const Seconds before = now;
    energy::Reading reading = read(tracked, before);
    now = clock_.now();
    tracked.cost = now - before;
    const Seconds age = tracked.source->age();
    if (age > Seconds(0))
      place(tracked, reading, now - age, tracked.source->age_within());
    else
      place(tracked, reading, (before + now) / 2, (now - before) / 2);
    rows.push_back({i, tracked.at, std::move(reading)});
  }
  longest_ = std::max(longest_, now - begin);
}

/// When a number was taken: in the middle of its read. Of a read that took long, because the device
/// or this thread was held up, nobody knows at which end; a counter shows it by how far it has
/// come, if it went on as before.
void Sweep::place(Tracked& tracked, const energy::Reading& reading, Seconds middle,
                  Seconds within) {
  Seconds taken = middle;
  const double* value = std::get_if<double>(&reading);
  if (value && tracked.counts) {
    const double came = tracked.value ? *value - *tracked.value : 0;
    if (within > sure && tracked.pace > 0)
      taken = std::clamp(tracked.valued + Seconds(came / tracked.pace), middle - within,
                         middle + within);
    if (tracked.value && taken > tracked.valued)
      tracked.pace = came / (taken - tracked.valued).count();
    tracked.valued = taken;
  }
  if (value) tracked.value = *value;
  tracked.at = std::max(tracked.at, taken);  // a gap may have been told of the time between
}

/// Half a period early is soon enough: a source renewed every 0.1 s and read every 0.1 s would
/// else be left out each time the thread wakes a little early.
bool Sweep::due(const Tracked& tracked, Seconds now) const {
  if (!tracked.read) return true;
  Seconds wait = tracked.renewed_every;
  if (tracked.failures > most_failures) wait = std::max(wait, between_failures);
  return now - *tracked.read >= wait - period_ / 2;
}

energy::Reading Sweep::read(Tracked& tracked, Seconds now) {
  tracked.read = now;
  energy::Reading reading = energy::Gap{};
  try {
    reading = tracked.source->read(now);
  } catch (const std::exception& error) {
    reading = energy::Gap{energy::Gap::Cause::failed, error.what()};
  }
  double* value = std::get_if<double>(&reading);
  if (value && !std::isfinite(*value)) {
    reading = energy::Gap{energy::Gap::Cause::implausible, "not a number"};
    value = nullptr;
  }
  tracked.failures = value ? 0 : tracked.failures + 1;
  if (!value) return reading;
  if (tracked.counts) {
    if (tracked.woke && tracked.value) tracked.asleep += *value - tracked.asleep - *tracked.value;
    *value -= tracked.asleep;
  }
  tracked.woke = false;
  return reading;
}

/// What a counter did while the machine slept is not the run's, and the monotonic clock stood.
void Sweep::tell_sleep(std::vector<energy::Row>& rows) {
  const Seconds asleep = clock_.asleep();
  const Seconds slept = asleep - asleep_;
  asleep_ = asleep;
  if (slept < shortest_sleep) return;
  const energy::Gap gap{energy::Gap::Cause::suspended,
                        fmt::format("the machine slept {:.1f} s", slept.count())};
  for (std::size_t i = 0; i < sources_.size(); ++i) {
    sources_[i].woke = true;
    sources_[i].at = clock_.now();
    rows.push_back({i, sources_[i].at, gap});
  }
}

/// A clock that is slewed changes by less from one round to the next.
void Sweep::see_wall_clock() {
  constexpr Seconds least_step{0.1};
  const auto ahead = clock_.ahead ? clock_.ahead() : std::nullopt;
  if (!ahead) return;
  const Seconds step = *ahead - ahead_.value_or(*ahead);
  ahead_ = ahead;
  if (std::chrono::abs(step) < least_step) return;
  ++clock_sets_.count;
  if (std::chrono::abs(step) > std::chrono::abs(clock_sets_.largest)) clock_sets_.largest = step;
}

void Sweep::tell_lateness(std::vector<energy::Row>& rows) {
  const double missed = std::floor((clock_.now() - next_) / period_);
  if (missed < 1) return;
  left_out_ += std::uint64_t(missed);
  const energy::Gap gap{energy::Gap::Cause::late, fmt::format("{} rounds left out", missed)};
  for (std::size_t i = 0; i < sources_.size(); ++i)
    if (due(sources_[i], next_)) rows.push_back({i, std::max(sources_[i].at, next_), gap});
  next_ += missed * period_;
}

}  // namespace parajoule::meter

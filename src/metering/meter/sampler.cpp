#include "metering/meter/sampler.h"

#include <algorithm>

#include <fmt/format.h>
#include <time.h>

#include "base/error.h"
#include "base/no_signals.h"
#include "base/thread_time.h"

namespace parajoule::meter {

using base::Seconds;

namespace {

Seconds period_of(double hertz) {
  if (!(hertz > 0 && hertz <= 1000))
    throw base::Error(base::Fault::usage,
                      fmt::format("sampling_hertz = {} must be above 0 and at most 1000", hertz));
  return Seconds(1 / hertz);
}

std::chrono::steady_clock::time_point moment(std::chrono::steady_clock::time_point start,
                                             Seconds after) {
  return start + std::chrono::duration_cast<std::chrono::steady_clock::duration>(after);
}

}  // namespace

Sampler::Sampler(std::vector<std::unique_ptr<Source>> sources, Options options)
    : options_(std::move(options)),
      clock_(node_clock(options_.start)),
      sweep_(std::move(sources), clock_, period_of(options_.hertz)),
      fresh_(sweep_.whole_round()),
      descriptions_(sweep_.descriptions()),
      live_(descriptions_) {
  publish(Seconds(0));
  const base::NoSignals while_starting;
  try {
    if (options_.sink && options_.sink_is == Pace::slow)
      delivering_ = std::thread([this] { deliver(); });
    sampling_ = std::thread([this] { sample(); });
  } catch (...) {  // no room for another one
    {
      const std::lock_guard lock(mutex_);
      sampled_ = true;
    }
    wake_.notify_all();
    if (delivering_.joinable()) delivering_.join();
    throw;
  }
}

Sampler::~Sampler() {
  try {
    stop();
  } catch (...) {  // whoever wants to know calls stop
  }
}

void Sampler::stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (sampling_.joinable()) sampling_.join();
  if (delivering_.joinable()) delivering_.join();
  std::lock_guard lock(mutex_);
  if (failure_) std::rethrow_exception(std::exchange(failure_, nullptr));
}

std::vector<energy::Description> Sampler::descriptions() const { return descriptions_; }

Seconds Sampler::now() const { return clock_.now(); }

std::vector<Live> Sampler::snapshot() const {
  std::lock_guard lock(mutex_);
  return live_.now();
}

SamplingCost Sampler::cost() const {
  std::lock_guard lock(mutex_);
  SamplingCost cost = cost_;
  cost.cpu += delivery_cpu_;
  return cost;
}

/// Takes the rows of the last rounds into everything that others look at.
void Sampler::publish(Seconds since_start) {
  const std::lock_guard lock(mutex_);
  for (const energy::Row& row : fresh_) live_.add(row);
  if (options_.sink) std::ranges::move(fresh_, std::back_inserter(undelivered_));
  fresh_.clear();
  cost_ = {.cpu = since_start > Seconds(0) ? base::thread_cpu_time() + sweep_.cpu_elsewhere()
                                           : Seconds(0),
           .wall = since_start,
           .rounds = sweep_.rounds(),
           .left_out = sweep_.left_out(),
           .longest_round = sweep_.longest(),
           .clock_sets = sweep_.clock_sets()};
}

/// A round that wakes a processor touches as little as it can: what can wait is done for several.
void Sampler::sample() {
  const Seconds begin = clock_.now();
  const Seconds a_little_early = Seconds(0.5 / options_.hertz);  // than a whole round too late
  Seconds published = begin;
  for (bool last = false; !last;) {
    {
      std::unique_lock lock(mutex_);
      last = wake_.wait_until(lock, moment(options_.start, sweep_.next()),
                              [this] { return stopping_; });
    }
    if (last)
      std::ranges::move(sweep_.whole_round(Sweep::End::last), std::back_inserter(fresh_));
    else
      sweep_.round(fresh_);
    const Seconds now = clock_.now();
    if (!last && now - published < options_.deliver_every - a_little_early) continue;
    published = now;
    publish(now - begin);
    if (delivering_.joinable()) {
      wake_.notify_all();
    } else {
      std::unique_lock lock(mutex_);
      offer(lock);
    }
  }
  const std::lock_guard lock(mutex_);
  cost_.cpu = base::thread_cpu_time() + sweep_.cpu_elsewhere();
  sampled_ = true;
  wake_.notify_all();
}

void Sampler::deliver() {
  std::unique_lock lock(mutex_);
  for (bool last = false; !last;) {
    wake_.wait(lock, [this] { return sampled_ || !undelivered_.empty(); });
    last = sampled_;
    offer(lock);
    delivery_cpu_ = base::thread_cpu_time();
  }
}

/// Gives the rows so far to the sink, without holding the lock.
void Sampler::offer(std::unique_lock<std::mutex>& lock) {
  if (undelivered_.empty()) return;
  const std::vector<energy::Row> rows = std::exchange(undelivered_, {});
  lock.unlock();
  std::exception_ptr failure;
  try {
    options_.sink(rows);
  } catch (...) {
    failure = std::current_exception();
  }
  lock.lock();
  failure_ = failure;
}

}  // namespace parajoule::meter

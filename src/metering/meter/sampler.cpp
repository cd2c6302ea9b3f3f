#include "metering/meter/sampler.h"

#include <algorithm>
#include <system_error>

#include <fmt/format.h>
#include <time.h>

#include "base/error.h"
#include "base/no_signals.h"
#include "base/thread_time.h"
#include "metering/meter/timed_call.h"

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
      sweep_(std::make_unique<Sweep>(watchdog_.watch(std::move(sources)), clock_,
                                     period_of(options_.hertz))),
      descriptions_(sweep_->descriptions()),
      live_(descriptions_) {
  start_threads();
  std::unique_lock lock(mutex_);
  wake_.wait(lock, [this] { return has_begun_ || sampled_; });
  if (has_begun_) return;
  lock.unlock();
  stop();  // throws what ended the first round
}

void Sampler::start_threads() {
  const base::NoSignals while_starting;
  try {
    if (options_.sink && options_.sink_is == Pace::slow)
      delivering_ = std::thread([this] { deliver(); });
    watching_ = std::thread([this] { watch(); });
  } catch (...) {  // no room for another one
    end_sampling();
    if (delivering_.joinable()) delivering_.join();
    throw;
  }
}

Sampler::~Sampler() {
  try {
    stop();
  } catch (...) {  // whoever wants to know calls stop
  }
  close_sources(std::move(sweep_));
}

void Sampler::stop() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_all();
  if (watching_.joinable()) watching_.join();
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
  cost_ = {.cpu = since_start > Seconds(0) ? sampling_cpu_ + sweep_->cpu_elsewhere() : Seconds(0),
           .wall = since_start,
           .rounds = sweep_->rounds(),
           .left_out = sweep_->left_out(),
           .longest_round = sweep_->longest(),
           .clock_sets = sweep_->clock_sets()};
}

void Sampler::start_sampling() {
  const auto fail = [this] {
    const std::lock_guard lock(mutex_);
    failure_ = std::current_exception();
  };
  try {
    sampling_ = std::thread([this, fail] {
      try {
        sample();
      } catch (const Watchdog::Abandoned&) {
        return;  // The sampler may be gone.
      } catch (const std::exception&) {
        fail();
      }
      end_sampling();
    });
  } catch (const std::system_error&) {
    fail();
    end_sampling();
  }
}

void Sampler::end_sampling() {
  {
    const std::lock_guard lock(mutex_);
    sampled_ = true;
  }
  wake_.notify_all();
  wake_watcher_.notify_all();
}

/// The devices of one driver often hang together, so those after the first get less time.
void Sampler::watch() {
  start_sampling();
  std::optional<Seconds> last_hang;
  while (true) {
    const bool follows_hang = last_hang && clock_.now() < *last_hang + options_.read_timeout;
    const Seconds timeout = options_.read_timeout / (follows_hang ? 4 : 1);
    if (watchdog_.abandon_after(timeout)) {
      last_hang = clock_.now();
      sampling_.detach();
      start_sampling();
      continue;
    }
    std::unique_lock lock(mutex_);
    if (wake_watcher_.wait_for(lock, timeout - watchdog_.call_length(), [&] { return sampled_; }))
      break;
  }
  if (sampling_.joinable()) sampling_.join();
}

void Sampler::begin_run() {
  fresh_ = sweep_->whole_round();
  publish(Seconds(0));
  begin_ = clock_.now();
  {
    const std::lock_guard lock(mutex_);
    has_begun_ = true;
  }
  wake_.notify_all();
}

/// A round that wakes a processor touches as little as it can: what can wait is done for several.
void Sampler::sample() {
  if (!begin_) begin_run();
  const Seconds begin = begin_.value_or(Seconds(0));
  const Seconds cpu_offset = sampling_cpu_ - base::thread_cpu_time();
  const Seconds a_little_early = Seconds(0.5 / options_.hertz);  // than a whole round too late
  Seconds published = begin;
  for (bool last = false; !last;) {
    {
      std::unique_lock lock(mutex_);
      last = wake_.wait_until(lock, moment(options_.start, sweep_->next()),
                              [this] { return stopping_; });
    }
    if (last)
      std::ranges::move(sweep_->whole_round(Sweep::End::last), std::back_inserter(fresh_));
    else
      sweep_->round(fresh_);
    const Seconds now = clock_.now();
    if (!last && now - published < options_.deliver_every - a_little_early) continue;
    published = now;
    sampling_cpu_ = base::thread_cpu_time() + cpu_offset;
    publish(now - begin);
    if (delivering_.joinable()) {
      wake_.notify_all();
    } else {
      std::unique_lock lock(mutex_);
      offer(lock);
    }
  }
  const std::lock_guard lock(mutex_);
  cost_.cpu = base::thread_cpu_time() + cpu_offset + sweep_->cpu_elsewhere();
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

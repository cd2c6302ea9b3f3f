#include "metering/saving/loader_queue.h"

#include <algorithm>
#include <vector>

namespace parajoule::saving {
namespace {

constexpr std::size_t remembered_bursts = 9;
constexpr std::int64_t longest_burst = 40;  // steps; a loader has fewer workers
/// A wait counts from this share of its step, or in a starved job from that of the usual wait.
constexpr double least_wait = 0.03, least_of_usual_wait = 0.5;
/// A job is starved from this share of the time, over about so many steps. A busy host also causes
/// a few waits in a row now and then.
constexpr double least_starvation = 0.015, remembered_steps = 128;
constexpr double most_prefetched = 2 * longest_burst;  // batches
/// A queue gets so many times as long to drain as it had to fill, or so many seconds.
constexpr double drain_per_fill = 3, usual_drain = 120;

}  // namespace

void LoaderQueue::add_burst(const Burst& burst) {
  if (bursts_.size() == remembered_bursts) bursts_.pop_front();
  bursts_.push_back(burst);
  std::vector<Burst> sorted(bursts_.begin(), bursts_.end());
  std::ranges::sort(sorted, {}, &Burst::steps);
  burst_ = sorted[(sorted.size() - 1) / 2];
  std::ranges::sort(sorted, {}, &Burst::wait);
  burst_.wait = sorted[sorted.size() / 2].wait;
  // Once the job is starved, lower limits shorten its waits.
  if (longest_wait_ == 0 && recent_.wait < least_starvation * recent_.seconds) burst_ = {};
  longest_wait_ = std::max(longest_wait_, burst_.wait);
}

bool LoaderQueue::empties_in(const NodeStep& step) {
  const double least = least_wait * step.seconds;
  const bool waits =
      step.data_wait >
      (burst_.steps > 0 ? std::max(least / 2, least_of_usual_wait * burst_.wait) : least);
  const double kept = 1 - 1 / remembered_steps;
  recent_ = {kept * recent_.seconds + step.seconds, kept * recent_.wait + step.data_wait};
  ++fed_steps_;
  if (waits) {
    if (last_wait_ && fed_steps_ <= longest_burst && !drain_)
      add_burst({fed_steps_, step.end - *last_wait_, step.data_wait});
    last_wait_ = step.end;
    fed_steps_ = 0;
  }
  if (!drain_ || step.end <= (waits ? drain_->begin : drain_->latest_end)) return false;
  drain_.reset();
  if (!waits) *this = {};  // The loader has become faster.
  return true;
}

void LoaderQueue::may_be_full(double now) {
  if (burst_.steps == 0 || drain_) return;
  const double step = burst_.seconds / double(burst_.steps);
  const double whole_queue = most_prefetched * step * burst_.seconds / burst_.wait;
  const double filling = now - last_wait_.value_or(now) + burst_.seconds;
  drain_ = {now, now + std::min(std::max(drain_per_fill * filling, usual_drain), whole_queue)};
}

}  // namespace parajoule::saving

#include "metering/saving/rank_steps.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace parajoule::saving {
namespace {

// Steps pile up while another rank is silent. They are dropped when both bounds are passed.
constexpr std::size_t most_waiting_steps = 1 << 14;
constexpr double most_waiting_seconds = 30;
constexpr std::size_t pace_steps = 3;
constexpr double other_pace = 1.4;  // times as long or as short

}  // namespace

void RankSteps::Rank::take() {
  last_seconds = count > 0 ? steps.front().end - sum.end : 0;
  sum = {steps.front().end, sum.waited + steps.front().waited, steps.front().size};
  steps.pop_front();
  ++count;
}

/// A rank at the node's pace counts whole steps, even if they end a little apart. Those of a rank
/// at another pace would be rounded the same way after every switch of the limits.
double RankSteps::Rank::count_at(const NodeStep& step) const {
  if (last_seconds <= 0 || std::abs(std::log(last_seconds / step.seconds)) < std::log(other_pace))
    return count;
  return count + std::clamp((step.end - sum.end) / last_seconds, -1.0, 1.0);
}

/// A phase that was told after its step counts for no later one.
double RankSteps::Rank::take_phase(Phase phase, const NodeStep& step) {
  double seconds = 0;
  for (std::deque<Span>& spans = phases[phase]; !spans.empty() && spans.front().end <= step.end;
       spans.pop_front())
    seconds +=
        std::max(0.0, spans.front().end - std::max(spans.front().begin, step.end - step.seconds));
  return seconds;
}

bool RankSteps::add(int rank, RankStep step) {
  Rank& own = ranks_[rank];
  if (own.told && step.end < *own.told) return false;
  if (own.told) own.durations.push_back(step.end - *own.told);
  if (own.durations.size() > pace_steps) own.durations.pop_front();
  own.told = step.end;
  own.steps.push_back(step);
  while (own.steps.size() > most_waiting_steps &&
         step.end - own.steps.front().end > most_waiting_seconds)
    own.take();
  return true;
}

void RankSteps::add_phase(int rank, Phase phase, double begin, double end) {
  const auto found = ranks_.find(rank);
  if (found == ranks_.end()) return;
  std::deque<Span>& spans = found->second.phases[phase];
  if (spans.size() >= most_waiting_steps) spans.pop_front();
  spans.push_back({begin, end});
}

bool RankSteps::have_trained(std::size_t ranks, std::size_t steps, double seconds) const {
  return ranks > 0 && ranks_.size() == ranks && std::ranges::all_of(ranks_, [&](const auto& rank) {
           const std::deque<RankStep>& own = rank.second.steps;
           return rank.second.count > 0 ||
                  (own.size() > steps + 1 && own.back().end - own[1].end >= seconds);
         });
}

std::optional<NodeStep> RankSteps::next(bool are_coupled) {
  if (ranks_.empty() || ranks_.begin()->second.steps.empty()) return {};
  Rank& first = ranks_.begin()->second;
  const double end = first.steps.front().end, seconds = end - last_end_.value_or(end);
  const double earliest = are_coupled ? end - std::min(seconds, end - first.sum.end) / 2 : end;
  if (std::ranges::any_of(ranks_, [&](const auto& rank) { return rank.second.told < earliest; }))
    return {};
  NodeStep step{.number = number_++, .end = end, .seconds = seconds};
  first.take();
  for (auto& [number, rank] : ranks_) {
    // Each rank counts up to its step that ends nearest to that of the first rank.
    while (&rank != &first && !rank.steps.empty() &&
           (rank.count == 0 || rank.steps.front().end - end <= end - rank.sum.end))
      rank.take();
    step.size = std::max(step.size, rank.sum.size);
    step.data_wait = std::max(step.data_wait, rank.take_phase(Phase::data_wait, step));
    step.interlude = std::max(step.interlude, rank.take_phase(Phase::interlude, step));
    step.steps += rank.count_at(step) / double(ranks_.size());
    step.waited.push_back(rank.sum.waited);
  }
  last_end_ = end;
  // The first rank has taken a step, whatever the fractions of the others say.
  step.steps = last_count_ = std::max(step.steps, last_count_ + 1 / double(ranks_.size()));
  return step;
}

double RankSteps::slowest_pace() const {
  double slowest = 0;
  for (const auto& [number, rank] : ranks_)
    if (!rank.durations.empty()) slowest = std::max(slowest, std::ranges::min(rank.durations));
  return slowest;
}

std::size_t RankSteps::size() const {
  std::size_t sum = 0;
  for (const auto& [number, rank] : ranks_) sum += rank.steps.size();
  return sum;
}

}  // namespace parajoule::saving

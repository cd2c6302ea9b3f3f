#include "parallel/schedule/schedule.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::schedule {
namespace {

constexpr Pass absent{};

template <class... Arguments>
[[noreturn]] void refuse(fmt::format_string<Arguments...> why, Arguments&&... arguments) {
  throw base::Error(base::Fault::usage, fmt::format(why, std::forward<Arguments>(arguments)...));
}

}  // namespace

std::string Action::text() const { return fmt::format("{}{}{}", stage, char(pass), microbatch); }

void check_size(std::int64_t stages, std::int64_t microbatches) {
  constexpr int most = 1 << 20;
  if (double(stages) * double(microbatches) > most)
    refuse("the schedule is too large: stages times microbatches is {} x {}, and the limit is {}",
           stages, microbatches, most);
}

Schedule::Schedule(std::vector<Row> rows) : rows_(std::move(rows)) {
  place_stages();
  check_complete();
  find_sequence();
}

std::size_t Schedule::slot(Action action) const {
  const int part = int(action.pass != Pass::forward) + int(action.pass == Pass::weights);
  const int index = 3 * (action.stage * microbatches_ + action.microbatch) + part;
  return std::size_t(index);
}

Action Schedule::source_of(Action action) const {
  const auto [stage, pass, microbatch] = action;
  if (pass == Pass::forward) return {stage - 1, pass, microbatch};
  if (pass == Pass::weights) return {stage, Pass::input, microbatch};
  if (stage + 1 == stages_) return {stage, Pass::forward, microbatch};
  return {stage + 1, passes_[slot({stage + 1, pass, microbatch})], microbatch};
}

void Schedule::place_stages() {
  for (int rank = 0; rank < ranks(); ++rank)
    for (const Action& action : rows_[std::size_t(rank)]) {
      stages_ = std::max(stages_, action.stage + 1);
      microbatches_ = std::max(microbatches_, action.microbatch + 1);
      check_size(stages_, microbatches_);
      rank_of_.resize(std::size_t(stages_), -1);
      const int other = std::exchange(rank_of_[std::size_t(action.stage)], rank);
      if (other >= 0 && other != rank)
        refuse("{} is on rank {}, but its stage is on rank {}", action.text(), rank, other);
    }
  if (stages_ == 0) refuse("the schedule has no action; each rank needs a row such as 0F0,0B0");
}

void Schedule::check_complete() {
  passes_.assign(slots(), absent);
  for (const Row& row : rows_)
    for (const Action& action : row)
      if (std::exchange(passes_[slot(action)], action.pass) != absent)
        refuse("{} repeats a pass that is already in the schedule", action.text());
  for (int stage = 0; stage < stages_; ++stage)
    for (int microbatch = 0; microbatch < microbatches_; ++microbatch) {
      const auto has = [&](Pass pass) { return passes_[slot({stage, pass, microbatch})] == pass; };
      const auto text = [&](Pass pass) { return Action{stage, pass, microbatch}.text(); };
      if (has(Pass::backward) && has(Pass::weights))
        refuse("{} repeats a part of {}; write {} for the other part", text(Pass::weights),
               text(Pass::backward), text(Pass::input));
      const bool split = has(Pass::input) || has(Pass::weights);
      for (const Pass pass : {Pass::forward, split ? Pass::input : Pass::backward,
                              split ? Pass::weights : Pass::backward})
        if (!has(pass)) refuse("{} is missing from the schedule", text(pass));
    }
}

void Schedule::find_sequence() {
  std::vector<bool> done(slots());
  std::vector<std::size_t> next(rows_.size());
  std::vector<int> waiter(slots(), -1), ready(rows_.size());
  std::iota(ready.begin(), ready.end(), 0);
  while (!ready.empty()) {
    const auto rank = std::size_t(ready.back());
    ready.pop_back();
    for (; next[rank] < rows_[rank].size(); ++next[rank]) {
      const Action action = rows_[rank][next[rank]], source = source_of(action);
      if (source.stage >= 0 && !done[slot(source)]) {
        waiter[slot(source)] = int(rank);
        break;
      }
      done[slot(action)] = true;
      sequence_.push_back(action);
      if (waiter[slot(action)] >= 0) ready.push_back(waiter[slot(action)]);
    }
  }
  for (std::size_t rank = 0; rank < rows_.size(); ++rank) {
    if (next[rank] == rows_[rank].size()) continue;
    // Following who waits for whom ends in the cycle that causes the deadlock.
    const auto blocker = [&](Action action) {
      const auto other = std::size_t(rank_of(source_of(action).stage));
      return rows_[other][next[other]];
    };
    Action stuck = rows_[rank][next[rank]];
    for (int hop = 0; hop < ranks(); ++hop) stuck = blocker(stuck);
    refuse("the schedule deadlocks: {} waits for {}, but rank {} never gets past {}", stuck.text(),
           source_of(stuck).text(), rank_of(blocker(stuck).stage), blocker(stuck).text());
  }
}

std::vector<int> Schedule::peak_activations() const {
  std::vector<int> peaks;
  for (const Row& row : rows_) {
    int held = 0, peak = 0;
    for (const Action& action : row) {
      held += int(action.pass == Pass::forward) - int(action.frees());
      peak = std::max(peak, held);
    }
    peaks.push_back(peak);
  }
  return peaks;
}

}  // namespace parajoule::schedule

// The scores of an attempt, with the part of its work that was done when each was reported.

#include <algorithm>
#include <cmath>
#include <map>

#include "analysis/run/loading.h"
#include "metering/measure/scores.h"

namespace parajoule::run {
namespace {

/// The steps and samples that some processes had done at any moment.
class WorkOverTime {
 public:
  void add(const ProcessRows& process) {
    std::vector<Done>& done = processes_.emplace_back();
    for (const Steps& steps : process.steps) {
      const Done before = done.empty() ? Done() : done.back();
      done.push_back({steps.seconds, before.steps + double(steps.count),
                      before.samples + double(steps.samples)});
    }
  }

  /// Makes the only process stand for `all`. If one of them died or stopped early, the steps that
  /// all have taken give its part, so that the earlier scores keep their work.
  void stand_for(const WorkOverTime& all) {
    constexpr double early = 0.98;  // of the time of the steps
    const std::vector<Done>& own = processes_.front();
    if (own.empty()) return;
    std::vector<Done> ends;
    for (const std::vector<Done>& done : all.processes_)
      if (!done.empty()) ends.push_back(done.back());
    const auto [first, last] = std::ranges::minmax(ends, {}, &Done::at);
    const auto [fewest, most] = std::ranges::minmax(ends, {}, &Done::steps);
    if (fewest.steps == most.steps || first.at - own[0].at >= early * (last.at - own[0].at)) return;
    const double common = all.samples_in_first(fewest.steps);
    const double own_part = common > 0 ? samples_in_first(fewest.steps) / common : 0;
    whole_ = {.steps = most.steps, .samples = own_part * all.done_by(all_time.end).samples};
  }

  void set_shares(base::Seconds moment, AttemptScore& score) const {
    const Done part = done_by(moment), all = whole_.value_or(done_by(all_time.end));
    score.share_of_steps = all.steps > 0 ? part.steps / all.steps : 0;
    score.share_of_samples = all.samples > 0 ? part.samples / all.samples : score.share_of_steps;
  }

 private:
  struct Done {
    base::Seconds at{0};
    double steps = 0, samples = 0;
  };

  double samples_in_first(double steps) const {
    double sum = 0;
    for (const std::vector<Done>& done : processes_)
      if (const auto block = std::ranges::lower_bound(done, steps, {}, &Done::steps);
          block != done.end())
        sum += block->samples * steps / block->steps;
    return sum;
  }

  Done done_by(base::Seconds moment) const {
    Done sum;
    for (const std::vector<Done>& done : processes_) {
      const auto next = std::ranges::upper_bound(done, moment, {}, &Done::at);
      if (next == done.begin()) continue;
      const Done &before = *std::prev(next), &after = next == done.end() ? before : *next;
      // The steps of a long run's block count as equally long.
      const bool is_in_block = after.steps - before.steps > 1;
      const double part = is_in_block ? (moment - before.at) / (after.at - before.at) : 0;
      sum.steps += std::lerp(before.steps, after.steps, part);
      sum.samples += std::lerp(before.samples, after.samples, part);
    }
    return sum;
  }

  std::vector<std::vector<Done>> processes_;
  std::optional<Done> whole_;  ///< what the shares refer to, if not the processes' own sum
};

/// The trainer's ranks all pause for an evaluation. In a program, the others may be a step ahead of
/// the `reporter` or behind it, so it stands for all. If it does not train, the first rank does.
WorkOverTime work_seen_by(std::optional<int> reporter, const RecordRows& rows, const Run& run) {
  WorkOverTime all, own;
  if (!run.training) return all;
  const std::vector<Rank>& ranks = run.training->ranks;
  for (const Rank& rank : ranks) all.add(rows.of(rank));
  if (!reporter) return all;
  const auto found = std::ranges::find(ranks, *reporter, &Rank::rank);
  own.add(rows.of(found == ranks.end() ? ranks.front() : *found));
  own.stand_for(all);
  return own;
}

AttemptScore score_in(const store::Epoch& row) {
  const double value = row.numerator / row.denominator;
  if (measure::reporting_rank(row)) return {row.metric, value};
  if (!row.metric.ends_with("_error")) return {"validation_" + row.metric, value};
  return {"validation_" + row.metric + "_percent", 100 * value};
}

}  // namespace

std::vector<AttemptScore> load_scores(const RecordRows& rows, const Run& run) {
  std::vector<store::Epoch> reports;
  std::map<std::string, std::optional<int>> lowest_ranks;
  rows.record.each<store::Epoch>([&](const store::Epoch& row) {
    const auto rank = measure::reporting_rank(row);
    if (!rank && row.set != "validation" && row.set != "interim") return;
    if (row.seconds <= rows.attempt_span.begin || row.seconds > rows.attempt_span.end) return;
    reports.push_back(row);
    auto& lowest = lowest_ranks.try_emplace(row.metric, rank).first->second;
    lowest = std::min(lowest, rank);
  });
  std::ranges::stable_sort(reports, {}, &store::Epoch::seconds);
  std::map<std::optional<int>, WorkOverTime> work;
  std::vector<AttemptScore> scores;
  for (const store::Epoch& row : reports) {
    const auto rank = measure::reporting_rank(row);
    if (rank != lowest_ranks.at(row.metric)) continue;
    if (!work.contains(rank)) work[rank] = work_seen_by(rank, rows, run);
    work[rank].set_shares(row.seconds, scores.emplace_back(score_in(row)));
  }
  return scores;
}

}  // namespace parajoule::run

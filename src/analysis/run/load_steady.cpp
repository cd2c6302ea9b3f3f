// The steps after the warm-up, from which longer runs are predicted.

#include <algorithm>
#include <set>

#include "analysis/run/loading.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using energy::Span;

/// When the first steps are over: the moment at which the last rank had done them.
Seconds settled_from(const std::vector<Steps>& steps, double settling_steps) {
  const auto [first, last] = std::ranges::minmax(steps, {}, &store::Step::seconds);
  const Seconds early = first.seconds + std::min(Seconds(60), (last.seconds - first.seconds) / 3);
  std::int64_t number = first.step + std::int64_t(settling_steps) - 1;
  if (settling_steps <= 0) {
    number = last.step;
    for (const store::Step& step : steps)
      if (step.seconds >= early) number = std::min(number, step.step);
  }
  Seconds from = first.seconds;
  for (const store::Step& step : steps)
    if (step.step <= number) from = std::max(from, step.seconds);
  return from;
}

/// Returns the spans in which a rank did one of the wanted activities.
std::vector<Span> spans_in(const ProcessRows& rows, bool (*is_wanted)(Activity)) {
  std::vector<Span> spans;
  for (const store::Phase& phase : rows.phases)
    if (is_wanted(activity_of(phase.name))) spans.push_back({phase.begin, phase.end});
  return spans;
}

/// What is left of `whole`.
std::vector<Span> without(const Span& whole, const std::vector<Span>& pauses) {
  std::vector<Span> rest;
  Seconds at = whole.begin;
  for (const Span& pause : pauses) {
    if (pause.end <= at || pause.begin >= whole.end) continue;
    if (pause.begin > at) rest.push_back({at, pause.begin});
    at = pause.end;
  }
  if (at < whole.end) rest.push_back({at, whole.end});
  return rest;
}

Cost cost_of_spans(const Run& run, const std::vector<Span>& spans) {
  Cost cost;
  for (const Span& span : spans) cost += run.cost_of(span);
  return cost;
}

/// Returns the time per sample in each quarter of a rank's `steps` after `begin`.
std::vector<Seconds> quarters_of(std::vector<Steps> steps, Seconds begin,
                                 const std::vector<Span>& pauses) {
  constexpr std::int64_t fewest_steps = 5;
  std::erase_if(steps, [&](const store::Step& step) { return step.seconds <= begin; });
  std::int64_t all = 0, done = 0;
  for (const Steps& step : steps) all += step.count;
  const std::int64_t each = all / 4;
  std::vector<Seconds> quarters;
  auto next = steps.begin();
  for (int quarter = 1; each >= fewest_steps && quarter <= 4; ++quarter) {
    double samples = 0;
    for (; done < quarter * each; done += next++->count) samples += double(next->samples);
    const Seconds end = next[-1].seconds;
    Seconds time{0};
    for (const Span& span : without({begin, end}, pauses)) time += span.length();
    if (time > Seconds(0)) quarters.push_back(time / samples);
    begin = end;
  }
  return quarters;
}

/// Evaluations and checkpoints that come again after equally many steps.
struct RegularPauses {
  std::vector<Span> spans;
  double steps;  ///< that these follow
};

/// The first pause is left out, because it is often slower. None if the rank paused fewer than two
/// times between its steps, or not at regular intervals.
std::optional<RegularPauses> regular_pauses(const std::vector<Steps>& steps,
                                            const std::vector<Span>& pauses) {
  std::set<std::ptrdiff_t> after;  // so many steps
  std::vector<Span> spans;
  for (const Span& pause : pauses) {
    const Seconds middle = pause.begin + pause.length() / 2;
    const auto next = std::ranges::upper_bound(steps, middle, {}, &store::Step::seconds);
    if (next == steps.begin() || next == steps.end()) continue;
    after.insert(next - steps.begin());
    if (after.size() > 1) spans.push_back(pause);
  }
  if (after.size() < 2) return {};
  const std::ptrdiff_t first = *after.begin(), last = *after.rbegin();
  const double period = double(last - first) / double(after.size() - 1);
  if (double(std::max(first, std::ssize(steps) - last)) > 1.5 * period) return {};
  return RegularPauses{std::move(spans), double(last - first)};
}

/// The last batch of an epoch may be smaller.
std::int64_t median_samples(const RecordRows& rows, const Training& training,
                            bool has_local_batch) {
  std::vector<std::int64_t> samples;
  for (const Rank& rank : training.ranks)
    for (const store::SampledStep& step : rows.of(rank).sums.sample)
      if (step.samples > 0) samples.push_back(step.samples);
  if (!has_local_batch || samples.empty()) return 1;
  const auto middle = samples.begin() + long(samples.size() / 2);
  std::ranges::nth_element(samples, middle);
  return *middle;
}

/// Ranks that share their samples have no local batch.
bool has_local_batch(const RecordRows& rows, const Run& run) {
  if (!run.is_command()) return true;
  const std::int64_t given = count_setting(rows.record, "samples_per_step");
  return run.training->samples > 0 && given % std::ssize(rows.program) == 0 &&
         (given > 0 || std::ranges::all_of(rows.program, &measure::TrainingRank::counts_samples));
}

void count_steady_steps(const std::vector<Steps>& steps, SteadyState& steady) {
  std::map<int, int> steps_by_rank;
  for (const Steps& step : steps) {
    int& taken = steps_by_rank[step.rank];
    steady.samples_of_run += step.samples;
    if (step.seconds <= steady.span.begin) continue;
    steady.span.end = std::max(steady.span.end, step.seconds);
    steady.samples += double(step.samples);
    steady.sent_bytes += double(step.sent_bytes);
    steady.steps = std::max(
        steady.steps, taken = int(std::min<std::int64_t>(INT32_MAX, taken + step.with_samples)));
  }
  steady.ranks = int(steps_by_rank.size());
}

/// The pauses of a long run have no exact moments, so they get the mean power of all pauses.
Cost cost_of_summed_pauses(const Training& training, const std::vector<Span>& pauses, Span within,
                           const Cost& all) {
  Seconds time{0};
  for (const Span& pause : pauses) time += pause.within(within).length();
  Cost cost =
      all.time > Seconds(0) ? all * (time * double(training.ranks.size()) / all.time) : Cost();
  cost.time = time;
  return cost;
}

}  // namespace

SteadyState load_steady_state(const RecordRows& rows, const Run& run) {
  SteadyState steady{.has_local_batch = has_local_batch(rows, run)};
  std::vector<Steps> steps;
  for (const Rank& rank : run.training->ranks)
    for (Steps step : rows.of(rank).steps) {
      if (!steady.has_local_batch) step.samples = step.with_samples = step.count;
      if (step.samples > 0) steps.push_back(step);
    }
  if (steps.empty()) return steady;
  steady.span.begin = steady.span.end = settled_from(steps, double(run.trainer.settling_steps));
  count_steady_steps(steps, steady);
  steady.median_batch = median_samples(rows, *run.training, steady.has_local_batch);

  const int first = steps.front().rank;
  std::erase_if(steps, [&](const store::Step& step) { return step.rank != first; });
  const ProcessRows& own = rows.processes.at(first);
  std::vector<Span> pauses = spans_in(own, is_pause);
  const auto evaluations =
      spans_in(own, [](Activity activity) { return activity == Activity::evaluation; });
  if (rows.is_summed) {
    const Attribution& costs = run.training->whole;
    const Cost paused =
        cost_of_summed_pauses(*run.training, pauses, steady.span, costs.sum(is_pause));
    if (run.is_command() && steady.steps > 0)
      steady.pauses_per_step = paused * (1.0 / steady.steps);
    steady.training = run.cost_of(steady.span) + paused * -1;
    steady.time_per_sample_by_quarter = quarters_of(steps, steady.span.begin, pauses);
    steady.evaluations_of_run =
        cost_of_summed_pauses(*run.training, evaluations, all_time,
                              costs[Activity::evaluation] + costs[Activity::wait_evaluation]);
    return steady;
  }
  // Nobody tells how often a program evaluates and saves, so that counts towards its steps: evenly
  // if it is regular, else as unsteady speed.
  if (run.is_command()) {
    if (const auto regular = regular_pauses(steps, pauses))
      steady.pauses_per_step = cost_of_spans(run, regular->spans) * (1 / regular->steps);
    else
      pauses.clear();
  }
  steady.training = cost_of_spans(run, without(steady.span, pauses));
  steady.time_per_sample_by_quarter = quarters_of(steps, steady.span.begin, pauses);
  steady.evaluations_of_run = cost_of_spans(run, evaluations);
  return steady;
}

}  // namespace parajoule::run

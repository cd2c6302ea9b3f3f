#include "analysis/run/verdict.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "analysis/statistics/difference.h"

namespace parajoule::run {
namespace {

using Versions = std::array<VersionRuns, 2>;

/// A run that ended before a pause was due would seem to have saved it.
bool ends_before_pause(const Work& run, const Work& other, std::size_t kind, WorkUnit unit) {
  constexpr double margin = 1.05;  // The work of an epoch varies a little.
  const double period = other.recurring.periods[kind];
  return run.steps <= period ||
         run.count(unit) <= margin * period * other.count(unit) / other.steps;
}

void count_pauses_once(std::size_t kind, Work& run) {
  for (const Activity activity : {pause_kinds[kind].activity, pause_kinds[kind].waiting})
    run.once += std::exchange(run.recurring.activities[activity], {});
}

/// Notes the versions in which a kind of pause did not recur, although it did in some run.
void set_unseen_pauses_apart(std::size_t kind, std::span<const Work> all, Versions& versions,
                             Verdict& verdict) {
  const auto period = [&](const Work& run) { return run.recurring.periods[kind]; };
  if (period(std::ranges::max(all, {}, period)) <= 0) return;
  std::vector<UnseenPause> unseen;
  for (std::size_t version = 0; version < versions.size(); ++version) {
    const Work* shortest = nullptr;
    for (const Work& run : versions[version].runs)
      if (period(run) <= 0 && (!shortest || run.steps < shortest->steps)) shortest = &run;
    if (!shortest) continue;
    const bool is_too_short = std::ranges::any_of(all, [&](const Work& other) {
      return ends_before_pause(*shortest, other, kind, verdict.unit);
    });
    unseen.push_back({pause_kinds[kind].activity, version, shortest->steps, is_too_short});
  }
  if (std::ranges::any_of(unseen, &UnseenPause::is_left_out)) {
    std::erase_if(unseen, std::not_fn(&UnseenPause::is_left_out));
    for (VersionRuns& version : versions)
      for (Work& run : version.runs) count_pauses_once(kind, run);
  }
  verdict.unseen.insert(verdict.unseen.end(), unseen.begin(), unseen.end());
}

/// One costlier compilation may replace the recompilations, and neither grows with a run's length.
/// So if any run recompiles, the whole compilation of each is spread over the same work.
void count_all_compilation(std::span<const Work> all, Versions& versions, WorkUnit unit) {
  const auto recompiles = [](const Work& run) {
    return run.recurring.activities[Activity::compilation].time > base::Seconds(0);
  };
  if (std::ranges::none_of(all, recompiles)) return;
  const double work = mean_count(versions[0].runs, unit);
  for (VersionRuns& version : versions)
    for (Work& run : version.runs) {
      const Cost other = std::exchange(run.recurring.other_compilation, {});
      Cost& compilation = run.recurring.activities[Activity::compilation];
      compilation = (compilation + other) * (run.count(unit) / work);
      run.once += other * -1;
    }
}

/// How a run's number and its error are found.
struct Compared {
  std::function<double(const Work&)> amount;
  double Scatter::* error;
};

/// Returns the logarithm of the mean, with the relative deviation of what it averages. Few repeats
/// may agree by luck, so they count as no steadier than their own steps.
statistics::Sample logarithmic_sample(std::span<const Work> runs, const Compared& compared) {
  std::vector<double> amounts;
  double variance_within = 0;
  for (const Work& run : runs) {
    amounts.push_back(compared.amount(run));
    if (const auto& scatter = run.recurring.scatter)
      variance_within += std::pow(*scatter.*compared.error, 2) / double(runs.size());
  }
  const statistics::Sample repeats = *statistics::sample_of(amounts);
  const double mean = std::log(repeats.mean), within = std::sqrt(variance_within);
  if (repeats.deviation)
    return {mean, std::max(*repeats.deviation / repeats.mean, within), repeats.count};
  const auto& scatter = runs.front().recurring.scatter;
  if (!scatter) return {mean, {}, 1};
  return {mean, within * std::sqrt(double(scatter->parts)), scatter->parts};
}

Change change_between(const Versions& versions, const Compared& compared, double bias) {
  const statistics::Sample first = logarithmic_sample(versions[0].runs, compared),
                           second = logarithmic_sample(versions[1].runs, compared);
  const double logarithm = second.mean - first.mean;
  Change change{std::exp(first.mean), std::exp(second.mean), 100 * std::expm1(logarithm)};
  if (!first.deviation || !second.deviation) return change;
  const auto welch = statistics::difference(first, second);
  // Rounding errors must not pass for a difference between runs without any scatter.
  constexpr double least_half_width = 1e-6;
  const double half_width =
      std::max(std::hypot(welch ? welch->half_width : 0, bias), least_half_width);
  change.interval = {100 * std::expm1(logarithm - half_width),
                     100 * std::expm1(logarithm + half_width)};
  return change;
}

/// The keys are those of the findings, where there is one. Waiting belongs to what causes it.
Cause cause_behind(Activity activity) {
  using enum Activity;
  if (is_compute(activity)) return {"computing", "computing"};
  if (activity == evaluation || activity == wait_evaluation) return {"evaluation", "evaluation"};
  if (activity == checkpoint || activity == wait_checkpoint) return {"checkpoint", "checkpoints"};
  if (activity == data_wait || activity == wait_data) return {"data_wait", "data wait"};
  if (activity == between_steps || activity == wait_between_steps)
    return {"between_steps", "the time between steps"};
  if (activity == wait_network) return {"network", names_of(activity).title};
  if (activity == wait_slow_rank) return {"slow_rank", names_of(activity).title};
  if (activity == wait_pipeline) return {"pipeline_bubble", "the pipeline bubble"};
  if (activity == wait_unknown) return {"unknown_wait", "other waiting"};
  if (activity == compilation) return {"recompilation", "recompilation"};
  if (activity == stall) return {"stall", "stalls"};
  return {names_of(activity).key, names_of(activity).title};
}

void add_to_cause(Cause cause, double points, std::vector<Cause>& causes) {
  if (points == 0) return;
  const auto known = std::ranges::find(causes, cause.key, &Cause::key);
  (known == causes.end() ? causes.emplace_back(cause) : *known).points += points;
}

/// Returns the places in the batches for each token that is no padding.
double places_per_token(std::span<const Work> runs) {
  double mean = 0;
  for (const Work& run : runs) mean += 1 / (1 - run.padding.value_or(0)) / double(runs.size());
  return mean;
}

std::vector<Cause> causes_of(const Versions& versions, const Verdict& verdict) {
  const auto points_of = [&](Activity activity, std::size_t version) {
    double joules = 0;
    for (const Work& run : versions[version].runs)
      joules +=
          run.recurring.activities[activity].energy(verdict.label).value / run.count(verdict.unit);
    return 100 * joules * verdict.job_work.value_or(1) / verdict.runs[version] /
           verdict.energy.first;
  };
  std::vector<Cause> causes;
  double passes = 0, change_of_passes = 0;
  for (const ActivityNames& names : activities) {
    const Activity activity = names.activity;
    if (verdict.job_work && activity == Activity::compilation) continue;  // as in `projected_cost`
    const double change = points_of(activity, 1) - points_of(activity, 0);
    add_to_cause(cause_behind(activity), change, causes);
    if (!is_compute(activity) || activity == Activity::update) continue;
    passes += points_of(activity, 0);
    change_of_passes += change;
  }
  if (verdict.job_work) {
    double rest = verdict.energy.percent;
    for (const Cause& cause : causes) rest -= cause.points;
    add_to_cause({"once", "what comes once"}, rest, causes);
  }
  // Padding explains the change of the passes as far as their cost can follow the places.
  if (verdict.unit == WorkUnit::token) {
    const double most =
        passes * (places_per_token(versions[1].runs) / places_per_token(versions[0].runs) - 1);
    const double points = std::clamp(change_of_passes, std::min(most, 0.0), std::max(most, 0.0));
    add_to_cause({"padding", "padding"}, points, causes);
    add_to_cause(cause_behind(Activity::forward), -points, causes);
  }
  std::ranges::stable_sort(causes, std::greater(),
                           [](const Cause& cause) { return std::abs(cause.points); });
  return causes;
}

/// Whether the samples of both versions have about equally many tokens.
bool have_like_samples(const Versions& versions) {
  constexpr double notable = 0.05;
  const auto length = [](const VersionRuns& version) {
    return mean_count(version.runs, WorkUnit::token) / mean_count(version.runs, WorkUnit::sample);
  };
  const double first = length(versions[0]);
  return std::isfinite(first) && std::abs(length(versions[1]) - first) <= notable * first;
}

/// Unseen padding matters only if it differs, and then so do the tokens of a sample.
std::array<bool, 2> versions_that_may_hide_padding(const Versions& versions, WorkUnit unit) {
  if (unit != WorkUnit::token || have_like_samples(versions)) return {};
  const auto is_unknown = [](const VersionRuns& version) {
    return !std::ranges::all_of(version.runs, [](const Work& run) { return bool(run.padding); });
  };
  return {is_unknown(versions[0]), is_unknown(versions[1])};
}

/// The padding is only estimated, so like samples say more exactly where the work is equal.
void add_score_comparisons(const Versions& versions, std::span<const Work> all, Verdict& verdict) {
  const bool by_samples = verdict.unit == WorkUnit::token && have_like_samples(versions) &&
                          std::ranges::min(all, {}, &Work::samples).samples > 0;
  verdict.scores = compare_scores(versions[0].scores, versions[1].scores,
                                  by_samples ? WorkUnit::sample : verdict.unit);
  for (std::size_t i = 0; i < versions.size(); ++i)
    verdict.has_scores[i] = !std::ranges::all_of(versions[i].scores, &Scores::empty);
}

}  // namespace

std::optional<Verdict> verdict_on(VersionRuns first, VersionRuns second, energy::Label label,
                                  const std::optional<JobLength>& length) {
  std::vector<Work> all = first.runs;
  all.insert(all.end(), second.runs.begin(), second.runs.end());
  const double bias = std::hypot(first.bias, second.bias);
  Versions versions = {std::move(first), std::move(second)};
  Verdict verdict{.label = label, .unit = common_unit(all), .has_bias = bias > 0};
  for (std::size_t kind = 0; kind < pause_kinds.size(); ++kind)
    set_unseen_pauses_apart(kind, all, versions, verdict);
  if (!length) count_all_compilation(all, versions, verdict.unit);
  for (std::size_t i = 0; i < versions.size(); ++i) {
    const std::vector<Work>& runs = versions[i].runs;
    for (const Work& run : runs) {
      const Cost cost = run.cost_per(verdict.unit);
      if (!(cost.energy(label).value > 0 && cost.time > base::Seconds(0))) return {};
      verdict.once[i] += run.once * (1 / double(runs.size()));
    }
    verdict.per_unit[i] = mean_cost_per(runs, verdict.unit);
    verdict.counted[i] = runs;
    verdict.runs[i] = int(runs.size());
    verdict.work[i] = mean_count(runs, verdict.unit);
  }
  if (length) {
    const std::span<const Work> first_runs = std::span(all).first(versions[0].runs.size());
    verdict.job_work = work_in(*length, first_runs, verdict.unit);
    verdict.never_seen = pauses_never_seen(all, verdict.unit, *verdict.job_work);
  }
  const auto cost_of = [&](const Work& run) {
    return length ? projected_cost(run, verdict.unit, *verdict.job_work)
                  : run.cost_per(verdict.unit);
  };
  const auto joules = [&](const Work& run) { return cost_of(run).energy(label).value; };
  const auto seconds = [&](const Work& run) { return cost_of(run).time.count(); };
  verdict.energy = change_between(versions, {joules, &Scatter::energy}, bias);
  verdict.time = change_between(versions, {seconds, &Scatter::time}, 0);
  verdict.causes = causes_of(versions, verdict);
  verdict.may_hide_padding = versions_that_may_hide_padding(versions, verdict.unit);
  add_score_comparisons(versions, all, verdict);
  return verdict;
}

}  // namespace parajoule::run

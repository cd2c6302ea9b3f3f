#include "analysis/tuning/tuning.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "metering/store/target.h"

namespace parajoule::tuning {
namespace {

Trial trial_of(const study::Run& run, const std::string& value) {
  Trial trial{value};
  if (run.has_result()) trial.score = HUGE_VAL;
  if (!run.record) return trial;
  const run::Run record = run::load_totals(*run.record);
  for (const auto& [metric, target] :
       {std::pair("loss", record.configuration.target_loss),
        std::pair("top1_error", record.configuration.target_error)}) {
    const std::vector<Validation> curve = validations(record, metric);
    if (curve.empty() || std::isnan(curve.back().value)) continue;
    trial.score = curve.back().value;
    if (target && store::meets_target(curve.back().value, *target))
      trial.seconds_to_target = curve.back().seconds;
  }
  return trial;
}

bool has_value(const study::Point& point, const study::Axis& axis, const std::string& value) {
  return std::ranges::contains(point.set, study::Assignment{axis.key, value});
}

}  // namespace

std::vector<Validation> validations(const run::Run& run, const std::string& metric) {
  const double unit = metric == "loss" ? 1 : 100;
  std::vector<Validation> curve;
  for (const store::Epoch& row : run.evaluations)
    if ((row.set == "validation" || row.set == "interim") && row.metric == metric)
      curve.push_back({row.seconds.count(), unit * row.numerator / row.denominator});
  const double ending =
      curve.empty() ? 0 : std::max(0.0, run.whole.span.end.count() - curve.back().seconds);
  for (Validation& validation : curve) validation.seconds += ending;
  return curve;
}

std::map<std::string, std::vector<Trial>> trials_of(const study::Study& study,
                                                    const std::vector<study::Run>& runs) {
  if (!study.tuning) return {};
  const study::Axis& axis = study.tuning->axis;
  std::map<std::string, std::vector<Trial>> all;
  for (const std::string& value : axis.values)
    for (const study::Run& run : runs)
      for (const std::string& role : run.point.roles)
        if (role.starts_with(study::trial_prefix) && has_value(run.point, axis, value))
          all[role.substr(study::trial_prefix.size())].push_back(trial_of(run, value));
  return all;
}

std::optional<std::string> best_value(const std::vector<Trial>& trials) {
  if (trials.empty() || std::ranges::any_of(trials, [](const Trial& one) { return !one.score; }))
    return {};
  const auto merit = [](const Trial& one) {
    return std::pair(one.seconds_to_target.value_or(HUGE_VAL), one.score);
  };
  return std::ranges::min(trials, {}, merit).value;
}

study::Program tuned_program(const study::Study& study, const std::vector<study::Point>& points,
                             const std::vector<study::Examined>& examined) {
  const std::vector<study::Run> kept = study::runs_in(study.folder);
  study::Program untuned = study::program(study, points, examined, kept);
  if (!study.tuning) return untuned;
  const study::Axis& axis = study.tuning->axis;
  auto all_trials = trials_of(study, untuned.runs);
  std::vector<study::Point> chosen;
  std::vector<study::Examined> answers;
  std::size_t awaiting = 0;
  for (std::size_t i = 0; i < points.size(); ++i) {
    if (const study::Point& point = points[i]; !point.tuned_by.empty()) {
      const auto& trials = all_trials[point.tuned_by.substr(study::trial_prefix.size())];
      const auto best = best_value(trials);
      if (trials.empty() || !has_value(point, axis, best.value_or(trials.front().value))) continue;
      // A refused variation is told before the tuning.
      if (!best && examined[i].refused.empty()) {
        ++awaiting;
        continue;
      }
    }
    chosen.push_back(points[i]);
    answers.push_back(examined[i]);
  }
  study::Program tuned = study::program(study, chosen, answers, kept);
  tuned.awaiting_tuning = awaiting;
  return tuned;
}

}  // namespace parajoule::tuning

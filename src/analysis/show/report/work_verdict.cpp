#include "analysis/show/report/work_verdict.h"

#include <algorithm>

#include "analysis/show/report/study_page.h"
#include "runs/terminal/json_output.h"

namespace parajoule::report {
namespace {

using VerdictJson = nlohmann::ordered_json;

VerdictJson change_json(const run::Change& change) {
  const auto& interval = change.interval;
  return {{"change_percent", change.percent},
          {"low_percent", interval ? VerdictJson(interval->low) : VerdictJson()},
          {"high_percent", interval ? VerdictJson(interval->high) : VerdictJson()}};
}

VerdictJson version_json(const WorkVerdict& verdict, std::size_t version) {
  const run::Verdict& found = verdict.found;
  return {{"name", verdict.names[version]},
          {"runs", found.runs[version]},
          {"work", found.work[version]},
          {"joules_per_unit", found.per_unit[version].energy(found.label)},
          {"seconds_per_unit", found.per_unit[version].time},
          {"once_joules", found.once[version].energy(found.label).value}};
}

VerdictJson whole_job_json(const WorkVerdict& verdict) {
  const run::Verdict& found = verdict.found;
  if (!found.job_work) return nullptr;
  const double first = base::kilowatt_hours({found.energy.first}),
               second = base::kilowatt_hours({found.energy.second});
  const auto saved = [&](const std::optional<double>& rate) {
    return rate ? VerdictJson(*rate * (first - second)) : VerdictJson();
  };
  return {{"work", *found.job_work},
          {"first_kwh", first},
          {"second_kwh", second},
          {"first_seconds", found.time.first},
          {"second_seconds", found.time.second},
          {"saved_cost", saved(verdict.rates.price)},
          {"saved_co2_grams", saved(verdict.rates.carbon)}};
}

std::string_view result_of(const run::Verdict& verdict) {
  if (!verdict.is_repeated()) return "unknown";
  if (!verdict.is_certain()) return "no difference";
  return verdict.energy.percent < 0 ? "less" : "more";
}

}  // namespace

std::optional<WorkVerdict> work_verdict(const NamedRuns& first, const NamedRuns& second,
                                        const std::optional<run::JobLength>& length) {
  const Point &a = *first.point, &b = *second.point;
  const auto label = std::ranges::find_if(
      run::labels, [&](energy::Label each) { return energy::name_of(each) == a.label; });
  if (label == run::labels.end() || *label == energy::Label::simulated || a.label != b.label ||
      !a.partial.empty() || !b.partial.empty() || !may_be_versions(a, b))
    return {};
  const auto version_of = [&](const NamedRuns& named) {
    run::VersionRuns version{work_of(named.runs),
                             a.hardware == b.hardware ? 0 : named.point->bias.value_or(0)};
    for (const RunDigest* run : named.runs) version.scores.push_back(run->scores);
    return version;
  };
  run::VersionRuns one = version_of(first), other = version_of(second);
  if (one.runs.empty() || other.runs.empty()) return {};
  auto found = run::verdict_on(std::move(one), std::move(other), *label, length);
  if (!found) return {};
  const Rates &earlier = first.runs.back()->rates, &later = second.runs.back()->rates;
  return WorkVerdict{
      {first.name, second.name},
      *std::move(found),
      {later.price ? later.price : earlier.price, later.carbon ? later.carbon : earlier.carbon}};
}

Comparison comparison_of(const run::Verdict& verdict) {
  Comparison comparison{.quantity = std::string(equal_work),
                        .configurations = 1,
                        .repeats = std::ranges::min(verdict.runs),
                        .change_percent = verdict.energy.percent};
  if (const auto& interval = verdict.energy.interval; interval && verdict.is_repeated()) {
    comparison.low = interval->low;
    comparison.high = interval->high;
    comparison.half_width = (interval->high - interval->low) / 2;
  }
  return comparison;
}

nlohmann::ordered_json verdict_json(const WorkVerdict& verdict) {
  const run::Verdict& found = verdict.found;
  VerdictJson causes = VerdictJson::array(), left_out = VerdictJson::array();
  for (const run::Cause& cause : found.causes)
    causes.push_back({{"cause", cause.key}, {"points", cause.points}});
  for (const run::PauseKind& kind : run::pause_kinds)
    if (std::ranges::any_of(found.unseen, [&](const run::UnseenPause& pause) {
          return pause.activity == kind.activity && pause.is_left_out;
        }))
      left_out.push_back(run::names_of(kind.activity).key);
  return {{"result", result_of(found)},         {"label", energy::name_of(found.label)},
          {"unit", run::noun_of(found.unit)},   {"first", version_json(verdict, 0)},
          {"second", version_json(verdict, 1)}, {"energy", change_json(found.energy)},
          {"time", change_json(found.time)},    {"whole_job", whole_job_json(verdict)},
          {"causes", std::move(causes)},        {"left_out", std::move(left_out)},
          {"scores", scores_json(found)},       {"said", sentences_of(verdict)}};
}

}  // namespace parajoule::report

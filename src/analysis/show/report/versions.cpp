#include "analysis/show/report/versions.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "runs/terminal/numbers.h"

namespace parajoule::report {
namespace {

run::Run mean_run(const run::Run& first, const Repeats& runs) {
  const double weight = 1 / double(runs.size());
  run::Cost total;
  run::Attribution activities;
  for (const RunDigest* run : runs) {
    total += run->total * weight;
    for (const run::ActivityNames& names : run::activities)
      if (run->activities)
        activities[names.activity] += (*run->activities)[names.activity] * weight;
  }
  run::Run mean = first;
  mean.whole.span.end = mean.whole.span.begin + total.time;
  mean.whole.totals = {};
  for (const energy::Label label : run::labels) {
    if (!first.has(label)) continue;
    const base::Joules own = first.cost().energy(label);
    const double factor = own.value > 0 ? total.energy(label) / own : 1;
    const auto [resolution, bias] = uncertainty_of(first, label);
    mean.whole.totals.add(label, total.energy(label), {resolution * factor, bias * factor}, "");
  }
  if (runs.size() == 1 && (first.is_command() || first.job.is_continued()))
    mean.whole.totals = first.job.usage().totals;
  if (mean.training) {
    const base::Seconds in_steps = mean.training->whole.sum(run::is_in_step).time;
    if (run::Cost& warm_up = mean.training->warm_up; in_steps > base::Seconds(0))
      warm_up = warm_up * (activities.sum(run::is_in_step).time / in_steps);
    mean.training->whole = activities;
  }
  if (!std::ranges::all_of(runs, [](const RunDigest* run) { return run->steps > 0; }))
    mean.training.reset();
  return mean;
}

}  // namespace

Repeats repeats_of(const Point& point, std::span<const RunDigest> digests) {
  const std::set<std::string_view> ids(point.ids.begin(), point.ids.end());
  Repeats runs;
  for (const RunDigest& digest : digests)
    if (ids.contains(digest.run.id)) runs.push_back(&digest);
  if (std::ssize(runs) != point.repeats) runs.clear();
  return runs;
}

Repeats repeats_of(const Point& point, const Request& request) {
  return repeats_of(point, request.digests);
}

std::vector<run::Work> work_of(const Repeats& runs) {
  std::vector<run::Work> all;
  for (const RunDigest* run : runs) {
    if (!run->work) return {};
    all.push_back(*run->work);
  }
  return all;
}

std::optional<summary::Converted> mean_amount(const Repeats& runs, std::string_view what,
                                              energy::Label label) {
  std::optional<summary::Converted> mean;
  for (const RunDigest* run : runs) {
    const auto own = std::ranges::find_if(run->amounts, [&](const summary::Converted& amount) {
      return amount.what == what && amount.label == label;
    });
    if (own == run->amounts.end()) return {};
    if (!mean) mean = {own->what, own->unit, label, 0, 0};
    mean->value += own->value / double(runs.size());
    mean->half_width += own->half_width / double(runs.size());
  }
  return mean;
}

std::optional<UnitCost> unit_cost_of(const Version& version) {
  const std::vector<run::Work> runs = work_of(version.runs);
  const auto label = version.mean->label();
  if (runs.empty() || !label) return {};
  const run::WorkUnit unit = run::common_unit(runs);
  const double joules = run::mean_cost_per(runs, unit).energy(*label).value;
  if (!(joules > 0)) return {};
  const terminal::Prefix prefix = terminal::prefix_of(joules);
  const double value = joules / prefix.factor;
  return UnitCost{
      unit,
      fmt::format("{} {}J", terminal::rounded(value, value * version.runs.front()->uncertainty),
                  prefix.sign)};
}

std::vector<Version> versions_of(const Request& request) {
  const std::vector<NamedPoint> points = named_points(request);
  if (points.size() > (request.relation.comparable ? most_versions : 1)) return {};
  std::vector<Version> versions;
  for (const NamedPoint& named : points) {
    const Repeats runs = repeats_of(named.point, request);
    if (runs.empty() || !runs.front()->detail) return {};
    const auto& first = runs.front()->detail;
    const bool is_one_record =
        runs.size() == 1 && !named.point.ranks_changed && !named.point.was_continued;
    versions.push_back(
        {named.name, named.point, runs, first,
         is_one_record ? first : std::make_shared<const run::Run>(mean_run(*first, runs))});
  }
  return versions;
}

}  // namespace parajoule::report

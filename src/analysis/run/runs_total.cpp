#include "analysis/run/runs_total.h"

#include <algorithm>
#include <cmath>
#include <set>

#include <fmt/format.h>

#include "metering/store/file_name.h"

namespace parajoule::run {
namespace {

void add_amount(AmountSum& sum, std::optional<double> rate, double kilowatt_hours) {
  if (rate)
    sum.value = sum.value.value_or(0) + *rate * kilowatt_hours;
  else
    ++sum.runs_without_rate;
}

/// The runs may have had the same sensors, so their biases do not cancel.
void add_label_total(LabelTotal& sum, const LabelTotal& more) {
  sum.energy += more.energy;
  sum.uncertainty.bias += more.uncertainty.bias;
  sum.uncertainty.resolution = {
      std::hypot(sum.uncertainty.resolution.value, more.uncertainty.resolution.value)};
}

std::string monday_of(const std::string& utc) {
  using namespace std::chrono;
  const sys_days day = floor<days>(sys_seconds(seconds(std::int64_t(store::seconds_of_utc(utc)))));
  return store::written_utc(day - (weekday(day) - Monday)).substr(0, 10);
}

std::string group_key_of(const RunSum& run, Grouping grouping) {
  if (grouping == Grouping::name) return run.name;
  if (grouping == Grouping::user) return run.user;
  if (grouping == Grouping::project) return run.project();
  if (run.started_utc == store::unknown_start) return {};
  if (grouping == Grouping::week) return monday_of(run.started_utc);
  return run.started_utc.substr(0, grouping == Grouping::day ? 10 : 7);
}

std::vector<GroupTotal> sorted_groups(std::map<std::string, GroupTotal> by_key, Grouping grouping) {
  std::vector<GroupTotal> groups;
  for (auto& [key, group] : by_key) groups.emplace_back(std::move(group)).key = key;
  const auto size_of = [](const GroupTotal& group) {
    const auto joules = [&](energy::Label label) {
      return group.energies.contains(label) ? group.energies.at(label).total.energy.value : 0;
    };
    return std::pair(joules(energy::Label::measured), joules(energy::Label::modelled));
  };
  if (grouping < Grouping::day) std::ranges::stable_sort(groups, std::greater(), size_of);
  return groups;
}

void mark_if_lacking(GroupTotal& group, const Selection& selection) {
  group.lacks_runs |= !selection.unreadable.empty();
  for (auto& [label, sum] : group.energies) sum.is_partial |= group.lacks_runs;
}

void add_remark(std::size_t count, std::string_view remark, std::vector<std::string>& remarks) {
  if (count > 0) remarks.push_back(fmt::format("{}: {}", remark, count));
}

/// Returns the runs that count, and says why the others do not.
std::vector<const RunSum*> counted_runs(const Selection& selection,
                                        std::vector<std::string>& remarks) {
  std::set<std::string_view> seen;
  for (const RunSum& run : selection.runs)
    seen.insert(run.merged_from.begin(), run.merged_from.end());
  std::vector<const RunSum*> counted;
  std::size_t simulated = 0, copies = 0;
  for (const RunSum& run : selection.runs) {
    if (run.is_simulated)
      ++simulated;
    else if (seen.insert(run.id).second)
      counted.push_back(&run);
    else
      ++copies;
  }
  add_remark(simulated, "simulated runs, which are left out", remarks);
  add_remark(copies, "records that are left out, because another one has their run", remarks);
  return counted;
}

void add_remarks_on_gaps(std::span<const RunSum* const> runs, const Conversions& rates,
                         std::vector<std::string>& remarks) {
  const auto add = [&](std::string_view remark, const auto& applies_to) {
    const auto applies = [&](const RunSum* run) { return applies_to(*run); };
    add_remark(std::size_t(std::ranges::count_if(runs, applies)), remark, remarks);
  };
  add("runs without any energy", [](const RunSum& run) { return run.energies.empty(); });
  add("runs that lack a node or a part of a device's time", [](const RunSum& run) {
    return std::ranges::any_of(run.energies, &RunSum::Energy::is_partial);
  });
  add("runs that have not ended",
      [](const RunSum& run) { return store::may_be_running(run.standing); });
  if (!rates.price)
    add("runs without a price, for which --price gives one",
        [](const RunSum& run) { return !run.conversions.price && !run.energies.empty(); });
  if (!rates.carbon)
    add("runs without a rate of CO2, for which --carbon gives one",
        [](const RunSum& run) { return !run.conversions.carbon && !run.energies.empty(); });
}

}  // namespace

std::optional<RunSum::Waste> EnergySum::largest_waste() const {
  std::optional<RunSum::Waste> largest;
  for (const auto& [cause, saving] : wastes)
    if (!largest || saving > largest->saving) largest = {cause, saving};
  return largest;
}

void GroupTotal::add(const RunSum& run, const Conversions& rates) {
  ++runs;
  lacks_runs |= run.energies.empty();
  const Conversions& own = run.conversions;
  for (const RunSum::Energy& energy : run.energies) {
    EnergySum& sum = energies[energy.label];
    ++sum.runs;
    add_label_total(sum.total, energy.total);
    sum.is_partial |= energy.is_partial || store::may_be_running(run.standing);
    for (const auto& [cause, saving] : energy.wastes) sum.wastes[cause] += saving;
    if (energy.label == energy::Label::simulated) continue;
    const double kilowatt_hours = own.pue.value_or(1) * base::kilowatt_hours(energy.total.energy);
    add_amount(sum.cost, own.price ? own.price : rates.price, kilowatt_hours);
    add_amount(sum.carbon, own.carbon ? own.carbon : rates.carbon, kilowatt_hours);
  }
}

RunsTotal add_up(const Selection& selection, std::optional<Grouping> grouping,
                 const Conversions& rates) {
  RunsTotal total{.grouping = grouping};
  const std::vector<const RunSum*> runs = counted_runs(selection, total.remarks);
  std::map<std::string, GroupTotal> groups;
  for (const RunSum* run : runs) {
    total.all.add(*run, rates);
    if (grouping) groups[group_key_of(*run, *grouping)].add(*run, rates);
  }
  if (grouping) total.groups = sorted_groups(std::move(groups), *grouping);
  for (GroupTotal& group : total.groups) mark_if_lacking(group, selection);
  mark_if_lacking(total.all, selection);
  add_remark(selection.unreadable.size(), "records that cannot be read", total.remarks);
  add_remarks_on_gaps(runs, rates, total.remarks);
  return total;
}

}  // namespace parajoule::run

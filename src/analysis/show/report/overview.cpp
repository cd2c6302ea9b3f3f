// The first screen of a page about one job: its totals, where the energy went, and the findings.

#include <algorithm>
#include <cmath>
#include <functional>

#include <fmt/format.h>

#include "analysis/run/wording.h"
#include "analysis/show/report/advice.h"
#include "analysis/show/report/plot.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/difference.h"

namespace parajoule::report {
namespace {

using Fact = Overview::Fact;

Fact energy_fact(const Version& version) {
  const run::Run& run = *version.mean;
  if (!run.label()) return {"Energy", "not metered"};
  const bool is_whole = version.point.partial.empty() && !version.first->job.missing;
  Fact fact{is_whole ? "Energy of the whole run" : "Energy, at least", ""};
  for (const energy::Label label : run::labels) {
    if (!run.has(label)) continue;
    const std::string amount =
        run::unit_of(run).text(run.cost().energy(label), uncertainty_of(run, label));
    const std::string covers =
        fmt::format("{}: {}", energy::name_of(label), run::coverage_text(run, label));
    fact.notes.push_back(fact.value.empty() ? covers : fmt::format("and {} {}", amount, covers));
    if (fact.value.empty()) fact.value = amount;
  }
  return fact;
}

Fact time_fact(const Version& version) {
  Fact fact{version.first->simulation ? "Simulated time" : "Time",
            terminal::spoken(version.mean->wall())};
  const std::vector<run::Work> work = work_of(version.runs);
  if (work.empty()) return fact;
  base::Seconds step{0};
  for (const RunDigest* run : version.runs)
    step += run->in_steps.time / (run->steps * double(work.size()));
  const std::string steps = count_text(run::mean_count(work, run::WorkUnit::step));
  fact.notes = {
      fmt::format("{} step{} of {}", steps, steps == "1" ? "" : "s", terminal::step_time(step))};
  return fact;
}

Fact work_fact(const Version& version) {
  const auto cost = unit_cost_of(version);
  if (!cost) return {};
  return {fmt::format("Per {}", run::noun_of(cost->unit)),
          cost->text,
          {fmt::format("{}, {}", energy::name_of(*version.mean->label()),
                       run::work_coverage_text(cost->unit))}};
}

/// `factor` is what the user gave for a kWh.
Fact converted_fact(const Version& version, const std::string& name, std::string_view what,
                    run::Job::Factor factor) {
  const run::Job& job = version.first->job;
  Fact fact{name, ""};
  for (const energy::Label label : run::labels) {
    const auto amount = mean_amount(version.runs, what, label);
    if (!amount) continue;
    const std::string unit = amount->unit.empty() ? "" : fmt::format(" {}", amount->unit);
    const std::string text =
        what == "cost" ? terminal::money_text(amount->value) : terminal::mass_text(amount->value);
    if (!fact.value.empty()) {
      fact.notes.push_back(fmt::format("and {} {}", text, energy::name_of(label)));
      continue;
    }
    fact.value = text;
    std::string& note = fact.notes.emplace_back(energy::name_of(label));
    if (amount->value > 0 && amount->half_width > 0)
      note += " ± " + percent_text(100 * amount->half_width / amount->value);
    if (version.runs.size() > 1) continue;  // Each run has its own factors.
    if (!job.has_one_rate(factor)) {
      note += ", at each attempt's own rate";
      continue;
    }
    note += fmt::format(", {:g}{} per kWh", (job.conversions().*factor).value_or(0), unit);
    if (const auto pue = job.conversions().pue) note += fmt::format(", PUE {:g}", *pue);
  }
  return fact;
}

Fact gpu_fact(const Version& version) {
  const run::GpuTexts texts = run::gpu_texts(*version.first);
  Fact fact{version.runs.size() > 1 ? "GPUs of the first run" : "GPUs",
            texts.models,
            {texts.load, texts.slowed}};
  if (!texts.idle.empty()) fact.notes.push_back("idle: " + texts.idle);
  if (!texts.others.empty()) fact.notes.push_back("other programs': " + texts.others);
  std::erase(fact.notes, "");
  if (fact.value.empty() && !fact.notes.empty()) fact.value = "none used";
  return fact;
}

std::string remark_on(const Version& version) {
  const run::Run& run = *version.first;
  std::string text =
      version.runs.size() > 1
          ? fmt::format("mean of {} runs", version.runs.size())
          : fmt::format("{} · {}", terminal::spoken_utc(run.header.started_utc), run.header.id);
  if (run.training && run.training->ranks.size() > 1 && !version.point.ranks_changed)
    text += fmt::format(" · {} ranks", run.training->rank_count());
  if (std::ssize(run.nodes) < run.expected_nodes)
    text += fmt::format(" · {} of {} nodes", run.nodes.size(), run.expected_nodes);
  else if (run.nodes.size() > 1)
    text += fmt::format(" · {} nodes", run.nodes.size());
  if (run.sample) text += fmt::format(" (phases and findings from {})", run.sample->nodes);
  if (run.is_command() && version.runs.size() == 1 && run.job.attempts.size() > 1)
    text += fmt::format(" · {} attempts", run.job.attempts.size());
  return text;
}

std::string without_findings(const Version& version) {
  const run::Run& run = *version.mean;
  if (!run.training || !run.training->has_phases)
    return run.is_command() && !run.command.expects_training
               ? "To see the phases of a PyTorch training, and what they waste, use measure "
                 "--torch."
               : "No phases of training were recorded.";
  if (version.runs.size() > 1)
    return "Nothing stands out across the runs. Each run's findings are in tables/findings.csv.";
  const std::string examined = run::examined_text(run);
  const std::string unjudged = run::unjudged_text(run);
  const std::string topics = (examined.empty() ? "" : " These were examined: " + examined + ".") +
                             (unjudged.empty() ? "" : " Not judged: " + unjudged + ".");
  if (run.training->conditions && run.training->loop() < run::shortest_loop)
    return "Nothing stands out, but the training loop is too short to tell." + topics;
  return fmt::format("Nothing stands out: no known cause takes {:g} % of the training loop.{}",
                     100 * run::least_share, topics);
}

Overview::Job job_of(const Version& version, int versions) {
  Overview::Job job{.name = version.name,
                    .remark = remark_on(version),
                    .facts = {energy_fact(version), time_fact(version),
                              converted_fact(version, "Cost", "cost", &run::Conversions::price),
                              converted_fact(version, "CO₂", "carbon", &run::Conversions::carbon),
                              work_fact(version), gpu_fact(version)},
                    .findings = {},
                    .without_findings = without_findings(version)};
  std::erase_if(job.facts, [](const Fact& fact) { return fact.value.empty(); });
  for (const auto& [finding, runs] : advice_for(version.runs, versions)) {
    const std::string saving = run::saving_text(*version.mean, finding);
    const bool is_repeated = version.runs.size() > 1;
    job.findings.push_back(
        {.title =
             capitalised(finding.title) +
             (is_repeated ? fmt::format(" (in {} of {} runs)", runs, version.runs.size()) : ""),
         .saving = saving.empty() ? "" : sentence("could save " + saving),
         .evidence = sentence((is_repeated && !finding.evidence.empty() ? "in one run: " : "") +
                              finding.evidence),
         .remedy = sentence(finding.remedy)});
  }
  return job;
}

// Where the energy went.

struct Breakdown {
  struct Part {
    std::string name;
    std::string colour;                ///< empty for the sum, which is the last part
    std::vector<Sample> amounts = {};  ///< one for each version
  };
  std::string title, unit;
  double unit_size = 1;
  std::vector<Part> parts = {};
  std::vector<std::string> notes = {};
};

/// Returns the unit of the versions' work, if its amounts differ by over 1 %.
std::optional<run::WorkUnit> unit_of_unequal_work(const std::vector<Version>& versions) {
  const std::vector<run::Work> first = work_of(versions.front().runs),
                               second = work_of(versions.back().runs);
  if (first.empty() || second.empty()) return {};
  const run::WorkUnit unit = std::max(run::common_unit(first), run::common_unit(second));
  const auto [least, most] =
      std::minmax({run::mean_count(first, unit), run::mean_count(second, unit)});
  return most > 1.01 * least ? std::optional(unit) : std::nullopt;
}

/// Returns the costs of a version's runs. Those of a unit of work are the verdict's, if there is
/// one.
std::vector<run::Attribution> costs_of(const std::vector<Version>& versions, std::size_t version,
                                       std::optional<run::WorkUnit> unit,
                                       const std::optional<WorkVerdict>& verdict) {
  std::vector<run::Attribution> costs;
  if (!unit) {
    for (const RunDigest* run : versions[version].runs) costs.push_back(*run->activities);
    return costs;
  }
  for (const run::Work& run :
       verdict ? verdict->found.counted.at(version) : work_of(versions[version].runs)) {
    run::Attribution& per_unit = costs.emplace_back();
    for (const run::ActivityNames& names : run::activities)
      per_unit[names.activity] = run.recurring.activities[names.activity] * (1 / run.count(*unit));
  }
  return costs;
}

/// Without a common label, the amounts are the seconds of all ranks.
Breakdown by_activity(const std::vector<Version>& versions, std::optional<energy::Label> label,
                      const std::optional<WorkVerdict>& verdict) {
  const auto work = unit_of_unequal_work(versions);
  std::vector<std::vector<run::Attribution>> runs;
  for (std::size_t i = 0; i < versions.size(); ++i)
    runs.push_back(costs_of(versions, i, work, verdict));
  const terminal::EnergyUnit unit = run::unit_of(*versions.front().mean);
  Breakdown all{"Where the ranks' time went", "s"};
  if (label)
    all = {fmt::format("Where the {} energy went", energy::name_of(*label)), std::string(unit.name),
           unit.joules};
  const auto add = [&](Breakdown::Part part,
                       const std::function<run::Cost(const run::Attribution&)>& cost_in) {
    for (const std::vector<run::Attribution>& version : runs) {
      std::vector<double> values;
      for (const run::Attribution& costs : version) {
        const run::Cost cost = cost_in(costs);
        values.push_back(label ? cost.energy(*label).value : cost.time.count());
      }
      part.amounts.push_back(*sample_of(values));
    }
    all.parts.push_back(std::move(part));
  };
  for (const run::ActivityNames& names : run::activities)
    add({std::string(names.title), colour_of(names.activity)},
        [&](const run::Attribution& costs) { return costs[names.activity]; });
  add({work ? "steps and pauses" : "whole run", ""}, &run::Attribution::total);
  if (!work) return all;
  const terminal::Prefix prefix = terminal::prefix_of(all.parts.back().amounts.front().mean);
  all.title += fmt::format(", per {}", run::noun_of(*work));
  all.unit = fmt::format("{}{}", prefix.sign, label ? "J" : "s");
  all.unit_size = prefix.factor;
  all.notes = {"The runs did unequal work, so what comes once, such as the start, is left out."};
  return all;
}

Breakdown by_device(const std::vector<Version>& versions, energy::Label label) {
  const terminal::EnergyUnit unit = run::unit_of(*versions.front().mean);
  Breakdown all{fmt::format("Where the {} energy went", energy::name_of(label)),
                std::string(unit.name), unit.joules};
  std::map<std::string, std::vector<Sample>> kinds;
  std::vector<Sample> totals;
  for (std::size_t i = 0; i < versions.size(); ++i) {
    for (const auto& [kind, kwh] : versions[i].point.kinds) {
      kinds[kind].resize(versions.size());
      kinds[kind][i].mean = kwh * base::joules_in_a_kilowatt_hour;
    }
    totals.emplace_back().mean = versions[i].mean->cost().energy(label).value;
  }
  for (const auto& [kind, amounts] : kinds)
    all.parts.push_back({kind == "gpu"   ? "GPUs"
                         : kind == "cpu" ? "CPU"
                                         : kind,
                         colour_of(run::Activity::backward), amounts});
  all.parts.push_back({"whole run", "", totals});
  return all;
}

/// Parts below a thousandth of the sum in all versions would only take room.
void leave_out_small_parts(Breakdown& all) {
  const std::vector<Sample> sums = all.parts.back().amounts;
  std::vector<std::string> names;
  std::erase_if(all.parts, [&](const Breakdown::Part& part) {
    for (std::size_t i = 0; i < sums.size(); ++i)
      if (part.amounts[i].mean >= sums[i].mean / 1000) return false;
    if (std::ranges::max(part.amounts, {}, &Sample::mean).mean > 1e-9 * sums[0].mean)
      names.push_back(part.name);
    return true;
  });
  if (!names.empty()) all.notes.push_back(fmt::format("Below 0.1 %: {}.", list_text(names)));
}

/// All amounts end at the fourth digit of the first sum.
int decimals_of(const Breakdown& all) {
  return terminal::decimals(all.parts.back().amounts[0].mean / all.unit_size, 4);
}

Cell change_cell(const Breakdown::Part& part, const Breakdown& all) {
  const int decimals = decimals_of(all);
  const double digit = std::pow(10.0, -decimals), scale = digit * all.unit_size;
  const double change = std::round((part.amounts[1].mean - part.amounts[0].mean) / scale) * digit;
  Cell cell{change == 0 ? "0" : fmt::format("{:+.{}f}", change, decimals)};
  if (const auto found = statistics::difference(part.amounts[0], part.amounts[1]))
    cell.spread = fmt::format("{:.{}f}", std::ceil(found->half_width / scale) * digit, decimals);
  return cell;
}

Table breakdown_table(Breakdown all, const std::vector<Version>& versions) {
  if (std::ranges::min(all.parts.back().amounts, {}, &Sample::mean).mean <= 0) return {};
  leave_out_small_parts(all);
  const bool is_pair = versions.size() > 1;
  Table table{.id = "breakdown", .title = all.title, .columns = {{"", ""}}, .notes = all.notes};
  for (const Version& version : versions)
    table.columns.push_back({(is_pair ? version.name + ", " : "") + all.unit, ""});
  table.columns.push_back({is_pair ? "change" : "%", ""});
  double longest = 0;
  for (const Breakdown::Part& part : all.parts)
    if (!part.colour.empty())
      longest = std::max(longest, std::ranges::max(part.amounts, {}, &Sample::mean).mean);
  for (const Breakdown::Part& part : all.parts) {
    std::vector<Cell> row = {{part.name}};
    for (const Sample& amount : part.amounts) {
      row.push_back({fmt::format("{:.{}f}", amount.mean / all.unit_size, decimals_of(all))});
      if (!part.colour.empty()) row.back().bar = Bar{amount.mean / longest, part.colour};
    }
    row.push_back(is_pair ? change_cell(part, all)
                          : Cell{fmt::format("{:.1f}", 100 * part.amounts[0].mean /
                                                           all.parts.back().amounts[0].mean)});
    table.rows.push_back(std::move(row));
  }
  if (!table.rows.back().back().spread.empty())
    table.notes.emplace_back("± is half of the 95 % interval of the change, over the repeats.");
  return table;
}

Table energy_table(const std::vector<Version>& versions,
                   const std::optional<WorkVerdict>& verdict) {
  auto label = versions.front().mean->label();
  if (label != versions.back().mean->label()) label.reset();
  // An energy that lacks a device for a part of the time would pass for a saving.
  for (const Version& version : versions)
    if (versions.size() > 1 && !version.point.partial.empty()) label.reset();
  const auto has_phases = [](const Version& version) {
    return std::ranges::all_of(version.runs, &RunDigest::has_phases);
  };
  if (std::ranges::all_of(versions, has_phases))
    return breakdown_table(by_activity(versions, label, verdict), versions);
  return label ? breakdown_table(by_device(versions, *label), versions) : Table{};
}

}  // namespace

void add_overview(const Request& request, Page& page) {
  const std::vector<Version>& versions = request.versions;
  if (versions.empty()) return;
  const bool has_target = request.target.is_set() || versions.front().point.target.is_set();
  page.overview = {.jobs = {},
                   .energy = energy_table(versions, page.verdict),
                   .follows_answer = versions.size() > 1 || has_target || !request.saved.empty() ||
                                     !request.simulated.empty()};
  if (versions.size() > 1)
    page.title = fmt::format("Time and energy of {} and {}", versions[0].name, versions[1].name);
  for (const Version& version : versions) {
    page.overview->jobs.push_back(job_of(version, int(versions.size())));
    std::vector<std::string> doubts = run::doubts_about(*version.first);
    if (!version.first->is_command() && version.first->job.missing)
      doubts.push_back(run::missing_record_text(version.first->job));
    if (version.first->failure) doubts.push_back("the run " + *version.first->failure);
    if (version.point.is_incomplete &&
        (version.first->standing != store::Standing::done || version.first->was_stopped))
      doubts.emplace_back("the numbers cover only a part of the job");
    for (const std::string& doubt : doubts)
      page.not_supported.push_back(
          sentence(versions.size() > 1 ? fmt::format("in {}, {}", version.name, doubt) : doubt));
  }
}

}  // namespace parajoule::report

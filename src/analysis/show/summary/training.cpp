#include "analysis/show/summary/training.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/wording.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using run::Training;

std::string work_text(const Training& training) {
  const std::size_t ranks = training.rank_count();
  std::string text = fmt::format("{} step{} on {} rank{}, ", training.steps,
                                 training.steps == 1 ? "" : "s", ranks, ranks == 1 ? "" : "s");
  text += training.samples > 0 ? fmt::format("{} samples", training.samples) : "samples unknown";
  if (training.tokens > 0) text += fmt::format(", {} tokens", training.tokens);
  if (const auto real = training.tokens_without_padding(); real && real < training.tokens)
    text += fmt::format(" ({} unpadded)", *real);
  return text;
}

std::string speed_text(const Training& training) {
  const double seconds = training.step().time.count() * double(training.steps);
  std::string text;
  for (const auto& [count, unit] :
       {std::pair(training.samples, "samples"),
        {training.tokens_without_padding().value_or(training.tokens), "tokens"}})
    if (count > 0 && seconds > 0)
      text += fmt::format("{} {}/s, ", terminal::rounded(double(count) / seconds), unit);
  return text + terminal::step_time(training.step().time) + " per step";
}

std::string warm_up_text(const Training& training) {
  std::vector<std::string> parts;
  for (const auto& [cost, name] :
       {std::pair(training.whole[run::Activity::compilation], "compilation"),
        {training.warm_up, "first step"}})
    if (cost.time > base::Seconds(0))
      parts.push_back(
          fmt::format("{} {}", name, terminal::spoken(cost.time / double(training.ranks.size()))));
  return parts.empty() ? "" : fmt::format("{}; not in the speed", fmt::join(parts, ", "));
}

std::string utilisation_text(const run::Utilisation& utilisation) {
  if (!utilisation.share)
    return "unknown: the layers do not tell their FLOPs; give --flops-per-token";
  if (*utilisation.share > 1)
    return fmt::format("MFU {:.0f} %; check --peak-flops and --flops-per-token",
                       100 * *utilisation.share);
  const auto flops = [](double value) {
    const terminal::Prefix prefix = terminal::prefix_of(value);
    return fmt::format("{} {}FLOP", terminal::rounded(value / prefix.factor), prefix.sign);
  };
  return fmt::format(
      "MFU {:.1f} % of {}/s{}; {}/token", 100 * *utilisation.share, flops(utilisation.peak),
      utilisation.lacks_attention ? " without attention" : "", flops(utilisation.flops_per_token));
}

std::string no_waste_text(const run::Run& run) {
  if (!run.training || !run.training->has_phases) return {};
  if (run.training->conditions && run.training->loop() < run::shortest_loop)
    return fmt::format("none found, but a loop of {} is too short to tell",
                       terminal::spoken(run.training->loop()));
  return fmt::format("none above {:.0f} % of the loop's {}{}", 100 * run::least_share,
                     terminal::spoken(run.training->loop()),
                     run.trace ? "" : ", apart from the first step");
}

std::string title_with_share(const run::Run& run, const run::Finding& finding) {
  if (finding.is_of_job) return finding.title + ": " + terminal::spoken(finding.saving->time);
  if (!finding.share) return finding.title;
  return fmt::format("{}: {:.0f} % of the loop's {}", finding.title, 100 * *finding.share,
                     terminal::spoken(run.training->loop()));
}

bool has_long_start(const run::Run& run) {
  constexpr base::Seconds shortest{10};
  return run.training && run.training->whole[run::Activity::start].time >
                             shortest * double(run.training->ranks.size());
}

std::string name_of(const run::Finding& finding, std::string name) {
  return finding.is_fact() ? "costly" : std::move(name);
}

}  // namespace

std::string activities_table(const run::Run& run, terminal::Look look, std::size_t columns) {
  constexpr auto right = terminal::Table::Align::right;
  if (!run.training || run.wall() <= base::Seconds(0)) return {};
  const Training& training = *run.training;
  std::vector<terminal::Table::Column> headings = {
      {"phase of training"}, {"time per rank", right}, {"of time", right}};
  std::vector labels(run::labels.begin(), run::labels.end());
  std::erase_if(labels, [&](energy::Label label) { return !run.has(label); });
  for (const energy::Label label : labels)
    headings.push_back({std::string(energy::name_of(label)), right});
  if (run.settled)
    headings.push_back({fmt::format("time after step {}", run.trainer.settling_steps), right});
  run::Attribution settled;
  for (const run::Rank& rank : training.ranks) settled += rank.settled;
  terminal::Table table(std::move(headings));
  for (const run::ActivityNames& names : run::activities) {
    if (!training.whole.has(names.activity)) continue;
    const run::Cost& cost = training.whole[names.activity];
    std::vector<std::string> cells = {std::string(names.title),
                                      terminal::spoken(cost.time / double(training.ranks.size())),
                                      terminal::percent(cost.time / training.whole.total().time)};
    for (const energy::Label label : labels)
      cells.push_back(run::unit_of(run).text(cost.energy(label)));
    if (run.settled)
      cells.push_back(terminal::percent(settled[names.activity].time / settled.total().time));
    table.add(cells);
  }
  return table.fitting(look, columns, 3);
}

std::string lines_table(const run::Run& run, terminal::Look look, std::size_t columns) {
  constexpr auto right = terminal::Table::Align::right;
  constexpr std::size_t most_columns = 44;
  const std::size_t most_rows = run.sample ? 4 : 12;
  constexpr double visible = 0.005;
  if (!run.training) return {};
  const Training& training = *run.training;
  const auto label = run.label();
  terminal::Table table({{.heading = "line of the loop", .most = most_columns},
                         {"phase"},
                         {"of loop", right},
                         {"runs"},
                         {label ? std::string(energy::name_of(*label)) : "energy", right},
                         {.heading = "mostly at", .most = most_columns}});
  std::size_t rows = 0;
  for (const run::CallSite& site : run::call_sites(training.stacks)) {
    const double share = site.cost.time / training.whole.sum(run::is_in_loop).time;
    if (!(share >= visible) || (++rows > most_rows && (run.sample || share <= run::least_share)))
      break;
    const auto innermost = site.innermost_line();
    table.add({site.name(), std::string(site.phase()), fmt::format("{:.1f} %", 100 * share),
               site.frequency(), label ? run::unit_of(run).text(site.cost.energy(*label)) : "-",
               innermost ? innermost->place() : ""});
  }
  return table.empty() ? "" : table.fitting(look, columns, 4);
}

TrainingLines training_lines(const run::Run& run) {
  TrainingLines lines;
  if (!run.training && run.command.expects_training)
    lines.work.text =
        "none was seen: no PyTorch program finished a step, or Python was started with -I, -E or "
        "another PYTHONPATH";
  if (!lines.work.text.empty() && store::may_be_running(run.standing))
    lines.work.text = "no step yet";
  if (!run.training) return lines;
  const Training& training = *run.training;
  const bool is_metered = run.label() && std::ranges::any_of(training.ranks, &run::Rank::metered);
  lines.work.text = work_text(training);
  lines.speed.text = run::labelled_time(run, speed_text(training));
  lines.warm_up.text = warm_up_text(training);
  if (const auto work = run.job.work_of_last_record(); work && is_metered)
    lines.per_work = {fmt::format("per {}", run::noun_of(work->unit())),
                      fmt::format("{}, {}", run::energies_text(run, work->cost_per(work->unit())),
                                  run::work_coverage_text(work->unit()))};
  if (training.utilisation.peak > 0)
    lines.utilisation.text = utilisation_text(training.utilisation);
  if (const auto slow = training.slowest(); slow)
    lines.slow_rank.text = fmt::format(
        "{}: {} per step, the others {}; mostly {}", slow->rank, terminal::step_time(slow->step),
        terminal::step_time(slow->others_step), run::names_of(slow->activity).title);
  return lines;
}

std::vector<NamedLine> basis_lines(const run::Run& run) {
  if (!run.simulation) return {};
  return {{"basis", run.simulation->costs_text()}, {"basis", run.simulation->errors_text()}};
}

std::vector<NamedLine> gpu_lines(const run::Run& run) {
  const run::GpuTexts texts = run::gpu_texts(run);
  std::vector<NamedLine> lines = {
      {"GPUs", texts.models + (texts.load.empty() ? "" : ": ") + texts.load},
      {"slowed", texts.slowed},
      {"idle GPUs", texts.idle},
      {"others' GPUs", texts.others}};
  std::erase_if(lines, [](const NamedLine& line) { return line.text.empty(); });
  return lines;
}

WasteLines waste_lines(const run::Run& run) {
  constexpr std::size_t most_findings = 3;
  const std::vector<run::Finding> findings = run::diagnose(run);
  WasteLines lines;
  lines.unjudged.text = run::unjudged_text(run);
  lines.modules.text = run::modules_text(run);
  if (has_long_start(run)) lines.start.text = run::start_lines_text(run);
  if (findings.empty()) {
    lines.waste.text = no_waste_text(run);
    lines.examined.text = run::examined_text(run);
    return lines;
  }
  lines.waste = {name_of(findings.front(), "waste"), title_with_share(run, findings.front())};
  lines.saving.text = run::saving_text(run, findings.front());
  lines.advice.text = findings.front().remedy;
  const std::size_t shown = std::min(findings.size(), most_findings);
  bool has_waste = !findings.front().is_fact();
  for (const run::Finding& finding : std::span(findings).subspan(1, shown - 1)) {
    lines.others.text += (lines.others.text.empty() ? "" : "; ") + finding.title;
    const std::string share =
        finding.share ? fmt::format(": {:.0f} % of the loop", 100 * *finding.share) : "";
    lines.others_with_advice.push_back(
        {name_of(finding, has_waste ? lines.others.name : "waste"), finding.title + share});
    has_waste |= !finding.is_fact();
    lines.others_with_advice.push_back({lines.advice.name, finding.remedy});
  }
  return lines;
}

std::vector<NamedLine> standstill_lines(const run::Run& run) {
  std::vector<NamedLine> lines;
  if (run.training && run.training->standstill)
    for (std::string& sentence : run::standstill_sentences(*run.training->standstill))
      lines.push_back({lines.empty() ? "standstill" : "", std::move(sentence)});
  return lines;
}

std::vector<NamedLine> finding_lines(const run::Run& run) {
  constexpr std::size_t most_of_many_nodes = 3;
  const std::vector<run::Finding> findings = run::diagnose(run);
  const std::size_t shown =
      run.sample ? std::min(findings.size(), most_of_many_nodes) : findings.size();
  std::vector<NamedLine> lines = standstill_lines(run);
  for (const run::Finding& finding : std::span(findings).first(shown))
    lines.insert(lines.end(), {{name_of(finding, "waste"), title_with_share(run, finding)},
                               {"  evidence", finding.evidence},
                               {"  advice", finding.remedy},
                               {"  could save", run::saving_text(run, finding)}});
  std::vector<std::string> others;
  for (const run::Finding& finding : std::span(findings).subspan(shown))
    others.push_back(finding.title);
  if (!others.empty()) lines.push_back({"also", fmt::to_string(fmt::join(others, "; "))});
  if (lines.empty()) lines = {{"waste", no_waste_text(run)}, {"examined", run::examined_text(run)}};
  lines.insert(lines.end(), {{"not judged", run::unjudged_text(run)},
                             {"forward", run::modules_text(run)},
                             {"start", run::start_lines_text(run)}});
  return lines;
}

}  // namespace parajoule::summary

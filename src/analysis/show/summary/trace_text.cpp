#include "analysis/show/summary/trace_text.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/trace_wording.h"
#include "analysis/run/wording.h"
#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/summary.h"
#include "analysis/show/summary/training.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

std::vector<NamedLine> trace_lines(const run::Run& run) {
  const store::TraceFacts& trace = *run.trace;
  const run::Training& training = *run.training;
  const std::size_t ranks = training.ranks.size();
  const std::string device = trace.gpu_model.empty() ? "a GPU" : trace.gpu_model;
  // A trace that is cut off may not show where it computed.
  const std::string place =
      training.has_phases ? ", " + (trace.on_gpus ? device : "processors") : "";
  return {
      {"training",
       fmt::format("{} step{} of {} on {} rank{}{}", training.steps, training.steps == 1 ? "" : "s",
                   terminal::step_time(training.step().time), ranks, ranks == 1 ? "" : "s", place)},
      {"energy", run.label() ? totals_line(run.whole.totals, run::unit_of(run))
                             : "none in a trace; import a meter's log with it"},
      training_lines(run).per_work,
      {trace.on_gpus ? "GPU" : "thread", run::device_time_text(run)},
      {"idle for", run::trace_items_text(run, trace.gap_kinds)},
      {trace.on_gpus ? "kernels" : "kinds", run::trace_items_text(run, trace.kinds)},
      {"operators", run::trace_items_text(run, trace.operators)},
      {"transfers", run::overlap_text(run)},
      {"waiting", run::lateness_text(run)}};
}

/// `heading` names the first column, which has the items' names or only their kinds.
std::string items_table(const run::Run& run, const std::vector<store::TraceItem>& items,
                        const std::string& heading, const TextOptions& options) {
  constexpr auto right = terminal::Table::Align::right;
  constexpr std::size_t most_rows = 8, most_name_columns = 44;
  const bool has_names = std::ranges::any_of(items, [](auto& item) { return !item.name.empty(); });
  const double steps = double(run.training->steps) * double(run.training->ranks.size());
  terminal::Table table({{.heading = heading, .most = most_name_columns},
                         {"of loop", right},
                         {"per step", right},
                         {"times", right},
                         {has_names ? "kind" : ""}});
  for (const store::TraceItem& item : std::span(items).first(std::min(items.size(), most_rows))) {
    const double share = run::share_of_trace(run, item.time);
    const std::string kind(run::trace_kind_title(item.kind));
    if (share >= 0.0005)
      table.add(
          {has_names ? run::trace_item_title(item) : kind, fmt::format("{:.1f} %", 100 * share),
           terminal::step_time(run::per_traced_step(run, item.time)),
           fmt::format("{:.0f}", std::ceil(double(item.count) / steps)), has_names ? kind : ""});
  }
  return table.empty() ? "" : table.fitting(options.look, options.columns, 3);
}

/// Of many ranks, those come that caused the most waiting.
std::string late_ranks_table(const run::Run& run, const TextOptions& options) {
  constexpr auto right = terminal::Table::Align::right;
  constexpr std::size_t most_rows = 8;
  std::vector<store::TraceRank> ranks = run.trace->ranks;
  std::ranges::stable_sort(ranks, std::greater(), &store::TraceRank::caused_wait);
  ranks.resize(std::min(ranks.size(), most_rows));
  terminal::Table table({{"rank"},
                         {"came last", right},
                         {"others waited", right},
                         {"waited", right},
                         {"transfer", right},
                         {"clock moved by", right}});
  const auto per_step = [&](base::Seconds time) {
    return terminal::step_time(time / double(run.training->steps));
  };
  for (const store::TraceRank& rank : ranks)
    table.add({std::to_string(rank.rank), std::to_string(rank.times_last),
               per_step(rank.caused_wait), per_step(rank.late_wait), per_step(rank.transfer),
               fmt::format("{:+.3f} ms", 1000 * rank.clock_offset.count())});
  return table.empty() ? "" : table.fitting(options.look, options.columns, 3);
}

}  // namespace

std::string trace_verdict_text(const run::Run& run, std::size_t columns) {
  std::vector<NamedLine> lines = trace_lines(run);
  const WasteLines waste = waste_lines(run);
  lines.insert(lines.end(), {waste.waste, waste.advice, waste.saving});
  std::ranges::copy(waste.others_with_advice, std::back_inserter(lines));
  for (const std::string& doubt : run::doubts_about(run)) lines.push_back({"warning", doubt});
  return named_lines_text(lines, columns);
}

std::string trace_text(const run::Run& run, const TextOptions& options) {
  const store::TraceFacts& trace = *run.trace;
  const terminal::Look look = options.look;
  const auto items = [&](const std::vector<store::TraceItem>& list, const std::string& heading) {
    return items_table(run, list, heading, options);
  };
  const std::string phases =
      run.training->has_phases ? activities_table(run, look, options.columns) : "";
  return head_text(run.header, state_text(run), options.show_again, look) +
         section("trace", named_lines_text(trace_lines(run), options.columns), look) +
         section("findings", named_lines_text(finding_lines(run), options.columns), look) +
         section("phases", phases, look) +
         section("gaps between kernels", items(trace.gaps, "the host was in"), look) +
         section("kinds of work", items(trace.kinds, "kind"), look) +
         section("costliest operators", items(trace.operators, "operator"), look) +
         section("costliest kernels", items(trace.kernels, "kernel"), look) +
         section("exposed communication", items(trace.collectives, "collective"), look) +
         section("matched collectives, per step", late_ranks_table(run, options), look) +
         section("energy by source", run.label() ? sources_text(run.nodes, look) : "", look) +
         section("warnings", lines_text(run::doubts_about(run)), look);
}

}  // namespace parajoule::summary

// What only a trace shows: the gaps between kernels, the costliest work, and who came late.

#include <algorithm>
#include <cmath>
#include <functional>

#include <fmt/format.h>

#include "analysis/run/trace_wording.h"
#include "analysis/show/report/plot.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "runs/terminal/table.h"

namespace parajoule::report {
namespace {

struct TraceList {
  std::vector<store::TraceItem> store::TraceFacts::* items;
  std::string_view id, title, heading;
  run::Activity colour;
};

constexpr TraceList trace_lists[] = {
    {&store::TraceFacts::gaps, "gaps", "Gaps between kernels", "the host was in",
     run::Activity::between_steps},
    {&store::TraceFacts::kinds, "kinds", "Kinds of work", "kind", run::Activity::backward},
    {&store::TraceFacts::operators, "operators", "The costliest operators", "operator",
     run::Activity::backward},
    {&store::TraceFacts::kernels, "kernels", "The costliest kernels", "kernel",
     run::Activity::backward},
    {&store::TraceFacts::collectives, "collectives", "Communication that no computing hides",
     "collective", run::Activity::wait_network}};

Cell milliseconds_cell(base::Seconds time) { return {fmt::format("{:.2f}", 1000 * time.count())}; }

Table trace_list_table(const run::Run& run, const TraceList& list) {
  constexpr std::size_t most_rows = 10, most_name_columns = 60;
  const std::vector<store::TraceItem>& items = (*run.trace).*list.items;
  const bool has_names = list.items != &store::TraceFacts::kinds;
  const bool has_kinds = has_names && list.items != &store::TraceFacts::collectives;
  const double steps = double(run.training->steps) * double(run.training->ranks.size());
  Table table{.id = fmt::format("trace-{}", list.id),
              .title = std::string(list.title),
              .columns = {{std::string(list.heading), "name"},
                          {"% of the loop", "loop_percent"},
                          {"ms per step", "milliseconds_per_step"},
                          {"times per step", "count_per_step"}}};
  if (has_kinds) table.columns.push_back({"kind", "kind"});
  for (const store::TraceItem& item : items) {
    const double share = run::share_of_trace(run, item.time);
    if (share < 0.0005 || table.rows.size() == most_rows) break;
    const std::string kind(run::trace_kind_title(item.kind));
    std::vector<Cell>& row = table.rows.emplace_back(std::vector<Cell>{
        {has_names ? terminal::cut(terminal::shown(run::trace_item_title(item)), most_name_columns)
                   : kind},
        {.text = fmt::format("{:.1f}", 100 * share),
         .bar = Bar{std::min(1.0, item.time / items.front().time), colour_of(list.colour)}},
        milliseconds_cell(run::per_traced_step(run, item.time)),
        {fmt::format("{:.0f}", std::ceil(double(item.count) / steps))}});
    if (has_kinds) row.push_back({kind});
  }
  return table;
}

Table late_ranks_table(const run::Run& run) {
  constexpr std::size_t most_rows = 16;
  Table table{.id = "trace-ranks",
              .title = "The ranks in matched collectives, in ms per step",
              .columns = {{"rank", "rank"},
                          {"times last", "times_last"},
                          {"the others waited for it", "caused_wait_milliseconds"},
                          {"it waited for others", "late_wait_milliseconds"},
                          {"transfer", "transfer_milliseconds"}}};
  std::vector<store::TraceRank> ranks = run.trace->ranks;
  std::ranges::stable_sort(ranks, std::greater(), &store::TraceRank::caused_wait);
  if (ranks.size() > most_rows) {
    ranks.resize(most_rows);
    table.notes.emplace_back("These ranks caused the most waiting.");
  }
  const auto steps = double(run.training->steps);
  for (const store::TraceRank& rank : ranks)
    table.rows.push_back({{std::to_string(rank.rank)},
                          {std::to_string(rank.times_last)},
                          milliseconds_cell(rank.caused_wait / steps),
                          milliseconds_cell(rank.late_wait / steps),
                          milliseconds_cell(rank.transfer / steps)});
  return table;
}

Section trace_section(const run::Run& run, const std::string& suffix) {
  Section section{.id = "trace" + suffix,
                  .title = run.trace->on_gpus ? "What did the GPU do?" : "What did the rank do?"};
  section.say(sentence("the loop divides into " + run::device_time_text(run)));
  if (const std::string overlap = run::overlap_text(run); !overlap.empty())
    section.say(sentence("communication takes " + overlap));
  if (const std::string lateness = run::lateness_text(run); !lateness.empty())
    section.say(sentence(lateness));
  const auto add = [&](Table table) {
    table.id += suffix;
    if (!table.rows.empty()) section.parts.emplace_back(std::move(table));
  };
  for (const TraceList& list : trace_lists) add(trace_list_table(run, list));
  add(late_ranks_table(run));
  return section;
}

}  // namespace

void add_trace(const Request& request, Page& page) {
  for (int number = 0; const Version& version : request.versions) {
    const run::Run& run = *version.first;
    const std::string suffix = fmt::format("-{}", ++number);
    if (!run.trace || !run.training || !run.training->has_phases) continue;
    Section& section = page.sections.emplace_back(trace_section(run, suffix));
    if (request.versions.size() > 1) section.title += " " + version.name;
    if (version.runs.size() > 1) section.title += " (first run)";
  }
}

}  // namespace parajoule::report

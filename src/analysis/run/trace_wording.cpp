#include "analysis/run/trace_wording.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/checks.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {

double share_of_trace(const Run& run, base::Seconds time) {
  return run.trace->loop > base::Seconds(0) ? time / run.trace->loop : 0;
}

base::Seconds per_traced_step(const Run& run, base::Seconds time) {
  return share_of_trace(run, time) * run.training->loop() / double(run.training->steps);
}

std::string device_time_text(const Run& run) {
  const store::TraceFacts& trace = *run.trace;
  std::vector<std::string> parts;
  for (const auto& [name, time] :
       {std::pair(trace.on_gpus ? "computing" : "operators", trace.computing),
        {trace.on_gpus ? "only communicating" : "waiting", trace.exposed_communication},
        {"copying", trace.copying},
        {trace.on_gpus ? "idle" : "Python and others", trace.idle}})
    if (const double share = share_of_trace(run, time); share >= 0.0005)
      parts.push_back(fmt::format("{} {:.1f} %", name, 100 * share));
  return fmt::to_string(fmt::join(parts, ", "));
}

std::string overlap_text(const Run& run) {
  const store::TraceFacts& trace = *run.trace;
  if (trace.communication <= base::Seconds(0)) return {};
  return fmt::format("{} per step, of which computing hides {}",
                     terminal::step_time(per_traced_step(run, trace.communication)),
                     percent_text(1 - trace.exposed_communication / trace.communication));
}

std::string lateness_text(const Run& run) {
  const store::TraceFacts& trace = *run.trace;
  if (!trace.explains_waits()) return {};
  base::Seconds late{0}, transfer{0};
  for (const store::TraceRank& rank : trace.ranks) {
    late += rank.late_wait;
    transfer += rank.transfer;
  }
  const store::TraceRank last = std::ranges::max(trace.ranks, {}, &store::TraceRank::caused_wait);
  std::string text = fmt::format(
      "in {} matched collectives, {} of the waiting was for late ranks, and {} transfer",
      trace.matched_collectives, percent_text(late / (late + transfer)),
      percent_text(transfer / (late + transfer)));
  if (share_of_trace(run, late) >= 0.01)
    text += fmt::format("; rank {} caused {} of the lateness", last.rank,
                        percent_text(last.caused_wait / late));
  return text;
}

std::string trace_items_text(const Run& run, const std::vector<store::TraceItem>& items) {
  constexpr std::size_t most_items = 3;
  std::vector<std::string> parts;
  for (const store::TraceItem& item : items)
    if (const double share = share_of_trace(run, item.time);
        share >= 0.005 && parts.size() < most_items)
      parts.push_back(fmt::format(
          "{} {}", item.name.empty() ? trace_kind_title(item.kind) : trace_item_title(item),
          percent_text(share)));
  return fmt::to_string(fmt::join(parts, ", "));
}

std::string_view trace_kind_title(std::string_view kind) {
  namespace gap_kind = store::gap_kind;
  constexpr std::pair<std::string_view, std::string_view> titles[] = {
      {gap_kind::data_wait, "data wait"},    {gap_kind::between_steps, "between steps"},
      {gap_kind::allocation, "allocation"},  {gap_kind::host_work, "host's work"},
      {gap_kind::launch, "kernel launches"}, {gap_kind::queued, "no visible cause"}};
  for (const auto& [key, title] : titles)
    if (key == kind) return title;
  return kind;
}

std::string trace_item_title(const store::TraceItem& item) {
  std::string title = item.name;
  if (title.empty()) return item.kind == store::gap_kind::data_wait ? "DataLoader" : "Python code";
  for (const std::string_view noise : {"at::native::", "(anonymous namespace)::"})
    for (std::size_t at = title.find(noise); at != std::string::npos; at = title.find(noise, at))
      title.erase(at, noise.size());
  return title;
}

std::vector<std::string> trace_doubts(const Run& run) {
  constexpr std::size_t most_warnings = 4;
  constexpr int fewest_sure_steps = 12;
  const store::TraceFacts& trace = *run.trace;
  std::vector<std::string> doubts;
  for (const store::Note& note : run.notes)
    if (note.severity == store::Severity::warning) doubts.push_back(note.text);
  if (const std::size_t all = doubts.size(); all > most_warnings) {
    doubts.resize(most_warnings - 1);
    doubts.push_back(fmt::format("the record has {} more such notes", all - doubts.size()));
  }
  if (run.training->doubt && run.training->doubt != unrelated_traces)
    doubts.emplace_back(
        "without the other ranks' traces, a late rank cannot be told from a slow network, and "
        "their own losses are unknown");
  if (trace.steps_from == "whole")
    doubts.emplace_back(
        "the trace marks no steps, so it counts as one; call the profiler's step()");
  else if (run.training->steps == 1)
    doubts.emplace_back("one step cannot show what recurs; trace three or more");
  else if (!run.training->slow_ranks.empty() && run.training->steps < fewest_sure_steps)
    doubts.push_back(
        fmt::format("a rank may be the slowest in {} steps by chance; trace {} or more",
                    run.training->steps, fewest_sure_steps));
  if (trace.begins_with_first_step)
    doubts.emplace_back(
        "the trace includes the first step; skip that with the profiler's schedule");
  const auto queued =
      std::ranges::find(trace.gap_kinds, store::gap_kind::queued, &store::TraceItem::kind);
  if (queued != trace.gap_kinds.end() && share_of_trace(run, queued->time) > 2 * least_share)
    doubts.push_back(
        fmt::format("the GPU seems idle with kernels queued for {} of the loop; the trace may lack "
                    "kernels, as of CUDA graphs, or another process used the GPU",
                    percent_text(share_of_trace(run, queued->time))));
  if (trace.has_python_stacks && trace.on_gpus && share_of_trace(run, trace.idle) > least_share)
    doubts.emplace_back("with_stack=True slows the host, so the GPU idles less without it");
  return doubts;
}

}  // namespace parajoule::run

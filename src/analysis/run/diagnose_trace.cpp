// The findings that only a trace allows: why a GPU has nothing to run within the passes.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/checks.h"
#include "analysis/run/trace_wording.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

namespace gap_kind = store::gap_kind;
using store::TraceItem;

TraceItem first_of_kind(const std::vector<TraceItem>& items, std::string_view kind) {
  const auto found = std::ranges::find(items, kind, &TraceItem::kind);
  return found == items.end() ? TraceItem{.kind = std::string(kind)} : *found;
}

/// Returns the remedy that fits the operator `behind` some gaps, or else that of the `situation`.
std::string remedy_by_operator(const Run& run, std::string_view situation,
                               const std::string& behind) {
  if (behind == "aten::to" || behind == "aten::copy_") return remedy_for("blocking copy", run);
  return remedy_for(behind == "aten::item" ? "synchronisation" : situation, run, behind);
}

/// `behind` is the operator or scope with the most of these gaps.
Finding worded_gaps(const Run& run, std::string_view kind, const std::string& behind) {
  if (kind == gap_kind::synchronisation)
    return {.cause = "synchronisation",
            .title = "synchronisation in " + behind,
            .evidence = "after the host had waited for the GPU",
            .remedy = remedy_by_operator(run, "synchronising operator", behind)};
  if (kind == gap_kind::allocation)
    return {.cause = "allocation",
            .title = "GPU waits for memory allocation",
            .evidence = "while the host allocated or freed memory",
            .remedy = remedy_for(kind, run)};
  if (kind == gap_kind::host_work)
    return {.cause = "host_work",
            .title = "GPU waits for the host in " + behind,
            .evidence = "for over 1 ms at a time within the passes",
            .remedy = remedy_by_operator(run, kind, behind)};
  return {.cause = "small_batches",
          .title = "GPU waits for kernel launches",
          .evidence = "until the host had launched the next kernel",
          .remedy = remedy_for("small batches on a GPU", run)};
}

/// A first call loads or compiles its kernels, and allocates. Such gaps do not come in each step,
/// and a trace of one step without the profiler's schedule cannot show whether they would.
bool may_be_warm_up(const Run& run, const TraceItem& all, const TraceItem& most) {
  if (all.kind != gap_kind::host_work && all.kind != gap_kind::allocation) return false;
  return run.training->steps == 1
             ? run.trace->steps_from != "profiler" || run.trace->begins_with_first_step
             : most.count < run.training->steps && 2 * most.time > all.time;
}

Finding gap_finding(const Run& run, std::string_view kind) {
  const TraceItem all = first_of_kind(run.trace->gap_kinds, kind);
  const TraceItem most = first_of_kind(run.trace->gaps, kind);
  const double steps = double(run.training->steps) * double(run.training->ranks.size());
  Finding finding = worded_gaps(run, kind, trace_item_title(most));
  finding.evidence =
      fmt::format("the GPU idled {} per step, in {:.0f} gaps, {}; {} has {} of that",
                  terminal::step_time(per_traced_step(run, all.time)),
                  std::ceil(double(all.count) / steps), finding.evidence, trace_item_title(most),
                  percent_text(all.time > base::Seconds(0) ? most.time / all.time : 0));
  const Cost loop = run.training->whole.sum(is_in_loop);
  constexpr double nearly_all = 0.9;
  if (const std::string place = " in " + trace_item_title(most);
      most.time < nearly_all * all.time && finding.title.ends_with(place))
    finding.title.insert(finding.title.size() - place.size(), ", above all");
  finding = costing(*run.training, loop * share_of_trace(run, all.time), finding);
  if (may_be_warm_up(run, all, most)) {
    finding.remedy = remedy_for("possible warm-up", run);
    finding.saving.reset();
  }
  return finding;
}

void add_trace_evidence(const Run& run, Finding& finding) {
  const store::TraceFacts& trace = *run.trace;
  const bool is_wait = finding.cause == "network" || finding.cause == "unknown_wait";
  if (finding.cause == "unknown_wait" && run.training->doubt) {
    finding.title = "exposed communication";
    finding.evidence = finding.evidence.substr(0, finding.evidence.find(';'));
    finding.remedy = remedy_for("traces of some ranks", run);
  }
  if (is_wait && !trace.collectives.empty())
    finding.evidence += ", mostly in " + trace.collectives.front().name;
  if (finding.cause == "data_wait" && trace.loads_without_workers)
    finding.evidence += "; the DataLoader has no workers";
  const TraceItem between = first_of_kind(trace.gaps, gap_kind::between_steps);
  if (finding.cause == "between_steps" && !between.name.empty())
    finding.evidence += "; the GPU idled longest in " + trace_item_title(between);
}

}  // namespace

void add_trace_findings(const Run& run, double least, std::vector<Finding>& findings) {
  for (Finding& finding : findings) add_trace_evidence(run, finding);
  for (const std::string_view kind :
       {gap_kind::synchronisation, gap_kind::allocation, gap_kind::host_work, gap_kind::launch})
    if (Finding finding = gap_finding(run, kind); finding.share > least)
      findings.push_back(std::move(finding));
}

}  // namespace parajoule::run

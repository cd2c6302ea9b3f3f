#include "analysis/importers/trace_rank.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::importers::kineto {
namespace {

bool calls_other_ranks(Role role) {
  return role == Role::collective_call || role == Role::send || role == Role::receive;
}

/// Returns the time in which the loop's thread computes or loads. An operator on a distributed
/// tensor may wait for a collective.
Spans busy_on_host(const Events& events, Lane lane, Span loop) {
  std::vector<Span> work, calls;
  for (const Event& event : beginning_in(events.operations, lane, loop))
    work.push_back(event.span());
  for (const Event& scope : beginning_in(events.scopes, lane, loop)) {
    if (scope.role == Role::loader) work.push_back(scope.span());
    if (calls_other_ranks(scope.role)) calls.push_back(scope.span());
  }
  return without(union_of(std::move(work)), union_of(std::move(calls)));
}

/// A trace does not show a thread's waiting. It is taken to wait if a transfer is under way in a
/// pause that is longer than Python needs between two operators.
Spans waits_on_host(Spans pauses, const Spans& communication) {
  constexpr Time shortest = 200 * microsecond;
  std::erase_if(pauses, [](Span pause) { return pause.length() < shortest; });
  return without(pauses, without(pauses, communication));
}

/// Without phases, the run has no shares and no findings. The loader's time is no phase either,
/// because a GPU may have worked meanwhile.
void keep_only_step_times(const Events& events, RankTrace& trace) {
  trace.has_only_step_times = true;
  trace.facts.on_gpus |= !events.gpu_models.empty();
  trace.steps = steps_of(events, horizon_on_host(events));
  if (trace.steps.spans.empty()) return;
  Time loading = 0;
  for (const auto& [name, span] : std::exchange(trace.steps.phases, {}))
    if (name == phase::data_wait) loading += span.length();
  const auto per_step = [&](Time time) {
    return fmt::format("{:.1f} ms", double(time) / millisecond / double(trace.steps.spans.size()));
  };
  trace.warnings.push_back(fmt::format(
      "is cut off, and each step may lack events of the GPU or of other threads, so it gives no "
      "shares or findings; on the host, a step took {}{}",
      per_step(trace.loop().length()),
      loading > 0 ? fmt::format(", with {} in the DataLoader", per_step(loading)) : ""));
}

void reduce_on_host(const Events& events, RankTrace& trace) {
  trace.steps = steps_of(events, horizon_on_host(events));
  if (trace.steps.spans.empty()) return;
  const Span loop = trace.loop();
  Spans computing, communication;
  for (const Event& transfer : events.transfers) {
    extend(communication, transfer.span());
    add_collective({transfer.span(), 0, collective_name(events.names[transfer.name])},
                   transfer.begin, trace.steps, trace);
  }
  trace.exposed =
      waits_on_host(without({loop}, busy_on_host(events, trace.steps.lane, loop)), communication);
  Tally operators;
  for (const Event& event : beginning_in(events.operations, trace.steps.lane, loop)) {
    operators.add(event.name, event.span().length() - time_within(trace.exposed, event.span()));
    extend(computing, event.span());
  }
  find_first_send(events, trace);
  store::TraceFacts& facts = trace.facts;
  facts.computing = seconds_of(time_within(without(computing, trace.exposed), loop));
  facts.communication = seconds_of(time_within(communication, loop));
  facts.operators = operators.items(events);
}

void add_wrappers(const Events& events, RankTrace& trace) {
  std::vector<bool> is_seen(events.names.size());
  for (const Event& scope : events.scopes) {
    if (is_seen[scope.name]) continue;
    is_seen[scope.name] = true;
    const std::string& name = events.names[scope.name];
    if (trace.library.empty()) trace.library = library_of(name);
    if (scope.role == Role::loader && name.contains("_SingleProcess"))
      trace.facts.loads_without_workers = true;
  }
}

void add_warnings(const Events& events, RankTrace& trace) {
  const std::size_t steps = trace.steps.spans.size();
  if (events.lacks_events && !trace.has_only_step_times)
    trace.warnings.push_back(fmt::format("is cut off, so only its {} complete step{}", steps,
                                         steps == 1 ? " counts" : "s count"));
  if (events.is_cut_off && !events.lacks_events)
    trace.warnings.emplace_back("is cut off, but only after its last event");
  if (events.damaged_events > 0)
    trace.warnings.push_back(
        fmt::format("has {} skipped event{}, unreadable or with an impossible time",
                    events.damaged_events, events.damaged_events == 1 ? "" : "s"));
  if (events.has_damaged_header)
    trace.warnings.emplace_back("has an unreadable header, so its rank and date may be wrong");
  if (events.activities.size() > 1)
    trace.warnings.push_back(fmt::format("uses {} GPUs, of which only the busiest counts, GPU {}",
                                         events.activities.size(), trace.gpu.value_or(0)));
  if (!trace.gpu && !events.lacks_events &&
      (!events.launches.empty() || events.has_foreign_accelerator))
    trace.warnings.emplace_back(
        "uses an accelerator, but has no GPU's kernels, so the times are the host's");
}

void require_steps(const Events& events, const RankTrace& trace) {
  constexpr Time longest = Time(30) * 24 * 3600 * 1000 * millisecond;
  std::string_view problem;
  const bool is_empty = trace.steps.spans.empty() || trace.loop().length() <= 0;
  if (is_empty && events.lacks_events)
    problem = "is cut off before the end of its first step";
  else if (is_empty && events.damaged_events > 0)
    problem = "has only events that are unreadable or have impossible times, such as negative ones";
  else if (is_empty)
    problem = "has no operators or kernels of PyTorch's profiler";
  else if (trace.loop().length() > longest)
    problem = "spans over 30 days, so its times are wrong";
  if (!problem.empty())
    throw base::Error(base::Fault::input, fmt::format("'{}' {}", trace.path, problem));
}

}  // namespace

std::vector<store::TraceItem> Tally::items(const Events& events, std::string_view kind) const {
  std::vector<store::TraceItem> all;
  for (const auto& [id, item] : items_) {
    const std::string& name = events.names[id];
    all.push_back({stored_name(name), std::string(kind.empty() ? kind_of(name) : kind), item.time,
                   item.count});
  }
  return all;
}

void add_collective(Collective collective, Time started, const Steps& steps, RankTrace& trace) {
  const auto step = std::ranges::upper_bound(steps.spans, started, {}, &Span::end);
  if (step == steps.spans.end() || !step->contains(started)) return;
  collective.step = std::size_t(step - steps.spans.begin());
  trace.collectives.push_back(collective);
}

void find_first_send(const Events& events, RankTrace& trace) {
  bool has_received = false;
  for (const Event& scope : beginning_in(events.scopes, trace.steps.lane, trace.loop())) {
    has_received |= scope.role == Role::receive;
    if (scope.role != Role::send) continue;
    trace.first_send = scope.begin;
    trace.sends_before_receiving = !has_received;
    return;
  }
}

RankTrace reduce(const Events& events, const std::string& path) {
  RankTrace trace{.path = path,
                  .rank = events.rank,
                  .world_size = events.world_size,
                  .base_time = events.base_time};
  if (!events.activities.empty())
    reduce_on_gpu(events, trace);
  else if (!may_lack_other_lanes(events))
    reduce_on_host(events, trace);
  if (trace.steps.spans.empty() && events.lacks_events) keep_only_step_times(events, trace);
  require_steps(events, trace);
  add_wrappers(events, trace);
  add_warnings(events, trace);
  const Span loop = trace.loop();
  store::TraceFacts& facts = trace.facts;
  facts.steps_from = trace.steps.source;
  facts.begins_with_first_step = trace.steps.first_number == 0;
  facts.has_python_stacks = events.has_python_stacks;
  facts.loop = seconds_of(loop.length());
  facts.exposed_communication = seconds_of(time_within(trace.exposed, loop));
  if (trace.has_only_step_times) return trace;
  facts.idle = facts.loop - facts.computing - facts.exposed_communication - facts.copying;
  // Collectives of one name may overlap, as gloo's buckets do.
  std::map<std::string_view, std::vector<Span>> collectives;
  for (const Collective& collective : trace.collectives)
    collectives[collective.name].push_back(collective.span);
  for (const auto& [name, spans] : collectives) {
    Time exposed = 0;
    for (const Span span : union_of(spans)) exposed += time_within(trace.exposed, span);
    facts.collectives.push_back(
        {std::string(name), "communication", seconds_of(exposed), std::ssize(spans)});
  }
  return trace;
}

}  // namespace parajoule::importers::kineto

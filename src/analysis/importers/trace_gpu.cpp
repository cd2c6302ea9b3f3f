// A rank's trace on its GPU's clock: what the GPU ran, and what it waited for in between.

#include <algorithm>
#include <utility>

#include "analysis/importers/trace_rank.h"
#include "base/fnv.h"

namespace parajoule::importers::kineto {
namespace {

namespace gap_kind = store::gap_kind;

/// The call that launched an activity. A trace lacks those before its start, and some libraries'.
const Event* launch_of(const Events& events, const Event& activity) {
  const auto call =
      std::ranges::lower_bound(events.launches, activity.correlation, {}, &Event::correlation);
  const bool is_found = call != events.launches.end() && call->correlation == activity.correlation;
  return is_found && activity.correlation != 0 ? &*call : nullptr;
}

/// Moves the host's moments to where the GPU has done all computing that was launched before them.
/// A CUDA event would be passed there, by which `measure --torch` times its phases.
class GpuClock {
 public:
  GpuClock(const Events& events, const EventList& activities) {
    std::map<Lane, Time> latest_launches;
    for (const Event& kernel : activities) {
      if (kernel.role != Role::computing) continue;
      // A kernel without its launch follows the one before it in its stream.
      const Event* call = launch_of(events, kernel);
      if (call) latest_launches[kernel.lane] = call->begin;
      const auto latest = latest_launches.find(kernel.lane);
      const Time launch = latest != latest_launches.end() ? latest->second : kernel.begin;
      if (call && !has_launches_) begin_at(launch, kernel.begin);
      if (!queue_.empty() && queue_.back().begin == launch)
        queue_.back().end = std::max(queue_.back().end, kernel.end());
      else
        queue_.push_back({launch, kernel.end()});
    }
    if (!std::ranges::is_sorted(queue_, {}, &Span::begin))
      std::ranges::sort(queue_, {}, &Span::begin);
    Time done = 0;
    for (Span& entry : queue_) entry.end = done = std::max(done, entry.end);
  }

  Time passed(Time moment) const {
    const auto later = std::ranges::lower_bound(queue_, moment, {}, &Span::begin);
    return later == queue_.begin() ? moment : std::max(moment, std::prev(later)->end);
  }
  Span passed(Span span) const { return {passed(span.begin), passed(span.end)}; }

 private:
  /// The kernels before the first known launch were launched before the trace began. If that launch
  /// had to wait, the GPU was at such work until then, even if the trace lacks it.
  void begin_at(Time launch, Time begin) {
    has_launches_ = true;
    if (begin - launch > millisecond)
      queue_ = {{0, begin}};
    else if (!queue_.empty())
      queue_ = {{0, std::min(begin, queue_.back().end)}};
  }

  std::deque<Span> queue_;  ///< from each launch to the end of all that was launched until then
  bool has_launches_ = false;
};

/// Finds what a GPU waited for in each gap. Gaps are added in the order of time.
class GapCauses {
 public:
  GapCauses(const Events& events, const GpuClock& clock, const RankTrace& trace)
      : events_(events), clock_(clock), trace_(trace), call_(events.blocking_calls.begin()) {}

  /// `launch` is that of the activity that ends the gap, if it is known.
  void add(Span gap, const Event* launch) {
    const std::vector<NamedSpan>& phases = trace_.steps.phases;
    const Lane lane = launch ? launch->lane : trace_.steps.lane;
    const Event* allocation = take_calls_until(gap, lane);
    // Long after its launch, a kernel no longer waits for the host.
    if (const Time queued = launch ? std::max(gap.begin, launch->end()) : gap.end;
        gap.end - queued > millisecond)
      tallies_[gap_kind::queued].add(events_.name_at(lane, launch->begin),
                                     std::exchange(gap.end, queued) - queued);
    for (; phase_ < phases.size() && gap.length() > 0; ++phase_) {
      const auto& [name, span] = phases[phase_];
      const Span part{gap.begin, std::min(gap.end, span.end)};
      if (part.length() > 0) add_part(part, name, launch, allocation);
      if (gap.end <= span.end) return;
      gap.begin = std::max(gap.begin, span.end);
    }
  }

  std::vector<store::TraceItem> items() const {
    std::vector<store::TraceItem> all;
    for (const auto& [kind, tally] : tallies_)
      std::ranges::move(tally.items(events_, kind), std::back_inserter(all));
    return all;
  }

 private:
  /// Without a synchronisation, the host would be so much further ahead, and would hide later gaps.
  struct LostLead {
    NameId name;
    Time time;
  };

  /// Notes the synchronisations before the gap's end. Returns an allocation that fills most of it.
  const Event* take_calls_until(Span gap, Lane lane) {
    const Event* allocation = nullptr;
    for (; call_ != events_.blocking_calls.end() && call_->begin < gap.end; ++call_) {
      if (call_->lane != lane && call_->lane != trace_.steps.lane) continue;
      const Time overlap = std::min(gap.end, call_->end()) - std::max(gap.begin, call_->begin);
      if (call_->role != Role::allocation)
        note_lost_lead(*call_);
      else if (overlap > gap.length() / 2)
        allocation = &*call_;
    }
    return allocation;
  }

  /// A copy has synchronised only if it lasted until the GPU had nothing left.
  void note_lost_lead(const Event& call) {
    constexpr Time shortest = 20 * microsecond;
    const Time drained = clock_.passed(call.begin);
    Time waited = std::min(drained, call.end()) - call.begin;
    if (call.role == Role::copy_call && drained > call.end()) return;
    if (call.role == Role::synchronisation)
      waited += time_within(trace_.exposed, {drained, call.end()});
    const NameId caller = waited >= shortest ? events_.name_at(call.lane, call.begin) : 0;
    if (waited >= shortest) lost_leads_.push_back({caller != 0 ? caller : call.name, waited});
  }

  /// Spends the lost lead on up to `time`, the latest first, and returns what is left of `time`.
  Time spend_lost_lead(Time time, Tally* tally) {
    while (time > 0 && !lost_leads_.empty()) {
      LostLead& lead = lost_leads_.back();
      const Time spent = std::min(time, lead.time);
      if (tally) tally->add(lead.name, spent);
      time -= spent;
      if ((lead.time -= spent) == 0) lost_leads_.pop_back();
    }
    return time;
  }

  void add_part(Span gap, std::string_view phase, const Event* launch, const Event* allocation) {
    constexpr Time longest_launch = millisecond;
    const Lane lane = launch ? launch->lane : trace_.steps.lane;
    const Time middle = gap.begin + gap.length() / 2;
    const auto launcher = [&] { return launch ? events_.name_at(lane, launch->begin) : 0; };
    if (phase == phase::data_wait || phase == phase::between_steps) {
      spend_lost_lead(gap.length(), nullptr);
      const bool loads = phase == phase::data_wait;
      tallies_[loads ? gap_kind::data_wait : gap_kind::between_steps].add(
          loads ? 0 : events_.name_at(trace_.steps.lane, middle), gap.length());
    } else if (events_.launches.empty() || (launch && launch->end() <= gap.begin)) {
      tallies_[gap_kind::queued].add(launcher(), gap.length());
    } else if (allocation) {
      tallies_[gap_kind::allocation].add(allocation->name, gap.length());
    } else if (const Time left =
                   spend_lost_lead(gap.length(), &tallies_[gap_kind::synchronisation])) {
      if (gap.length() > longest_launch)
        tallies_[gap_kind::host_work].add(events_.name_at(lane, middle), left);
      else
        tallies_[gap_kind::launch].add(launcher(), left);
    }
  }

  const Events& events_;
  const GpuClock& clock_;
  const RankTrace& trace_;
  EventList::const_iterator call_;
  std::size_t phase_ = 0;
  std::vector<LostLead> lost_leads_;
  std::map<std::string_view, Tally> tallies_;
};

int busiest_gpu(const Events& events) {
  const auto work = [](const auto& gpu) {
    double sum = 0;
    for (const Event& activity : gpu.second) sum += activity.length;
    return sum;
  };
  return std::ranges::max_element(events.activities, {}, work)->first;
}

/// Where several kinds run at once, computing counts before communication, and that before copies.
void divide_loop(const EventList& activities, RankTrace& trace) {
  std::map<Role, Spans> spans;
  for (const Event& activity : activities) extend(spans[activity.role], activity.span());
  const Span loop = trace.loop();
  const Spans &computing = spans[Role::computing], &communication = spans[Role::communication];
  trace.exposed = within(without(communication, computing), loop);
  store::TraceFacts& facts = trace.facts;
  facts.computing = seconds_of(time_within(computing, loop));
  facts.communication = seconds_of(time_within(communication, loop));
  facts.copying = seconds_of(
      time_within(without(without(spans[Role::copying], computing), communication), loop));
}

void add_collectives(const Events& events, const EventList& activities, const Steps& on_host,
                     RankTrace& trace) {
  std::map<NameId, std::string_view> names;
  for (const Event& kernel : activities) {
    if (kernel.role != Role::communication) continue;
    const auto found = events.collectives.find(kernel.correlation);
    const CollectiveArguments given =
        found != events.collectives.end() ? found->second : CollectiveArguments{kernel.name};
    std::string_view& name = names[given.name];
    if (name.empty()) name = collective_name(events.names[given.name]);
    // NCCL's kernel for sending also does all-to-all, and several sends may be coalesced.
    const bool sends = name == store::send_and_receive || (name == "other" && trace.first_send);
    const Event* launch = launch_of(events, kernel);
    add_collective(
        {.span = kernel.span(),
         .step = 0,
         .name = !sends ? name : (trace.first_send ? store::send_and_receive : "all-to-all"),
         .group = given.group != 0 ? base::fnv1a(events.names[given.group]) : 0,
         .group_size = given.group_size},
        launch ? launch->begin : kernel.begin, on_host, trace);
  }
}

void tally_activities(const Events& events, const EventList& activities, const GpuClock& clock,
                      RankTrace& trace) {
  const Span loop = trace.loop();
  Tally kernels, operators;
  GapCauses gaps(events, clock, trace);
  Time busy_until = loop.begin;
  for (const Event& activity : activities) {
    if (activity.end() <= loop.begin) continue;
    if (activity.begin >= loop.end) break;
    const Event* launch = launch_of(events, activity);
    if (activity.begin > busy_until) gaps.add({busy_until, activity.begin}, launch);
    busy_until = std::max(busy_until, activity.end());
    if (activity.role == Role::communication) continue;
    const Time time = std::min(activity.end(), loop.end) - std::max(activity.begin, loop.begin);
    kernels.add(activity.name, time);
    if (const NameId caller = launch ? events.name_at(launch->lane, launch->begin) : 0)
      operators.add(caller, time);
  }
  gaps.add({busy_until, loop.end}, nullptr);
  trace.facts.kernels = kernels.items(events);
  trace.facts.operators = operators.items(events);
  trace.facts.gaps = gaps.items();
}

}  // namespace

void reduce_on_gpu(const Events& events, RankTrace& trace) {
  trace.gpu = busiest_gpu(events);
  trace.facts.on_gpus = true;
  // ROCm's kernels may have other numbers than the header's GPUs.
  const auto model = events.gpu_models.find(*trace.gpu);
  if (!events.gpu_models.empty())
    trace.facts.gpu_model =
        stored_name((model != events.gpu_models.end() ? model : events.gpu_models.begin())->second);
  const EventList& activities = events.activities.at(*trace.gpu);
  const GpuClock clock(events, activities);
  const Steps on_host = steps_of(events, horizon_on_gpu(events));
  trace.steps = on_host;
  if (on_host.spans.empty()) return;
  find_first_send(events, trace);
  if (trace.first_send) trace.first_send = clock.passed(*trace.first_send);
  for (Span& step : trace.steps.spans) step = clock.passed(step);
  for (NamedSpan& named : trace.steps.phases) named.span = clock.passed(named.span);
  divide_loop(activities, trace);
  add_collectives(events, activities, on_host, trace);
  tally_activities(events, activities, clock, trace);
}

}  // namespace parajoule::importers::kineto

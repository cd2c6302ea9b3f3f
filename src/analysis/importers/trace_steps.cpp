#include "analysis/importers/trace_steps.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "base/parse.h"

namespace parajoule::importers::kineto {
namespace {

/// A span whose name tells its phase. The stretches between anchors get theirs from their
/// neighbours.
struct Anchor {
  Role role;  ///< `Role::step` at both ends of a step
  Span span;
};

bool is_backward(Role role) { return role == Role::backward || role == Role::end_of_backward; }
bool follows_forward(Role role) { return role == Role::backward || role == Role::graph_launch; }

std::string_view phase_of(Role role) {
  if (role == Role::loader) return phase::data_wait;
  if (role == Role::optimizer) return phase::update;
  if (role == Role::graph_launch) return phase::graph_replay;
  return is_backward(role) ? phase::backward : "";
}

/// The anchors do not overlap. A loader in another thread only loads ahead.
std::vector<Anchor> anchors_of(const Events& events, Lane lane) {
  std::vector<Anchor> anchors;
  for (const Event& scope : events.scopes)
    if (!phase_of(scope.role).empty() && (scope.role != Role::loader || scope.lane == lane))
      anchors.push_back({scope.role, scope.span()});
  std::ranges::stable_sort(anchors, {}, [](const Anchor& anchor) { return anchor.span.begin; });
  // An optimizer with a closure, as in Lightning, encloses the passes. Its update comes after them.
  std::vector<Anchor> apart;
  Time optimizer_end = 0;
  const auto add_rest_of_optimizer = [&](Time until) {
    if (!apart.empty() && apart.back().span.end < optimizer_end && optimizer_end <= until)
      apart.push_back({Role::optimizer, {apart.back().span.end, optimizer_end}});
  };
  for (const Anchor& anchor : anchors) {
    add_rest_of_optimizer(anchor.span.begin);
    if (!apart.empty() && anchor.span.begin < apart.back().span.end) {
      if (apart.back().role != Role::optimizer || !is_backward(anchor.role)) continue;
      optimizer_end = apart.back().span.end;
      apart.pop_back();
    }
    apart.push_back(anchor);
  }
  add_rest_of_optimizer(optimizer_end);
  return apart;
}

/// The thread with the steps, or else with the optimizer, or else with the first operator.
Lane loop_lane(const Events& events) {
  if (!events.steps.empty()) return events.steps.front().lane;
  const auto update = std::ranges::find(events.scopes, Role::optimizer, &Event::role);
  if (update != events.scopes.end()) return update->lane;
  if (events.operations.empty()) return 0;
  return std::ranges::min(events.operations, {}, &Event::begin).lane;
}

/// Returns the span of the host's work, or without any that of the GPUs'.
Span whole_span(const Events& events) {
  Span whole{std::numeric_limits<Time>::max(), 0};
  const auto include = [&](const EventList& list) {
    for (const Event& event : list)
      whole = {std::min(whole.begin, event.begin), std::max(whole.end, event.end())};
  };
  include(events.operations);
  include(events.launches);
  if (whole.end > 0) include(events.scopes);
  if (whole.end > 0) return whole;
  for (const auto& [gpu, activities] : events.activities) include(activities);
  return whole;
}

std::optional<int> number_of(const Event& step, const Events& events) {
  const std::string_view name = events.names[step.name];
  return base::parse_number<int>(name.substr(name.find('#') + 1));
}

/// Stopping the profiler after `step()` leaves a last step with next to nothing in it.
std::vector<Span> profiler_steps(const Events& events, Lane lane) {
  constexpr int least_part = 10;
  std::vector<Span> steps;
  std::int64_t last_number = 0;
  for (const Event& step : events.steps) {
    // A step whose own event was skipped lies between its neighbours.
    const std::int64_t number = number_of(step, events).value_or(0);
    if (number - std::exchange(last_number, number) == 2 && events.damaged_events > 0 &&
        !steps.empty() && steps.back().end < step.begin)
      steps.push_back({steps.back().end, step.begin});
    if (!steps.empty()) steps.back().end = step.begin;
    steps.push_back(step.span());
  }
  const auto work = [&](Span step) {
    return beginning_in(events.operations, lane, step).size() +
           beginning_in(events.scopes, lane, step).size();
  };
  if (steps.size() > 1 && least_part * work(steps.back()) < work(steps[steps.size() - 2]))
    steps.pop_back();
  return steps;
}

/// A step ends with the last update before the next backward pass.
std::vector<Span> optimizer_steps(std::span<const Anchor> anchors, Time begin) {
  std::vector<Span> steps;
  bool has_gradients = false;
  for (const Anchor& anchor : anchors) {
    has_gradients |= follows_forward(anchor.role);
    if (anchor.role != Role::optimizer) continue;
    if (std::exchange(has_gradients, false))
      steps.push_back({steps.empty() ? begin : steps.back().end, anchor.span.end});
    else if (!steps.empty())
      steps.back().end = anchor.span.end;
  }
  return steps;
}

/// Cuts steps into phases.
class PhaseCutter {
 public:
  PhaseCutter(const Events& events, std::span<const Anchor> anchors, Steps& steps)
      : events_(events),
        anchors_(anchors),
        steps_(steps),
        has_optimizer_(std::ranges::contains(anchors, Role::optimizer, &Anchor::role)) {}

  void add(Span step) {
    now_ = step.begin;
    if (events_.operations.empty() && anchors_.empty()) return advance(phase::kernels, step.end);
    std::vector<Anchor> own = {{Role::step, {step.begin, step.begin}}};
    const auto begin_of = [](const Anchor& anchor) { return anchor.span.begin; };
    for (auto anchor = std::ranges::lower_bound(anchors_, step.begin, {}, begin_of);
         anchor != anchors_.end() && anchor->span.begin < step.end; ++anchor)
      own.push_back({anchor->role, {anchor->span.begin, std::min(anchor->span.end, step.end)}});
    own.push_back({Role::step, {step.end, step.end}});
    trains_ = std::ranges::any_of(own, [](const Anchor& anchor) {
      return is_backward(anchor.role) || anchor.role == Role::optimizer;
    });
    for (std::size_t i = 1; i < own.size(); ++i) {
      add_stretch(own[i - 1].role, std::span(own).subspan(i));
      advance(phase_of(own[i].role), own[i].span.end);
    }
  }

 private:
  void advance(std::string_view name, Time until) {
    if (until <= now_) return;
    std::vector<NamedSpan>& phases = steps_.phases;
    if (!phases.empty() && phases.back().phase == name && !is_step_begin(now_))
      phases.back().span.end = until;
    else
      phases.push_back({name, {now_, until}});
    now_ = until;
  }

  bool is_step_begin(Time moment) const {
    return std::ranges::binary_search(steps_.spans, moment, {}, &Span::begin);
  }

  auto operations_in(Span span) const {
    return beginning_in(events_.operations, steps_.lane, span);
  }

  /// Returns the span from the first operator or scope that begins in `stretch` to the last one.
  Span work_in(Span stretch) const {
    Span work{stretch.end, stretch.begin};
    const auto include = [&](const Event& event) {
      work = {std::min(work.begin, event.begin), std::max(work.end, event.end())};
    };
    if (const auto operations = operations_in(stretch); !operations.empty()) {
      include(operations.front());
      include(operations.back());
    }
    for (const Event& scope : beginning_in(events_.scopes, steps_.lane, stretch))
      if (scope.role != Role::zero_grad) include(scope);
    return {work.begin, std::min(work.end, stretch.end)};
  }

  /// A program may load the next batch in the middle of its forward pass.
  bool is_forward_before_loader(Span stretch, std::span<const Anchor> later) const {
    return later.size() > 1 && later[1].role == Role::backward &&
           operations_in(stretch).size() >
               operations_in({later[0].span.end, later[1].span.begin}).size();
  }

  /// Names the time from now until the first of the `later` anchors.
  void add_stretch(Role before, std::span<const Anchor> later) {
    const Role next = later.front().role;
    const Span stretch{now_, later.front().span.begin};
    if (is_backward(before) && is_backward(next) &&
        (next == Role::end_of_backward || operations_in(stretch).empty()))
      return advance(phase::backward, stretch.end);
    if (next == Role::optimizer && before != Role::step && before != Role::loader)
      return advance(phase::update, stretch.end);
    const Span work = work_in(stretch);
    if (follows_forward(next) || next == Role::optimizer ||
        (next == Role::loader && is_forward_before_loader(stretch, later))) {
      advance(is_backward(before) ? phase::backward : phase::between_steps, work.begin);
      advance(trains_ ? phase::forward : phase::inference, stretch.end);
    } else if (!trains_ && work.length() > 0) {
      advance(phase::between_steps, work.begin);
      advance(phase::inference, work.end);
    } else if (is_backward(before) && !has_optimizer_) {
      advance(phase::update, work.end);
    }
    advance(phase::between_steps, stretch.end);
  }

  const Events& events_;
  std::span<const Anchor> anchors_;
  Steps& steps_;
  bool has_optimizer_;
  bool trains_ = false;  ///< in this step
  Time now_ = 0;
};

}  // namespace

Steps steps_of(const Events& events, Time horizon) {
  Steps steps{.source = "profiler", .lane = loop_lane(events)};
  const std::vector<Anchor> anchors = anchors_of(events, steps.lane);
  if (events.steps.empty()) {
    const Span whole = whole_span(events);
    steps.spans = optimizer_steps(anchors, whole.begin);
    steps.source = steps.spans.empty() ? "whole" : "optimizer";
    if (steps.spans.empty()) steps.spans = {whole};
  } else {
    steps.first_number = number_of(events.steps.front(), events);
    steps.spans = profiler_steps(events, steps.lane);
  }
  std::erase_if(steps.spans,
                [&](Span step) { return step.end > horizon || step.end <= step.begin; });
  PhaseCutter cutter(events, anchors, steps);
  for (const Span step : steps.spans) cutter.add(step);
  return steps;
}

}  // namespace parajoule::importers::kineto

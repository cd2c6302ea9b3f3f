#include "analysis/importers/trace_events.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <tuple>
#include <unordered_map>

#include <fmt/format.h>

#include "analysis/importers/trace_text.h"
#include "base/error.h"
#include "base/json.h"
#include "base/parse.h"

namespace parajoule::importers::kineto {
namespace {

constexpr std::int64_t most_events = 100'000'000;  // that are kept
constexpr std::size_t most_name_bytes = std::size_t(256) << 20;
/// These bounds keep sums of times within 64 bits. They are the year 2096, and about a day.
constexpr Time latest_moment = 4'000'000'000'000'000'000, longest_event = 100'000'000'000'000;

/// Reads microseconds. A double could not hold the nanoseconds of a moment.
std::optional<Time> time_in(std::string_view text, Time most) {
  std::string_view rest = text;
  const auto whole = base::take_number<std::uint64_t>(rest);
  if (!whole || *whole > std::uint64_t(most / microsecond)) return {};
  Time time = Time(*whole) * microsecond;
  if (rest.starts_with('.')) rest.remove_prefix(1);
  for (Time unit = microsecond; !rest.empty() && rest[0] >= '0' && rest[0] <= '9';
       rest.remove_prefix(1))
    time += (unit /= 10) * (rest[0] - '0');
  if (rest.empty()) return time;
  const double with_exponent = base::parse_number<double>(text).value_or(-1) * microsecond;
  if (with_exponent >= 0 && with_exponent <= double(most)) return Time(with_exponent);
  return {};
}

/// A program that rewrites a trace may turn 12 into 12.0.
std::string_view without_zero_fraction(std::string_view number) {
  const std::size_t last = number.find_last_not_of('0');
  return last != std::string_view::npos && number[last] == '.' ? number.substr(0, last) : number;
}

template <class Integer>
Integer integer_in(std::string_view text) {
  return base::parse_number<Integer>(without_zero_fraction(text)).value_or(0);
}

bool is_within(const Event& inner, const Event& outer) {
  return inner.lane == outer.lane && outer.span().contains(inner.begin) &&
         inner.length <= outer.length;
}

/// Sorts the events of the parser into `Events`.
class EventCollector {
 public:
  EventCollector(Events& events, const std::string& path) : events_(events), path_(path) {}

  void add(const EventFields& fields) {
    if (fields.ph != "X") return;
    has_closing_span_ |= fields.cat == "Trace";
    const Category category =
        fields.pid == process_without_kineto ? Category::operation : category_of(fields.cat);
    events_.has_python_stacks |= category == Category::python;
    events_.has_foreign_accelerator |= category == Category::foreign;
    if (category == Category::other || category == Category::foreign ||
        category == Category::python)
      return;
    Name& name = name_of(fields.name);
    std::optional<Role>& role = name.roles.at(std::size_t(category));
    if (!role) role = role_of(category, fields.name);
    if (role == Role::unused) return;
    const auto begin = time_in(fields.ts, latest_moment);
    const auto length = time_in(fields.dur, longest_event);
    if (!begin || !length) {
      ++events_.damaged_events;
      return;
    }
    const Event event{.begin = *begin,
                      .length = float(*length),
                      .name = name.id,
                      .correlation = std::uint32_t(integer_in<Time>(fields.correlation)),
                      .lane = lane_of(without_zero_fraction(fields.tid)),
                      .role = *role};
    if (category == Category::kernel || category == Category::copy)
      add_activity(event, fields);
    else
      add_to_host(event);
  }

  /// Whether the profiler's own span has followed the last event that was kept.
  bool has_closing_span() const { return has_closing_span_; }

 private:
  struct Name {
    NameId id;
    std::array<std::optional<Role>, std::size_t(Category::copy) + 1> roles = {};
  };

  base::Error refusal(const std::string& what) const {
    return {base::Fault::input,
            fmt::format("'{}' has over {}, which is the limit; record fewer steps", path_, what)};
  }

  Name& name_of(std::string_view text) {
    constexpr std::size_t bytes_of_entry = 100;
    if (const auto found = names_.find(text); found != names_.end()) return found->second;
    name_bytes_ += text.size() + bytes_of_entry;
    if (name_bytes_ > most_name_bytes)
      throw refusal(fmt::format("{} MiB of different names", most_name_bytes >> 20));
    const Name name{NameId(events_.names.size())};
    return names_.emplace(events_.names.emplace_back(text), name).first->second;
  }

  Lane lane_of(std::string_view thread) {
    if (thread == last_thread_) return last_lane_;
    if (lanes_.size() > std::numeric_limits<Lane>::max())
      throw refusal(fmt::format("{} threads and streams", std::numeric_limits<Lane>::max()));
    last_thread_ = thread;
    last_lane_ = lanes_.try_emplace(last_thread_, Lane(lanes_.size())).first->second;
    return last_lane_;
  }

  void keep(const Event& event, EventList& list) {
    if (++kept_ > most_events) throw refusal(fmt::format("{} operators and kernels", most_events));
    list.push_back(event);
    has_closing_span_ = false;
  }

  /// An activity's `pid` is its GPU. CUPTI gives the time 0 to one that it could not time.
  void add_activity(const Event& event, const EventFields& fields) {
    if (event.begin == 0) return;
    keep(event, events_.activities[integer_in<int>(fields.pid)]);
    if (event.role != Role::communication || fields.collective.empty()) return;
    events_.collectives[event.correlation] = {
        .name = name_of(fields.collective).id,
        .group = name_of(fmt::format("{} {}", fields.group_name, fields.group_ranks)).id,
        .group_size = integer_in<int>(fields.group_size)};
  }

  /// Most operators are called by others. Dropping them at once halves the memory.
  void keep_if_outermost(const Event& event, Event& last, EventList& list) {
    if (!is_within(event, last)) keep(last = event, list);
  }

  void add_to_host(const Event& event) {
    using enum Role;
    const Role role = event.role;
    if (role == operation) return keep_if_outermost(event, last_operation_, events_.operations);
    if (role == backward) return keep_if_outermost(event, last_node_, events_.scopes);
    if (role == step) return keep(event, events_.steps);
    if (role == communication) return keep(event, events_.transfers);
    const bool launches = role == launch || role == graph_launch || role == copy_call;
    const bool blocks = role == copy_call || role == synchronisation || role == allocation;
    if (launches) keep(event, events_.launches);
    if (blocks) keep(event, events_.blocking_calls);
    if (role == graph_launch || (!launches && !blocks)) keep(event, events_.scopes);
  }

  Events& events_;
  const std::string& path_;
  std::unordered_map<std::string_view, Name> names_ = {{"", Name{0}}};
  std::size_t name_bytes_ = 0;
  std::unordered_map<std::string, Lane> lanes_ = {{"", 0}};
  std::string last_thread_;
  Lane last_lane_ = 0;
  Event last_operation_, last_node_;
  std::int64_t kept_ = 0;
  bool has_closing_span_ = false;
};

/// Returns -1 unless the member is a whole number from 0 to `most`.
std::int64_t count_in(const nlohmann::json& object, const char* key, std::int64_t most) {
  const auto found = object.find(key);
  if (found != object.end() && found->is_number_float()) {
    const auto number = found->get<double>();
    const bool is_count = number >= 0 && number <= double(most) && number == std::floor(number);
    return is_count ? std::int64_t(number) : -1;
  }
  const bool fits = found != object.end() && found->is_number_unsigned() &&
                    found->get<std::uint64_t>() <= std::uint64_t(most);
  return fits ? found->get<std::int64_t>() : -1;
}

void read_header(const std::string& text, Events& events) {
  constexpr std::int64_t most_ranks = 10'000'000;
  const nlohmann::json header = base::parse_json(text);
  events.has_damaged_header = !header.is_object();
  events.base_time = std::max<Time>(0, count_in(header, "baseTimeNanoseconds", latest_moment));
  if (const auto info = header.find("distributedInfo"); info != header.end()) {
    if (const auto rank = count_in(*info, "rank", most_ranks); rank >= 0) events.rank = int(rank);
    events.world_size = int(std::max<std::int64_t>(0, count_in(*info, "world_size", most_ranks)));
  }
  if (const auto devices = header.find("deviceProperties"); devices != header.end())
    for (const nlohmann::json& device : *devices)
      if (const auto name = device.find("name"); name != device.end() && name->is_string())
        events.gpu_models[int(count_in(device, "id", most_ranks))] = name->get<std::string>();
}

/// Skips the host's events that begin over a day away from the middle half of them. The time 0
/// stands for a missing one, unless the trace begins about then.
void skip_stray_events(Events& events) {
  constexpr Time hour = Time(3600) * 1000 * millisecond, day = 24 * hour;
  constexpr std::size_t most_samples = 1000;
  const std::array lists = {&events.operations, &events.scopes, &events.steps, &events.transfers};
  std::vector<Time> begins;
  for (const EventList* list : lists)
    for (std::size_t i = 0; i < list->size(); i += 1 + list->size() / most_samples)
      begins.push_back((*list)[i].begin);
  if (begins.empty()) return;
  std::ranges::sort(begins);
  const std::size_t quarter = begins.size() / 4;
  const Span middle{begins[quarter], begins[begins.size() - 1 - quarter]};
  const auto is_stray = [&](const Event& event) {
    return event.begin < middle.begin - (event.begin == 0 ? hour : day) ||
           event.begin > middle.end + day;
  };
  for (EventList* list : lists)
    events.damaged_events += std::int64_t(std::erase_if(*list, is_stray));
}

void sort_by(EventList& events, const auto& key) {
  if (!std::ranges::is_sorted(events, {}, key)) std::ranges::sort(events, {}, key);
}

void sort_events(Events& events) {
  const auto lane_and_time = [](const Event& event) {
    return std::tuple(event.lane, event.begin, -event.length);
  };
  sort_by(events.operations, lane_and_time);
  sort_by(events.scopes, lane_and_time);
  for (EventList* list : {&events.steps, &events.transfers, &events.blocking_calls})
    sort_by(*list, &Event::begin);
  for (auto& [gpu, activities] : events.activities) sort_by(activities, &Event::begin);
  sort_by(events.launches, &Event::correlation);
  Event outer;
  std::erase_if(events.operations, [&](const Event& event) {
    if (is_within(event, outer)) return true;
    outer = event;
    return false;
  });
}

EventList::const_iterator first_from(const EventList& events, Lane lane, Time moment) {
  return std::ranges::lower_bound(events, std::pair(lane, moment), {}, [](const Event& event) {
    return std::pair(event.lane, event.begin);
  });
}

}  // namespace

std::ranges::subrange<EventList::const_iterator> beginning_in(const EventList& events, Lane lane,
                                                              Span span) {
  return {first_from(events, lane, span.begin),
          first_from(events, lane, std::max(span.begin, span.end))};
}

NameId Events::name_at(Lane lane, Time moment) const {
  constexpr int most_finished_scopes = 64;
  for (const auto& [list, most] : {std::pair(&operations, 1), {&scopes, most_finished_scopes}}) {
    auto event = first_from(*list, lane, moment + 1);
    for (int i = 0; i < most && event != list->begin() && (--event)->lane == lane; ++i)
      if (moment <= event->end()) return event->name;
  }
  return 0;
}

Events parse_events(const std::function<std::string_view()>& next_block, const std::string& path) {
  Events events;
  EventCollector collector(events, path);
  const TraceOutline outline =
      each_event(next_block, [&](const EventFields& fields) { collector.add(fields); }, path);
  events.is_cut_off = outline.is_cut_off;
  events.lacks_events = outline.is_cut_off && !collector.has_closing_span();
  events.damaged_events += outline.damaged_events;
  read_header(outline.json, events);
  skip_stray_events(events);
  sort_events(events);
  return events;
}

}  // namespace parajoule::importers::kineto

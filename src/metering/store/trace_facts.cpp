#include "metering/store/trace_facts.h"

#include <cmath>
#include <map>
#include <type_traits>

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::store {
namespace {

constexpr std::string_view trace_prefix = "trace.";

/// Calls `field(name, member)` for each member, so that writing and reading share the names.
void each_trace_field(TraceItem& item, const auto& field) {
  field("name", item.name);
  field("kind", item.kind);
  field("seconds", item.time);
  field("count", item.count);
}

void each_trace_field(TraceRank& rank, const auto& field) {
  field("rank", rank.rank);
  field("clock_offset_seconds", rank.clock_offset);
  field("late_wait_seconds", rank.late_wait);
  field("transfer_seconds", rank.transfer);
  field("caused_wait_seconds", rank.caused_wait);
  field("times_last", rank.times_last);
}

void each_trace_field(TraceFacts& facts, const auto& field) {
  field("on_gpus", facts.on_gpus);
  field("gpu_model", facts.gpu_model);
  field("steps_from", facts.steps_from);
  field("begins_with_first_step", facts.begins_with_first_step);
  field("has_python_stacks", facts.has_python_stacks);
  field("loads_without_workers", facts.loads_without_workers);
  field("loop_seconds", facts.loop);
  field("computing_seconds", facts.computing);
  field("exposed_communication_seconds", facts.exposed_communication);
  field("copying_seconds", facts.copying);
  field("idle_seconds", facts.idle);
  field("communication_seconds", facts.communication);
  field("matched_collectives", facts.matched_collectives);
}

void each_trace_list(TraceFacts& facts, const auto& list) {
  list("kind", facts.kinds);
  list("kernel", facts.kernels);
  list("operator", facts.operators);
  list("gap_kind", facts.gap_kinds);
  list("gap", facts.gaps);
  list("collective", facts.collectives);
  list("rank", facts.ranks);
}

std::string trace_value_text(base::Seconds time) { return fmt::to_string(time.count()); }
std::string trace_value_text(const auto& value) { return fmt::to_string(value); }

/// A damaged record may hold any number, which then counts as 0.
template <class Value>
void read_trace_value(std::string_view text, Value& value) {
  constexpr double most_seconds = 1e12;
  if constexpr (std::is_same_v<Value, std::string>) {
    value = text;
  } else if constexpr (std::is_same_v<Value, bool>) {
    value = text == "true";
  } else if constexpr (std::is_same_v<Value, base::Seconds>) {
    const double seconds = base::parse_number<double>(text).value_or(0);
    value = base::Seconds(std::abs(seconds) <= most_seconds ? seconds : 0);
  } else {
    value = base::parse_number<Value>(text).value_or(0);
  }
}

}  // namespace

bool TraceFacts::explains_waits() const {
  constexpr double most = 0.75;
  base::Seconds matched{0};
  for (const TraceRank& rank : ranks) matched += rank.late_wait + rank.transfer;
  return matched > most * exposed_communication;
}

std::vector<Setting> settings_of(const TraceFacts& facts) {
  std::vector<Setting> settings;
  const auto write = [&](const std::string& prefix, auto whole) {
    each_trace_field(whole, [&](std::string_view name, const auto& value) {
      settings.push_back(
          {fmt::format("{}{}{}", trace_prefix, prefix, name), trace_value_text(value), "import"});
    });
  };
  TraceFacts visited = facts;
  write("", visited);
  each_trace_list(visited, [&](std::string_view name, const auto& rows) {
    for (std::size_t i = 0; i < rows.size(); ++i) write(fmt::format("{}.{}.", name, i), rows[i]);
  });
  return settings;
}

std::optional<TraceFacts> trace_facts_in(const std::vector<Setting>& settings) {
  std::map<std::string, std::string_view> values;
  for (const Setting& setting : settings)
    if (setting.key.starts_with(trace_prefix))
      values[setting.key.substr(trace_prefix.size())] = setting.value;
  if (!values.contains("loop_seconds")) return {};
  const auto read = [&](const std::string& prefix, auto& whole) {
    each_trace_field(whole, [&](const char* name, auto& value) {
      read_trace_value(values[prefix + name], value);
    });
  };
  TraceFacts facts;
  read("", facts);
  each_trace_list(facts, [&](std::string_view name, auto& rows) {
    const auto next = [&] { return fmt::format("{}.{}.", name, rows.size()); };
    for (std::string row = next(); values.contains(row + "count") || values.contains(row + "rank");
         row = next())
      read(row, rows.emplace_back());
  });
  return facts;
}

}  // namespace parajoule::store

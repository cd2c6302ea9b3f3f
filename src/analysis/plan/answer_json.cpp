#include <algorithm>

#include "analysis/plan/answer.h"
#include "runs/terminal/json_output.h"

namespace parajoule::plan {
namespace {

using nlohmann::json;

json json_of(const Value& value) {
  return {{"value", value.value}, {"low", value.low}, {"high", value.high}};
}

json json_of(const Limits& limits) {
  const bool any_batch = limits.global_batch == Limits().global_batch;
  return {{"deadline_seconds", limits.deadline},
          {"energy_joules", limits.energy},
          {"node_hours", limits.node_hours},
          {"global_batch_size", any_batch ? json(nullptr) : json(limits.global_batch)}};
}

json json_of(const Choice& choice, const Answer& answer) {
  const auto row = std::ranges::find_if(answer.table, [&](const Choice& each) {
    return each.method == choice.method && each.setup.nodes == choice.setup.nodes &&
           each.setup.batch == choice.setup.batch && each.setup.cap == choice.setup.cap;
  });
  const bool shown = row != answer.table.end();
  return {{"run", shown ? json(row - answer.table.begin() + 1) : json(nullptr)},
          {"method", answer.known.methods[choice.method].name},
          {"nodes", choice.setup.nodes},
          {"ranks", choice.devices},
          {"local_batch_size", answer.known.counted ? choice.setup.batch : 0},
          {"global_batch_size", answer.known.counted ? choice.global_batch() : 0},
          {"power_cap_watts", choice.setup.cap},
          {"steps", choice.steps},
          {"seconds", json_of(choice.seconds)},
          {"joules", json_of(choice.joules)},
          {"sure", choice.sure}};
}

}  // namespace

std::string answer_json(const Answer& answer, const Starts& starts) {
  json all = {{"format", "parajoule plan"},
              {"version", 1},
              {"label", "simulated"},
              {"rests_on", energy::name_of(answer.known.label)},
              {"name", answer.name},
              {"samples", answer.known.counted ? answer.question.samples : 0},
              {"limits", json_of(answer.question.limits)},
              {"machine", answer.known.machine},
              {"pilots", answer.known.sources},
              {"left_out", answer.known.left_out},
              {"best", answer.best ? json(*answer.best + 1) : json(nullptr)},
              {"assumed", assumptions(answer)},
              {"choices", json::array()},
              {"beyond_limits", answer.explored.too_much},
              {"not_predicted", json::array()}};
  for (const Choice& choice : answer.explored.choices)
    all["choices"].push_back(json_of(choice, answer));
  for (const Unpredicted& each : answer.explored.unpredicted)
    all["not_predicted"].push_back({{"method", each.method},
                                    {"runs", each.runs},
                                    {"why", each.unknown.why},
                                    {"pilot", each.unknown.pilot}});
  for (const auto& [name, start] : starts) {
    all[name] = nullptr;
    if (start)
      all[name] = {{"start_unix_seconds", start->at},
                   {"per_kwh", start->mean},
                   {"per_kwh_at_once", start->at_once}};
  }
  return terminal::json_text(all, 2);
}

}  // namespace parajoule::plan

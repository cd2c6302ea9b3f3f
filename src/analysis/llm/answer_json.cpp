#include <variant>

#include "analysis/llm/answer.h"
#include "analysis/llm/program.h"
#include "runs/terminal/json_output.h"

namespace parajoule::llm {
namespace {

using Json = nlohmann::ordered_json;

Json json_of(const Estimate& estimate) { return {estimate.low(), estimate.high()}; }

Json json_of(const Question& question, const Prediction& row, int number) {
  Json json{
      {"row", number}, {"description", description(row.layout)}, {"settings", Json::object()}};
  for (const auto& setting : settings_of(row.layout))
    std::visit([&](const auto& value) { json["settings"][setting.first] = value; }, setting.second);
  const auto put = [](Json& into, const std::string& key, const Estimate& estimate) {
    into[key] = estimate.value;
    into["intervals"][key] = json_of(estimate);
  };
  put(json, "seconds_per_step", row.seconds);
  put(json, "joules_per_step", row.joules);
  put(json, "tokens_per_gpu_second", tokens_per_gpu_second(question, row));
  put(json, "watts_per_node", row.node_watts);
  if (row.utilisation) put(json, "utilisation", *row.utilisation);
  json["memory_bytes"] = row.memory.total();
  json["allocated_bytes"] = row.memory.allocated();
  json["fit"] = word_for(row.fit);
  json["sent_bytes_per_step"] = row.step.sent_bytes;
  if (const auto steps = question.steps()) {
    Json& run = json["run"] = {{"steps", std::int64_t(*steps)}};
    put(run, "seconds", *steps * row.seconds);
    put(run, "gpu_hours", *steps * double(question.training.ranks) / 3600 * row.seconds);
    put(run, "joules", *steps * row.joules);
  }
  for (const Named& part : parts_of(row.step))
    json["time_parts"][std::string(part.key)] = part.value;
  for (const Named& part : parts_of(row.memory))
    json["memory_parts"][std::string(part.key)] = part.value;
  json["writable"] = why_no_program({question.model, question.training, row.layout}).empty();
  return json;
}

}  // namespace

std::string Answer::json() const {
  Json json{{"version", 1},
            {"answer", sentence()},
            {"label", "simulated"},
            {"basis", basis(question)},
            {"remarks", remarks(question)},
            {"model",
             {{"name", question.model.name},
              {"type", question.model.family},
              {"parameters", question.model.parameters()}}},
            {"capacity_bytes", question.cluster.machine().memory_bytes},
            {"simulations", ranking.layouts},
            {"ranked", Json::array()}};
  for (int number = 0; const Prediction& row : ranking.rows)
    json["ranked"].push_back(json_of(question, row, ++number));
  return terminal::json_text(json, 2);
}

}  // namespace parajoule::llm

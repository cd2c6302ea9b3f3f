
#include "apps/cli/sensors_text.h"
#include "runs/terminal/json_output.h"

namespace parajoule::cli {
namespace {

using nlohmann::ordered_json;

ordered_json json_of(const SensedSource& source) {
  const energy::Description& description = source.description;
  const meter::Observed& observed = source.observed;
  return {{"state", name_of(source.state)},
          {"reason", source.reason},
          {"device", description.device},
          {"device_kind", description.device_kind},
          {"quantity", name_of(description.quantity)},
          {"unit", description.unit},
          {"label", name_of(description.label)},
          {"covers", description.covers},
          {"part_of", description.part_of},
          {"resolution", description.resolution},
          {"update_period_seconds", description.update_period},
          {"window_seconds", description.window},
          {"bias_relative", description.bias_relative},
          {"formula", description.formula},
          {"seen_update_seconds", observed.update},
          {"seen_update_is_upper_bound", observed.quicker},
          {"read_seconds", observed.cost},
          {"reads", observed.reads},
          {"failed_reads", observed.failed}};
}

ordered_json json_of(const meter::Unavailable& unavailable) {
  return {{"state", state_of(unavailable)},
          {"what", unavailable.what},
          {"reason", unavailable.reason},
          {"remedy", unavailable.remedy}};
}

ordered_json json_of(const SensedFamily& family) {
  ordered_json sources = ordered_json::array();
  for (const SensedSource& source : family.sources) sources.push_back(json_of(source));
  ordered_json unavailable = ordered_json::array();
  for (const meter::Unavailable& each : family.unavailable) unavailable.push_back(json_of(each));
  return {{"name", family.name},
          {"reads", family.reads},
          {"seen_on_real_hardware", family.met_devices},
          {"sources", std::move(sources)},
          {"unavailable", std::move(unavailable)}};
}

}  // namespace

std::string sensors_json(const Sensed& sensed) {
  ordered_json families = ordered_json::array();
  for (const SensedFamily& family : sensed.families) families.push_back(json_of(family));
  const ordered_json all = {{"format", "parajoule sensors"},
                            {"version", 1},
                            {"watched_seconds", sensed.watched},
                            {"families", std::move(families)},
                            {"unmetered", sensed.unmetered}};
  return terminal::json_text(all, 1);
}

}  // namespace parajoule::cli

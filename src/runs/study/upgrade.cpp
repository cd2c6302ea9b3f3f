#include "runs/study/upgrade.h"

#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"
#include "base/plain_file.h"
#include "base/upgrade_settings.h"

namespace parajoule::study {
namespace {

using nlohmann::json;

void respell_assignments(json& assignments, std::string (*spelling)(std::string_view)) {
  for (json& said : assignments) said.at(0) = spelling(said.at(0).get<std::string>());
}

base::SettingTexts with_todays_keys(const json& settings) {
  base::SettingTexts renamed;
  for (const auto& [key, value] : settings.items())
    renamed[base::todays_key(key)] = value.get<std::string>();
  return renamed;
}

}  // namespace

json upgraded_run(json run, const std::filesystem::path& file) {
  const int version = run.at("version");
  if (version > study_version)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has version {}, and this program reads versions up to {}; "
                                  "use the parajoule that wrote it, or a later one",
                                  file.string(), version, study_version));
  if (version == study_version) return run;
  respell_assignments(run.at("point"), base::todays_key);
  respell_assignments(run.at("set"), base::todays_key);
  json& settings = run.at("settings");
  const base::SettingTexts said = with_todays_keys(settings.at("said"));
  base::SettingTexts usual = with_todays_keys(settings.at("usual")), all = usual;
  all.insert(said.begin(), said.end());
  if (!all.contains("train")) usual.merge(base::implied_settings(all, base::WantedKeys::all));
  settings["said"] = said;
  settings["usual"] = usual;
  return run;
}

base::SettingTexts defaults_without_file(const std::filesystem::path& first_run) try {
  const json run = base::parse_json_or_throw(base::text_if_any(first_run));
  if (run.at("version") != 1) return {};
  base::SettingTexts defaults = base::defaults_of_version_1();
  // A study that began before this key keeps libtorch's convolutions, and with them its rounding.
  const json upgraded = upgraded_run(run, first_run);
  std::string& convolutions = defaults.at("convolutions");
  convolutions = upgraded.at("settings").at("usual").value("convolutions", convolutions);
  return defaults;
} catch (const json::exception&) {
  return {};  // `runs_in` refuses that file.
}

std::vector<json> spellings_of_plan(const json& plan) {
  json of_version_1 = plan;
  respell_assignments(of_version_1.front(), base::key_of_version_1);
  for (std::size_t point = 1; point < plan.size(); ++point)
    respell_assignments(of_version_1.at(point).at(1), base::key_of_version_1);
  return {plan, of_version_1};
}

}  // namespace parajoule::study

#include "runs/study/runs.h"

#include <algorithm>
#include <cstring>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/error.h"
#include "base/fnv.h"
#include "base/json.h"
#include "base/plain_file.h"
#include "metering/store/folder.h"
#include "metering/store/reader.h"
#include "runs/study/settings.h"
#include "runs/study/upgrade.h"

namespace parajoule::study {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t most_of_file = 1 << 24;

json json_of(const std::vector<Assignment>& set) {
  json list = json::array();
  for (const Assignment& said : set) list.push_back({said.key, said.value});
  return list;
}

std::vector<Assignment> assignments_in(const json& list) {
  std::vector<Assignment> set;
  for (const json& said : list) set.push_back({said.at(0), said.at(1)});
  return set;
}

std::string text_of(const Run& run) {
  json all = {
      {"version", study_version},         {"study", run.study},   {"series", run.point.series},
      {"point", json_of(run.point.set)},  {"repeat", run.repeat}, {"set", json_of(run.set)},
      {"settings", json_of(run.settings)}};
  if (!run.point.roles.empty()) all["roles"] = run.point.roles;
  return base::json_text(all, 2) + "\n";
}

Run run_in(const fs::path& folder) {
  const fs::path file = folder / "run.json";
  std::error_code none;
  const bool gone = fs::status(file, none).type() == fs::file_type::not_found;
  const std::string text = gone ? "" : base::plain_text(file, most_of_file);
  try {
    const json all = upgraded_run(base::parse_json_or_throw(text), file);
    return {.study = all.at("study"),
            .point = {.set = assignments_in(all.at("point")),
                      .series = all.at("series"),
                      .roles = all.value("roles", std::vector<std::string>())},
            .set = assignments_in(all.at("set")),
            .settings = settings_in(all.at("settings")),
            .repeat = all.at("repeat"),
            .folder = folder};
  } catch (const json::exception&) {
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: was not written by a sweep; move its folder away, and the run is repeated",
                    file.string()));
  }
}

/// Numbered folders; others are not ours.
std::vector<fs::path> folders_in(const fs::path& runs) {
  std::vector<fs::path> folders;
  std::error_code none;
  for (const auto& entry : fs::directory_iterator(runs, none)) {
    const std::string name = entry.path().filename();
    constexpr std::size_t most_digits = 7;  // Longer numbers are dates.
    if (name.size() <= most_digits &&
        std::ranges::all_of(name, [](char c) { return c >= '0' && c <= '9'; }))
      folders.push_back(entry.path());
  }
  std::ranges::sort(folders, {}, [](const fs::path& path) {
    const std::string name = path.filename();
    return std::pair(name.size(), name);
  });
  return folders;
}

/// The runs that the study asks for.
json plan_of(const Study& study) {
  json plan = json::array({json_of(study.set)});
  for (const Point& point : points_of(study))
    plan.push_back(json::array({point.roles, json_of(point.set), point.trains}));
  return plan;
}

std::string checksum_of_plan(const json& plan, const Study& study) {
  const std::string experiment = study.experiment_text.empty()
                                     ? base::plain_text(study.experiment, most_of_file)
                                     : study.experiment_text;
  return fmt::format("{:016x}\n", base::fnv1a(base::json_text(plan) + experiment));
}

/// A reader finds the former text or the new one, even if we die meanwhile.
void replace_text(const fs::path& file, const std::string& text) {
  if (base::text_if_any(file) == text) return;
  const fs::path begun = file.string() + ".begun";
  base::write_text(begun, text);
  std::error_code error;
  fs::rename(begun, file, error);
  if (error)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot write {}: {}", file.string(), error.message()));
}

}  // namespace

void mark_swept(const Study& study) {
  base::write_text(study.folder / "swept", checksum_of_plan(plan_of(study), study));
}

bool has_changed_since_sweep(const Study& study) {
  const fs::path mark = study.folder / "swept";
  std::error_code none;
  if (!fs::exists(mark, none)) return false;
  const std::string checksum = base::plain_text(mark, most_of_file);
  return std::ranges::none_of(spellings_of_plan(plan_of(study)), [&](const json& plan) {
    return checksum_of_plan(plan, study) == checksum;
  });
}

base::SettingTexts defaults_of(const fs::path& folder) {
  const fs::path file = folder / "defaults";
  if (std::error_code none; fs::exists(file, none)) {
    const std::string lines = base::plain_text(file, most_of_file);
    if (!base::are_lines_damaged(lines)) return base::settings_in_lines(lines);
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: is damaged; delete it to go on with today's defaults", file.string()));
  }
  const std::vector<fs::path> runs = folders_in(folder / "runs");
  return runs.empty() ? base::SettingTexts() : defaults_without_file(runs.front() / "run.json");
}

void keep_defaults(const fs::path& folder, const std::vector<Examined>& examined) {
  base::SettingTexts defaults = defaults_of(folder);
  for (const Examined& one : examined) defaults.insert(one.defaults.begin(), one.defaults.end());
  if (!defaults.empty()) replace_text(folder / "defaults", base::lines_of(defaults));
}

std::optional<fs::path> done_record(const fs::path& run_folder) {
  std::vector<fs::path> records = store::records_in(run_folder);
  std::ranges::reverse(records);
  for (const fs::path& file : records) {
    try {
      if (store::Reader(file).standing() == store::Standing::done) return file;
    } catch (const base::Error& error) {
      // A damaged one is not that of a run that came to its end.
      if (error.fault != base::Fault::input) throw;
    }
  }
  return {};
}

void mark_diverged(Run& run) {
  base::write_text(run.folder / "diverged", "");
  run.diverged = true;
}

std::vector<Run> runs_in(const fs::path& folder) {
  std::vector<Run> runs;
  for (const fs::path& each : folders_in(folder / "runs")) {
    runs.push_back(run_in(each));
    runs.back().record = done_record(each);
    std::error_code none;
    runs.back().diverged = fs::exists(each / "diverged", none);
  }
  return runs;
}

std::vector<fs::path> records_of(const fs::path& folder) {
  std::vector<fs::path> records;
  for (const Run& run : runs_in(folder)) {
    if (run.point.series.empty()) continue;
    const auto begun = run.record ? std::vector{*run.record} : store::records_in(run.folder);
    if (!begun.empty()) records.push_back(begun.front());
  }
  return records;
}

fs::path next_folder(const fs::path& folder) {
  const std::vector<fs::path> others = folders_in(folder / "runs");
  const int last = others.empty() ? 0 : std::stoi(others.back().filename());
  return folder / "runs" / fmt::format("{:04}", last + 1);
}

void keep(Run& run, const fs::path& folder, const std::string& experiment) {
  if (!run.folder.empty()) return replace_text(run.folder / "experiment.toml", experiment);
  const fs::path runs = folder / "runs";
  const fs::path begun = runs / "begun";
  std::error_code error;
  fs::remove_all(begun, error);
  fs::create_directories(begun, error);
  base::write_text(begun / "run.json", text_of(run));
  base::write_text(begun / "experiment.toml", experiment);
  run.folder = next_folder(folder);
  fs::rename(begun, run.folder, error);
  if (error)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot make {}: {}", run.folder.string(), error.message()));
}

void keep_again(const Run& run) { replace_text(run.folder / "run.json", text_of(run)); }

}  // namespace parajoule::study

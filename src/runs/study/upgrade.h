#pragma once

// The one place that knows the studies of earlier releases. Version 1 is that of the releases up to
// 0.5.0: it has the keys of that time, and no file `defaults`.

#include <filesystem>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/setting_texts.h"

namespace parajoule::study {

inline constexpr int study_version = 2;

/// Returns the content of a run.json in today's version. Throws Error{input} for a later one, and
/// json::exception for anything else.
nlohmann::json upgraded_run(nlohmann::json run, const std::filesystem::path& file);

/// The defaults of a study without their file, by the run.json of its first run.
base::SettingTexts defaults_without_file(const std::filesystem::path& first_run);

/// Returns a study's plan as each version spelled it for the checksum in the file `swept`.
std::vector<nlohmann::json> spellings_of_plan(const nlohmann::json& plan);

}  // namespace parajoule::study

#pragma once

// An experiment's settings in version 1 of records, runs' folders, checkpoints and studies: the
// names and the defaults of that time. Only the upgrades of these formats use it.

#include <string>
#include <string_view>

#include "base/setting_texts.h"

namespace parajoule::base {

/// `merged.merge_bytes` becomes `merged.bucket_bytes`. A key that was never renamed stays.
std::string todays_key(std::string_view key);
std::string key_of_version_1(std::string_view key);

/// The defaults of the releases up to 0.5.0, under today's keys. Names and folders are not listed.
const SettingTexts& defaults_of_version_1();

enum class WantedKeys : bool { all, of_result };

/// Returns the keys that a training's `settings` lack because they did not exist yet, each with the
/// value that does what was done then.
SettingTexts implied_settings(const SettingTexts& settings, WantedKeys wanted);

}  // namespace parajoule::base

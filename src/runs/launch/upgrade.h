#pragma once

// The one place that knows the run folders of earlier releases.

#include "base/setting_texts.h"
#include "runs/launch/run_folder.h"

namespace parajoule::launch {

inline constexpr int run_folder_version = 2;

/// Version 1, up to release 0.5.0, listed only the settings: no version, and no defaults.
RunIdentity upgraded_identity(const base::SettingTexts& of_version_1);

}  // namespace parajoule::launch

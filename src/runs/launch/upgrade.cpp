#include "runs/launch/upgrade.h"

#include "base/upgrade_settings.h"

namespace parajoule::launch {

RunIdentity upgraded_identity(const base::SettingTexts& of_version_1) {
  base::SettingTexts settings;
  for (const auto& [key, value] : of_version_1) settings[base::todays_key(key)] = value;
  settings.merge(base::implied_settings(settings, base::WantedKeys::of_result));
  return {
      .name = {}, .settings = base::lines_of(settings), .defaults = base::defaults_of_version_1()};
}

}  // namespace parajoule::launch

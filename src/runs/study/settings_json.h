#pragma once

#include <nlohmann/json_fwd.hpp>

#include "runs/study/settings.h"

namespace parajoule::study {

nlohmann::json json_of(const Settings& settings);

/// Throws json::exception for anything else.
Settings settings_in(const nlohmann::json& all);

}  // namespace parajoule::study

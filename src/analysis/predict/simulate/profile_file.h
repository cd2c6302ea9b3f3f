#pragma once

// What the layers of a model cost, as a file has it: models/*.toml.

#include <string>

#include "parallel/layout/profile.h"

namespace parajoule::simulate {

/// The text of such a file. `source`: where its numbers are from.
std::string written(const layout::Profile& profile, const std::string& name,
                    const std::string& source);

/// Throws Error{input} that names file, line and key.
layout::Profile read_profile(const std::string& path);
layout::Profile profile_in(const std::string& text, const std::string& path);

}  // namespace parajoule::simulate

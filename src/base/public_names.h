#pragma once

// Keys, flags and commands that have two spellings. People read the public one and may write both.
// Records, checkpoints, studies and all code between input and output have the stored one, so a run
// is the same run in either spelling.

#include <span>
#include <string>
#include <string_view>

#include "base/settings.h"

namespace parajoule::base {

/// Translates input: `merged.bucket_bytes` is `merged.merge_bytes`. Other names stay as they are.
std::string stored_name(std::string_view name);

/// Translates output: `strategy` is `method`, `parajoule sums` is `parajoule allreduce`.
std::string public_name(std::string_view name);

/// The error message for a key that is set in both spellings.
std::string set_twice(std::string_view name);

/// Returns `hint` for an unknown key, with public names. A typo in a stored name is found too.
std::string key_hint(std::string_view key, std::span<const Option> options);

}  // namespace parajoule::base

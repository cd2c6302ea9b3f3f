#pragma once

// The local cache of Hugging Face. Nothing is downloaded.

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace parajoule::base {

std::filesystem::path hub_cache();

/// The folder in which the model "ORGANISATION/NAME" has `file`: that of the branch `main`, or of
/// any revision if that was not downloaded.
std::optional<std::filesystem::path> hub_snapshot(const std::string& name, std::string_view file);

}  // namespace parajoule::base

#pragma once

// ImageNet's devkits number the classes in an order of their own.

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

namespace parajoule::data {

/// The class of each number, out of map_clsloc.txt ("n02119789 1 kit_fox") or meta.mat in `folder`.
/// Throws Error{input} that says how to get on if there is neither, or it holds no such table.
std::map<std::int64_t, std::string> numbered_classes(const std::filesystem::path& folder);

}  // namespace parajoule::data

#pragma once

// Tables in MATLAB's files, as ImageNet's devkit has one.

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::data {

/// What one element of a struct array holds, by field: texts and single numbers, nothing else.
struct MatlabRow {
  std::map<std::string, std::string, std::less<>> texts;
  std::map<std::string, double, std::less<>> numbers;
};

/// The elements of the struct array `name` in a file of level 5 (MATLAB 5 to 7.2); none if there is
/// no such array. Throws Error{input}, which does not know the file, for anything else.
std::vector<MatlabRow> matlab_table(std::span<const std::uint8_t> file, std::string_view name);

}  // namespace parajoule::data

#pragma once

// A matrix over the ranks in a file of text.

#include <filesystem>
#include <string_view>
#include <vector>

#include "parallel/layout/topology.h"

namespace parajoule::layout {

/// Throws Error{usage}, which names the `known` graphs, if `topology` is a word and not a path.
void need_file(std::string_view topology, const std::vector<std::string_view>& known);

/// A line for each rank with a number for each rank, such as 0.25 or 1/3, between blanks,
/// semicolons or commas. Where a line has enough numbers without parting them at commas, these are
/// decimal commas. Lines that are empty or begin with # do not count. Throws Error{input} that
/// names the file and the line.
std::vector<Mixing> read_rows(const std::filesystem::path& file, int ranks);

/// Makes rows add up to 1 if they miss it only by rounding, as with 0.333. The diagonal takes the
/// difference, so a symmetric matrix stays so. Any other matrix is returned as it is.
std::vector<Mixing> without_rounding(std::vector<Mixing> rows);

}  // namespace parajoule::layout

#pragma once

// Whether the file that `parajoule plan` wrote still describes the work that was predicted.

#include <string>
#include <string_view>
#include <vector>

#include "runs/experiment/wishes.h"

namespace parajoule::experiment {

/// The words that follow the prediction in such a file: a checksum of its keys that change the
/// time, energy or memory of a run.
std::string work_mark(const std::vector<Wish>& file);

/// Ends the prediction with `edited_mark` if it has the mark of other work than the file's.
std::vector<Wish> with_edits_marked(std::vector<Wish> file);

inline constexpr std::string_view edited_mark = " edited";

}  // namespace parajoule::experiment

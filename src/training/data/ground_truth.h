#pragma once

// Classes of pictures that lie in one folder, as ImageNet's validation pictures do.

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "training/data/image_index.h"

namespace parajoule::data {

/// The class of each picture, as its place in `class_names`, which are sorted. `file` says it in
/// one of these ways:
///
///   n01751748                              a line a picture, in the order of their names
///   490                                    the same by the devkit's numbers; which class each is
///                                          tells map_clsloc.txt or meta.mat beside `file`
///   ILSVRC2012_val_00000001,n01751748 ...  the picture named, with a header line or without
///
/// The columns of a table may have any order (docs/data.md).
/// Throws Error{input} that names the line, if it does not name the class of every picture.
std::vector<std::int64_t> ground_truth(const std::filesystem::path& file,
                                       const ImageIndex& pictures,
                                       const std::vector<std::string>& class_names);

}  // namespace parajoule::data

#pragma once

// Tars of pictures, read in place: what lies in one is found once, and each picture then read from
// where it is.

#include "training/data/picture_list.h"
#include "training/data/read_file.h"

namespace parajoule::data {

/// The files of a tar by the folder they lie in, sorted as if unpacked; those of a tar in it by
/// that one's name, as ILSVRC2012_img_train.tar holds n01440764.tar. Pictures that all lie in one
/// folder are of one class without a name. Hidden names (find_files.h) are left out. Reads headers
/// alone. Throws Error{input} for what is no tar, compressed or cut short, has images at different
/// depths, or has both a training and a validation set.
PictureList list_tar(const OpenFile& tar);

}  // namespace parajoule::data

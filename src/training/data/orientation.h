#pragma once

// Cameras store pixels as the sensor has them, and say in an EXIF header which side is up
// (CIPA DC-008, tag 274, Orientation).

#include <cstdint>
#include <memory>
#include <span>

#include "training/data/picture_file.h"

namespace parajoule::data {

/// 1 to 8, from EXIF data that begin with their TIFF header; 1 if they name no valid orientation.
int exif_orientation(std::span<const std::uint8_t> tiff);

/// `stored`, turned and mirrored as its orientation says.
std::unique_ptr<PictureFile> upright(std::unique_ptr<PictureFile> stored);

}  // namespace parajoule::data

#pragma once

// Pictures of a timeline: a row for each rank, with time from left to right.

#include <string>

#include "parallel/schedule/timeline.h"

namespace parajoule::schedule {

/// The rows continue below if they are wider than `columns`. Returns an empty text if the drawing
/// would take hundreds of lines.
std::string text_drawing(const Timeline& timeline, std::size_t columns);

std::string svg_drawing(const Timeline& timeline);

}  // namespace parajoule::schedule

#pragma once

// A figure as SVG.

#include <string>

#include "analysis/show/report/page.h"

namespace parajoule::report {

/// The result is valid both as a file and inside a page. The figure must be `drawable`, and no map.
std::string svg_of(const Figure& figure);

/// Inside a page, a drawing has the page's colours and width, and no key.
std::string inline_svg(const Drawing& drawing);
std::string svg_file(const Drawing& drawing);

}  // namespace parajoule::report

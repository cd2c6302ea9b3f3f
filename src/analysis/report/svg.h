#pragma once

// A figure as SVG, for machines without gnuplot.

#include <string>

#include "analysis/report/page.h"

namespace parajoule::report {

/// The result is valid both as a file and inside a page. The figure must be `drawable`, and no map.
std::string svg_of(const Figure& figure);

}  // namespace parajoule::report

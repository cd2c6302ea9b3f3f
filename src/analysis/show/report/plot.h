#pragma once

// The axes, colours and names of a figure, whichever program draws it.

#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include "analysis/run/attribution.h"
#include "analysis/show/report/page.h"

namespace parajoule::report {

struct PlotAxis {
  double least = 0;
  double most = 0;
  std::vector<double> ticks = {};  ///< empty: any round numbers will do
};

/// The ranges have a margin around the marks. The figure must be `drawable`.
PlotAxis x_axis(const Figure& figure);
PlotAxis y_axis(const Figure& figure);

/// Three to eight round numbers at equal distances.
std::vector<double> equal_ticks(double least, double most);

/// Whether the mark has a place on the figure's axes.
bool drawn(const Figure& figure, const Mark& mark);

/// False without a mark to draw, or with more curves than a reader could tell apart. A `drawing` is
/// drawn already.
bool drawable(const Figure& figure);

struct CurveStyle {
  const char* colour;
  std::size_t mark;  ///< below `mark_shapes`
  int dashes;        ///< 0: a solid line; otherwise one of the patterns 2 to 5
  bool in_key;       ///< lines of one name have one entry
};
constexpr std::size_t mark_shapes = 11;

/// Lines of one colour and different names differ in their dashes.
CurveStyle curve_style(const Figure& figure, std::size_t place);

/// Computing is blue, and waiting for a cause is a paler shade of that cause.
const char* colour_of(run::Activity activity);

/// The colours of shaded ranges, in the order in which their names first appear.
inline constexpr std::array shades = {"#dbe9f6", "#fbe3d6", "#d5efe6", "#f4e1ec"};

/// A name that fits into the key. A long one loses the words that all long ones have, and then its
/// middle.
std::string key_name(const std::string& name, const Figure& figure);

/// The `Curve::colour` that is black.
inline constexpr std::size_t black_curve = 6;

}  // namespace parajoule::report

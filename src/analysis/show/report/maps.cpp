#include "analysis/show/report/maps.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>

#include <fmt/format.h>

#include "analysis/show/report/gnuplot.h"
#include "base/error.h"

namespace parajoule::report {
namespace {

/// Where things lie, in parts of the picture's width: the first two maps share a scale.
constexpr double map_width = 0.25;
constexpr std::array left = {0.04, 0.305, 0.665};
constexpr double room_below = 0.045, room_above = 0.04;  // for numbers and titles

// Viridis, which rises in brightness too; and Brewer's red and blue around white.
constexpr const char* scale =
    "set palette defined (0 '#440154',1 '#46327e',2 '#365c8d',3 '#277f8e',4 '#1fa187',5 '#4ac16d',"
    "6 '#a0da39',7 '#fde725')\n";
constexpr const char* around_zero =
    "set palette defined (0 '#053061',1 '#4393c3',2 '#f7f7f7',3 '#d6604d',4 '#67001f')\n";

struct Span {
  double least;
  double most;
};

Span span_of(std::initializer_list<const std::vector<float>*> fields) {
  Span span{INFINITY, -INFINITY};
  for (const auto* field : fields)
    for (const float value : *field) {
      if (!std::isfinite(value)) continue;
      span.least = std::min<double>(span.least, value);
      span.most = std::max<double>(span.most, value);
    }
  if (!(span.least < span.most)) return {span.least - 1, span.least + 1};  // one value, or none
  return std::isfinite(span.least) ? span : Span{0, 1};
}

/// From the outer edge of the first cell to that of the last.
Span edges(const std::vector<double>& centres) {
  const double half = centres.size() > 1 ? (centres[1] - centres[0]) / 2 : 0.5;
  const auto [a, b] = std::minmax({centres.front() - half, centres.back() + half});
  return {a, b};
}

/// Degrees between two numbers on an axis: three to five of them.
double between_ticks(const Span& span) {
  for (const double step : {1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 45.0, 60.0})
    if ((span.most - span.least) / step <= 5) return step;
  return 90;
}

/// Of a map over its width. Degrees of longitude are shorter far from the equator.
double shape_of(const Maps& maps) {
  const Span across = edges(maps.longitudes), up = edges(maps.latitudes);
  const double middle = (up.most + up.least) / 2 * std::numbers::pi / 180;
  return (up.most - up.least) / (across.most - across.least) / std::cos(middle);
}

std::string block(const char* name, const Maps& maps, const std::vector<float>& values) {
  std::string text = fmt::format("{} << EOD\n", name);
  for (std::size_t row = 0; row < maps.latitudes.size(); ++row)
    for (std::size_t column = 0; column < maps.longitudes.size(); ++column) {
      const float value = values[row * maps.longitudes.size() + column];
      text += fmt::format("{:.6g} {:.6g} {}\n", maps.longitudes[column], maps.latitudes[row],
                          std::isfinite(value) ? fmt::format("{:.6g}", value) : "NaN");
    }
  return text + "EOD\n";
}

/// The scale beside a map, with the unit above it.
std::string key(double begin, const std::string& unit) {
  return fmt::format(
      "set colorbox user origin {0:.4f}, bottom size 0.012, top - bottom\n"
      "set label 1 {1} at screen {0:.4f}, top + 0.05\n",
      begin + map_width + 0.01, in_quotes(unit));
}

std::string map(std::size_t i, const char* title, const Span& colours) {
  return fmt::format(
      "set lmargin at screen {:.4f}\nset rmargin at screen {:.4f}\nset title '{}'\n"
      "set cbrange [{:.6g}:{:.6g}]\nplot $m{} using 1:2:3 with image\n",
      left[i], left[i] + map_width, title, colours.least, colours.most, i);
}

}  // namespace

int height_of(const Maps& maps, int width) {
  return int(width * (map_width * shape_of(maps) + room_below + room_above));
}

std::string commands_of(const Maps& maps) {
  const std::size_t cells = maps.latitudes.size() * maps.longitudes.size();
  base::ensure(cells > 0 && maps.truth.size() == cells && maps.forecast.size() == cells,
               "a map has a value for each cell");
  std::vector<float> difference(cells);
  for (std::size_t i = 0; i < cells; ++i) difference[i] = maps.forecast[i] - maps.truth[i];
  const Span across = edges(maps.longitudes), up = edges(maps.latitudes);
  const Span both = span_of({&maps.truth, &maps.forecast}), apart = span_of({&difference});
  const double most = std::max(std::abs(apart.least), std::abs(apart.most));
  const double whole = map_width * shape_of(maps) + room_below + room_above;
  std::string text = block("$m0", maps, maps.truth) + block("$m1", maps, maps.forecast) +
                     block("$m2", maps, difference);
  text +=
      fmt::format("bottom = {:.4f}\ntop = {:.4f}\n", room_below / whole, 1 - room_above / whole);
  text +=
      "set encoding utf8\nunset key\nset border lc rgb '#57606a'\nset tics out nomirror scale 0.5\n"
      "set bmargin at screen bottom\nset tmargin at screen top\nset multiplot\n";
  text += fmt::format("set xrange [{:.6g}:{:.6g}]\nset yrange [{:.6g}:{:.6g}]\n", across.least,
                      across.most, up.least, up.most);
  text += fmt::format("set xtics {}\nset ytics {}\nset format '%g°'\nset format cb '%g'\n",
                      between_ticks(across), between_ticks(up));
  text += scale;
  text += "unset colorbox\n" + map(0, "as it was", both);
  text += "set format y ''\n" + key(left[1], maps.unit) + map(1, "forecast", both);
  text += around_zero + key(left[2], maps.unit) + map(2, "forecast − as it was", {-most, most});
  return text + "unset multiplot\n";
}

}  // namespace parajoule::report

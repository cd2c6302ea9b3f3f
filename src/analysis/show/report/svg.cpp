#include "analysis/show/report/svg.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include <fmt/format.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/plot.h"

namespace parajoule::report {
namespace {

// The layout in pixels. The key lies above the plot.
constexpr double svg_width = 480, plot_left = 76, plot_right = 464, plot_height = 290;
constexpr double key_row = 18, below_plot = 50;

/// An axis with the pixels of its two ends.
struct Scale {
  PlotAxis axis;
  bool logarithmic;
  double from, to;

  /// A value beyond the axis, such as the foot of an error bar, lies at its end.
  double operator()(double value) const {
    const auto along = [&](double x) { return logarithmic ? std::log(x) : x / 2; };
    const double part = (along(std::clamp(value, axis.least, axis.most)) - along(axis.least)) /
                        (along(axis.most) - along(axis.least));
    return from + part * (to - from);
  }

  /// Ticks are left out until their numbers are `room` pixels apart, and don't touch if each
  /// character takes `letter` pixels.
  std::vector<double> ticks(double room, double letter = 0) const {
    const auto half = [&](double tick) {
      return letter * double(fmt::formatted_size("{:.6g}", tick)) / 2;
    };
    std::vector<double> kept;
    for (const double tick : axis.ticks.empty() ? equal_ticks(axis.least, axis.most) : axis.ticks)
      if (kept.empty() || std::abs((*this)(tick) - (*this)(kept.back())) >=
                              std::max(room, half(tick) + half(kept.back())))
        kept.push_back(tick);
    return kept;
  }
};

std::string svg_text(double x, double y, const char* anchor, std::string_view text) {
  return fmt::format("<text x='{:.1f}' y='{:.1f}' text-anchor='{}'>{}</text>\n", x, y, anchor,
                     escaped(text));
}

std::string svg_path(const std::string& path, const char* colour, int dashes = 0) {
  constexpr std::array patterns = {"none", "none", "6 4", "2 3", "8 3 2 3", "8 3 2 3 2 3"};
  return fmt::format("<path d='{}' fill='none' stroke='{}' stroke-dasharray='{}'/>\n", path, colour,
                     patterns.at(std::size_t(dashes)));
}

/// The shapes are a circle, a square, a triangle, a diamond and a triangle on its tip; then the
/// same five without filling, and a pentagon.
std::string svg_mark(double x, double y, double radius, const CurveStyle& style) {
  constexpr std::array<int, mark_shapes> corners = {16, 4, 3, 4, 3, 16, 4, 3, 4, 3, 5};
  const std::size_t shape = style.mark % 5;
  if (shape > 0) radius *= 1.2;  // so that all look equally large
  const double first = shape == 1 || shape == 4 ? 0.5 : 0;
  std::string points;
  for (int i = 0; i < corners.at(style.mark); ++i) {
    const double angle = 2 * std::numbers::pi * (first + i) / corners.at(style.mark);
    points +=
        fmt::format("{:.1f},{:.1f} ", x + radius * std::sin(angle), y - radius * std::cos(angle));
  }
  return fmt::format("<polygon points='{}' stroke='{}' fill='{}'/>\n", points, style.colour,
                     style.mark / 5 == 1 ? "none" : style.colour);
}

std::string svg_curve(const Figure& figure, std::size_t place, const Scale& x, const Scale& y) {
  const Curve& curve = figure.curves[place];
  const CurveStyle style = curve_style(figure, place);
  std::string path, marks;
  char move = 'M';
  for (const Mark& mark : curve.marks) {
    const bool shown = drawn(figure, mark);
    if (shown && curve.line) path += fmt::format("{}{:.1f} {:.1f}", move, x(mark.x), y(mark.y));
    if (shown && !curve.line && mark.half_width > 0)
      path += fmt::format("M{:.1f} {:.1f}h6h-3V{:.1f}h-3h6", x(mark.x) - 3,
                          y(mark.y - mark.half_width), y(mark.y + mark.half_width));
    if (shown && (!curve.line || curve.dots))
      marks += svg_mark(x(mark.x), y(mark.y), curve.line ? 2 : 4, style);
    move = shown ? 'L' : 'M';  // a curve is interrupted where nothing is known
  }
  return svg_path(path, style.colour, curve.line ? style.dashes : 0) + marks;
}

std::string svg_axes(const Figure& figure, const Scale& x, const Scale& y) {
  std::string grid, numbers;
  for (const double tick : x.ticks(34, 8.5)) {
    grid += fmt::format("M{:.1f} {}V{}", x(tick), y.from, y.to);
    numbers += svg_text(x(tick), y.from + 18, "middle", fmt::format("{:.6g}", tick));
  }
  for (const double tick : y.ticks(15)) {
    grid += fmt::format("M{} {:.1f}H{}", x.from, y(tick), x.to);
    numbers += svg_text(x.from - 6, y(tick) + 4, "end", fmt::format("{:.6g}", tick));
  }
  return svg_path(grid, "#e4e8ec") +
         svg_path(fmt::format("M{} {}V{}H{}", x.from, y.to, y.from, x.to), "#57606a") + numbers +
         svg_text((x.from + x.to) / 2, y.from + 40, "middle", figure.x) +
         "<g transform='rotate(-90)'>" + svg_text(-(y.from + y.to) / 2, 16, "middle", figure.y) +
         "</g>\n";
}

std::string svg_box(double x, double y, std::array<double, 2> size, std::size_t shade) {
  return fmt::format("<rect x='{:.1f}' y='{:.1f}' width='{:.1f}' height='{}' fill='{}'/>\n", x, y,
                     size[0], size[1], shades[shade % shades.size()]);
}

struct SvgKey {
  std::string text;
  double bottom = 4;
  std::vector<std::string> shaded;  ///< the names of the shaded ranges, each once
};

SvgKey svg_key(const Figure& figure) {
  SvgKey key;
  const auto add_row = [&](const std::string& name) {
    key.bottom += key_row;
    key.text += svg_text(plot_left + 32, key.bottom - 4, "start", name);
    return key.bottom - key_row / 2;
  };
  for (std::size_t i = 0; i < figure.curves.size(); ++i) {
    const Curve& curve = figure.curves[i];
    const CurveStyle style = curve_style(figure, i);
    const auto is_drawn = [&](const Mark& mark) { return drawn(figure, mark); };
    if (!style.in_key || curve.name.empty() || std::ranges::none_of(curve.marks, is_drawn))
      continue;
    const double middle = add_row(key_name(curve.name, figure));
    if (curve.line)
      key.text += svg_path(fmt::format("M{} {}h24", plot_left, middle), style.colour, style.dashes);
    if (!curve.line || curve.dots)
      key.text += svg_mark(plot_left + 12, middle, curve.line ? 2 : 4, style);
  }
  for (const Stretch& stretch : figure.stretches) {
    if (std::ranges::contains(key.shaded, stretch.name)) continue;
    const double middle = add_row(stretch.name);
    key.text += svg_box(plot_left, middle - 5, {24, 10}, key.shaded.size());
    key.shaded.push_back(stretch.name);
  }
  return key;
}

}  // namespace

std::string svg_of(const Figure& figure) {
  const SvgKey key = svg_key(figure);
  const double top = key.bottom + 8;
  const Scale x{x_axis(figure), figure.log_x, plot_left, plot_right};
  const Scale y{y_axis(figure), figure.log_y, top + plot_height, top};
  std::string svg = fmt::format(
      "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {} {}' font-family='sans-serif' "
      "font-size='13' stroke-width='1.3'>\n<rect width='100%' height='100%' fill='#ffffff'/>\n",
      svg_width, y.from + below_plot);
  for (const Stretch& stretch : figure.stretches) {
    const auto shade = std::ranges::find(key.shaded, stretch.name) - key.shaded.begin();
    svg += svg_box(x(stretch.from), top, {x(stretch.to) - x(stretch.from), plot_height},
                   std::size_t(shade));
  }
  svg += key.text + svg_axes(figure, x, y);
  for (std::size_t i = 0; i < figure.curves.size(); ++i) svg += svg_curve(figure, i, x, y);
  return svg + "</svg>\n";
}

std::string inline_svg(const Drawing& drawing) {
  return fmt::format(
      "<svg width='880' height='{}' overflow='visible' fill='currentColor' "
      "font-size='11'>\n{}</svg>\n",
      drawing.height, drawing.elements);
}

std::string svg_file(const Drawing& drawing) {
  std::string key;
  double bottom = drawing.height;
  for (std::size_t i = 0; const auto& [name, colour] : drawing.key) {
    const double left = 220 * double(i++ % 4);
    if (left == 0) bottom += key_row;
    key += fmt::format("<rect x='{}' y='{}' width='10' height='10' fill='{}'/>", left, bottom - 9,
                       colour) +
           svg_text(left + 14, bottom, "start", name);
  }
  return fmt::format(
      "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 970 {}' font-family='sans-serif' "
      "font-size='11'>\n"
      "<rect width='100%' height='100%' fill='#ffffff'/>\n<g "
      "transform='translate(66)'>\n{}{}</g></svg>\n",
      bottom + 8, inline_svg(drawing), key);
}

}  // namespace parajoule::report

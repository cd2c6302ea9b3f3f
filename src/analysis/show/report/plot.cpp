#include "analysis/show/report/plot.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <set>
#include <span>
#include <sstream>

namespace parajoule::report {
namespace {

// Okabe and Ito's colours, which the colour-blind can tell apart, then darker ones of P. Tol's
// palette. As 12 and the 11 shapes of marks have no divisor in common, 132 curves have a pair of
// their own.
constexpr std::array curve_colours = {"#0072B2", "#D55E00", "#009E73", "#CC79A7",
                                      "#56B4E9", "#E69F00", "#000000", "#882255",
                                      "#117733", "#332288", "#999933", "#888888"};

/// Where each character of a text in UTF-8 begins.
std::vector<std::size_t> characters_of(std::string_view text) {
  std::vector<std::size_t> places;
  for (std::size_t at = 0; at < text.size(); ++at)
    if ((static_cast<unsigned char>(text[at]) & 0xC0U) != 0x80U) places.push_back(at);
  return places;
}

/// Powers of ten are not enough, because a short axis has none.
std::vector<double> logarithmic_ticks(double least, double most) {
  constexpr double brief = 2.5;
  if (most < brief * least) return equal_ticks(least, most);
  constexpr double coarse[] = {1}, usual[] = {1, 2, 5}, fine[] = {1, 1.5, 2, 2.5, 3, 4, 5, 6, 8};
  const std::span<const double> steps = most > 1000 * least ? std::span<const double>(coarse)
                                        : most > 8 * least  ? std::span<const double>(usual)
                                                            : std::span<const double>(fine);
  std::vector<double> places;
  const int last = int(std::floor(std::log10(most)));
  for (int power = int(std::floor(std::log10(least))); power <= last; ++power)
    for (const double step : steps)
      if (const double place = step * std::pow(10, power); place >= least && place <= most)
        places.push_back(place);
  return places;
}

PlotAxis with_margin(double least, double most, bool logarithmic) {
  if (logarithmic) {
    const double margin = std::pow(most / least, 0.05) * 1.1;
    least = std::max(least / margin, std::numeric_limits<double>::min());
    most = std::min(most * margin, std::numeric_limits<double>::max());
    return {least, most, logarithmic_ticks(least, most)};
  }
  const bool alike = most - least <= 1e-4 * std::fabs(most);  // to the six digits of a tick
  const double margin = !alike ? 0.06 * (most - least) : std::fabs(most) * 0.1 + 0.1;
  return {least - margin, most + margin};
}

}  // namespace

std::vector<double> equal_ticks(double least, double most) {
  double step = std::pow(10.0, std::floor(std::log10((most - least) / 3)));
  for (const double more : {2.0, 2.5, 2.0})
    if ((most - least) / (step * more) >= 3) step *= more;
  std::vector<double> places;
  const double first = std::ceil(least / step);
  for (int i = 0; i < 10 && (first + i) * step <= most; ++i) places.push_back((first + i) * step);
  return places;
}

PlotAxis x_axis(const Figure& figure) {
  double left = HUGE_VAL, right = -HUGE_VAL;
  std::set<double> places;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks) {
      if (!drawn(figure, mark)) continue;
      left = std::min(left, mark.x);
      right = std::max(right, mark.x);
      if (!curve.line) places.insert(mark.x);
    }
  PlotAxis axis = with_margin(left, right, figure.log_x);
  // Numbers of devices and batch sizes are few, and say more than round numbers.
  constexpr std::size_t few = 10;
  const bool whole = std::ranges::all_of(places, [](double x) { return x == std::floor(x); });
  if (figure.log_x && !places.empty() && places.size() <= few && whole)
    axis.ticks.assign(places.begin(), places.end());
  return axis;
}

PlotAxis y_axis(const Figure& figure) {
  double low = HUGE_VAL, high = -HUGE_VAL;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks) {
      if (!drawn(figure, mark)) continue;
      const double half_width = std::isfinite(mark.half_width) ? mark.half_width : 0;
      const double foot = mark.y - half_width;
      low = std::min(low, figure.log_y && foot <= 0 ? mark.y : foot);
      high = std::max(high, mark.y + half_width);
    }
  return with_margin(low, high, figure.log_y);
}

bool drawn(const Figure& figure, const Mark& mark) {
  return std::isfinite(mark.x) && std::isfinite(mark.y) && (!figure.log_x || mark.x > 0) &&
         (!figure.log_y || mark.y > 0);
}

bool drawable(const Figure& figure) {
  if (figure.drawing) return false;
  if (figure.maps) return true;
  if (figure.curves.size() > curve_colours.size() * mark_shapes) return false;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks)
      if (drawn(figure, mark)) return true;
  return false;
}

CurveStyle curve_style(const Figure& figure, std::size_t place) {
  const Curve& curve = figure.curves[place];
  std::size_t first = 0;
  while (first < place && !(figure.curves[first].line && figure.curves[first].name == curve.name))
    ++first;
  const std::size_t number = curve.colour.value_or(first), colour = number % curve_colours.size();
  std::set<std::string> alike;
  for (std::size_t i = 0; i < first; ++i)
    if (!figure.curves[i].is_faint &&
        figure.curves[i].colour.value_or(i) % curve_colours.size() == colour)
      alike.insert(figure.curves[i].name);
  const int dashes = alike.empty() ? 0 : int(2 + alike.size() % 4);
  return {.colour = curve.is_faint ? "#CCD2D9" : curve_colours[colour],
          .mark = number % mark_shapes,
          .dashes = curve.solid ? dashes : 2,
          .in_key = first == place};
}

const char* colour_of(run::Activity activity) {
  using enum run::Activity;
  constexpr auto colours = std::to_array<std::pair<run::Activity, const char*>>({
      {start, "#a3abb5"},           {data_wait, "#e0a100"},          {forward, "#4a97dc"},
      {backward, "#2670b8"},        {wait_network, "#e8702a"},       {wait_slow_rank, "#d6404e"},
      {wait_data, "#f0d078"},       {wait_between_steps, "#cfb197"}, {wait_evaluation, "#cfaee8"},
      {wait_checkpoint, "#8fd6bb"}, {wait_pipeline, "#e583b0"},      {wait_unknown, "#eba79b"},
      {update, "#8cc0ec"},          {evaluation, "#9356c8"},         {checkpoint, "#1a9e74"},
      {custom, "#38b2c4"},          {between_steps, "#96694a"},      {end, "#7f8893"},
      {other_nodes, "#636c76"},     {wait_start, "#ccd2d9"},         {stall, "#3d0a0a"},
      {graph_replay, "#1c4f8c"},    {inference, "#6f7fe0"},          {compilation, "#9aa83a"},
  });
  static_assert(colours.size() == run::activities.size());
  return std::ranges::find(colours, activity, [](const auto& entry) { return entry.first; })
      ->second;
}

std::string key_name(const std::string& name, const Figure& figure) {
  constexpr std::size_t room = 44;
  if (characters_of(name).size() <= room) return name;
  std::set<std::string> lengthy;
  for (const Curve& curve : figure.curves)
    if (characters_of(curve.name).size() > room) lengthy.insert(' ' + curve.name + ' ');
  std::string own;
  std::istringstream words(name);
  for (std::string word; words >> word;) {
    const auto has = [&](const std::string& other) { return other.contains(' ' + word + ' '); };
    // An option stays, as its value alone says little.
    const bool shared =
        lengthy.size() > 1 && !word.starts_with('-') && std::ranges::all_of(lengthy, has);
    if (!shared || !own.ends_with("…")) own += (own.empty() ? "" : " ") + (shared ? "…" : word);
  }
  const std::vector<std::size_t> places = characters_of(own);
  if (places.size() <= room) return own;
  return own.substr(0, places[room / 2 - 1]) + "…" + own.substr(places[places.size() - room / 2]);
}

}  // namespace parajoule::report

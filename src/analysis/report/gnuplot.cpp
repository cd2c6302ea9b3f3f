#include "analysis/report/gnuplot.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <fstream>
#include <limits>
#include <set>
#include <sstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/packaged.h"
#include "base/plain_file.h"
#include "base/process.h"
#include "base/text.h"

namespace parajoule::report {
namespace {

// Okabe and Ito's colours, which the colour-blind can tell apart, then darker ones of P. Tol's
// palette; and marks that print can. As 12 and 11 have no divisor in common, 132 curves have a
// pair of their own.
constexpr const char* colours[] = {"#0072B2", "#D55E00", "#009E73", "#CC79A7",
                                   "#56B4E9", "#E69F00", "#000000", "#882255",
                                   "#117733", "#332288", "#999933", "#888888"};
constexpr int marks[] = {7, 5, 9, 13, 11, 6, 4, 8, 12, 10, 15};

std::string in_quotes(std::string_view text) {
  std::string safe = "'";
  for (const char letter : base::without_controls(text)) {
    if (letter == '\'') safe += '\'';
    safe += letter;
  }
  return safe + "'";
}

/// Where each character of a text in UTF-8 begins.
std::vector<std::size_t> characters_of(std::string_view text) {
  std::vector<std::size_t> places;
  for (std::size_t at = 0; at < text.size(); ++at)
    if ((static_cast<unsigned char>(text[at]) & 0xC0U) != 0x80U) places.push_back(at);
  return places;
}

/// A name that fits into the key, where gnuplot would cut off its end. A long one loses the words
/// that all long ones have, and then its middle.
std::string key_name(const std::string& name, const Figure& figure) {
  constexpr std::size_t room = 44;
  if (characters_of(name).size() <= room) return name;
  std::set<std::string> lengthy;
  for (const Curve& curve : figure.curves)
    if (characters_of(curve.name).size() > room) lengthy.insert(' ' + curve.name + ' ');
  std::string own;
  std::istringstream words(name);
  for (std::string word; words >> word;) {
    const auto has = [&](const std::string& other) {
      return other.find(' ' + word + ' ') != std::string::npos;
    };
    // An option stays, as its value alone says little.
    const bool shared =
        lengthy.size() > 1 && !word.starts_with('-') && std::ranges::all_of(lengthy, has);
    if (!shared || !own.ends_with("…")) own += (own.empty() ? "" : " ") + (shared ? "…" : word);
  }
  const std::vector<std::size_t> places = characters_of(own);
  if (places.size() <= room) return own;
  return own.substr(0, places[room / 2 - 1]) + "…" + own.substr(places[places.size() - room / 2]);
}

bool drawn(const Figure& figure, const Mark& mark) {
  return std::isfinite(mark.x) && std::isfinite(mark.y) && (!figure.log_x || mark.x > 0) &&
         (!figure.log_y || mark.y > 0);
}

constexpr const char* shades[] = {"#dbe9f6", "#fbe3d6", "#d5efe6", "#f4e1ec"};

/// Shaded stretches behind the curves, each name with a colour and a line in the key.
void add_stretches(const Figure& figure, std::string& text, std::string& plots) {
  std::vector<std::string> names;
  for (const Stretch& stretch : figure.stretches) {
    auto name = std::ranges::find(names, stretch.name);
    if (name == names.end()) {
      name = names.insert(names.end(), stretch.name);
      plots +=
          fmt::format("{} NaN title {} with lines lw 9 lc rgb '{}'", plots.empty() ? "plot" : ",",
                      in_quotes(stretch.name), shades[(names.size() - 1) % std::size(shades)]);
    }
    text += fmt::format(
        "set object rectangle from first {:.6g}, graph 0 to first {:.6g}, graph 1 behind fillstyle "
        "solid noborder fillcolor rgb '{}'\n",
        stretch.from, stretch.to, shades[std::size_t(name - names.begin()) % std::size(shades)]);
  }
}

/// Three to eight round numbers at equal distances.
std::string equal_ticks(double least, double most) {
  double step = std::pow(10.0, std::floor(std::log10((most - least) / 3)));
  for (const double more : {2.0, 2.5, 2.0})
    if ((most - least) / (step * more) >= 3) step *= more;
  std::string places;
  for (double place = std::ceil(least / step) * step; place <= most; place += step)
    places += fmt::format("{}{:.4g}", places.empty() ? "" : ", ", place);
  return places;
}

/// Numbers beside a logarithmic axis: gnuplot writes powers of ten only, of which a short axis has
/// none.
std::string ticks(char axis, double least, double most) {
  constexpr double brief = 2.5;
  if (most < brief * least) return fmt::format("set {}tics ({})\n", axis, equal_ticks(least, most));
  constexpr double coarse[] = {1}, usual[] = {1, 2, 5}, fine[] = {1, 1.5, 2, 2.5, 3, 4, 5, 6, 8};
  const std::span<const double> steps = most > 1000 * least ? std::span<const double>(coarse)
                                        : most > 8 * least  ? std::span<const double>(usual)
                                                            : std::span<const double>(fine);
  std::string places;
  const int last = int(std::floor(std::log10(most)));
  for (int power = int(std::floor(std::log10(least))); power <= last; ++power)
    for (const double step : steps)
      if (const double place = step * std::pow(10, power); place >= least && place <= most)
        places += fmt::format("{}{:.3g}", places.empty() ? "" : ", ", place);
  return fmt::format("set {}tics ({})\n", axis, places);
}

/// Of an axis, with a margin: left to itself, gnuplot goes on to the next power of ten.
std::string range(char axis, double least, double most, bool logarithmic) {
  if (!(least <= most)) return {};
  if (logarithmic) {
    const double margin = std::pow(most / least, 0.05) * 1.1;
    least = std::max(least / margin, std::numeric_limits<double>::min());
    most = std::min(most * margin, std::numeric_limits<double>::max());
    return fmt::format("set {}range [{:.6g}:{:.6g}]\n", axis, least, most) +
           ticks(axis, least, most);
  }
  const bool alike = most - least <= 1e-9 * std::fabs(most);  // but for rounding
  const double margin = !alike ? 0.06 * (most - least) : std::fabs(most) * 0.1 + 0.1;
  return fmt::format("set {}range [{:.6g}:{:.6g}]\n", axis, least - margin, most + margin);
}

/// Numbers of devices and batch sizes are few, and say more than round numbers.
std::string ticks_of_few(const Figure& figure) {
  constexpr std::size_t few = 10;
  std::set<double> places;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks)
      if (!curve.line && drawn(figure, mark)) places.insert(mark.x);
  const bool whole = std::ranges::all_of(places, [](double x) { return x == std::floor(x); });
  if (!figure.log_x || places.empty() || places.size() > few || !whole) return {};
  return fmt::format("set xtics ({:.6g})\n", fmt::join(places, ", "));
}

std::string ranges_of(const Figure& figure) {
  constexpr double none = std::numeric_limits<double>::infinity();
  double left = none, right = -none, low = none, high = -none;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks) {
      if (!drawn(figure, mark)) continue;
      left = std::min(left, mark.x);
      right = std::max(right, mark.x);
      const double foot = mark.y - mark.half_width;
      low = std::min(low, figure.log_y && foot <= 0 ? mark.y : foot);
      high = std::max(high, mark.y + mark.half_width);
    }
  return range('x', left, right, figure.log_x) + range('y', low, high, figure.log_y) +
         ticks_of_few(figure);
}

/// Lines of one name have one entry in the key. Those of one colour and different names differ in
/// their dashes.
std::string style_of(const Figure& figure, std::size_t place) {
  const Curve& curve = figure.curves[place];
  std::size_t first = 0;
  while (first < place && !(figure.curves[first].line && figure.curves[first].name == curve.name))
    ++first;
  const std::size_t number = curve.colour.value_or(first);
  const char* colour = colours[number % std::size(colours)];
  const int mark = marks[number % std::size(marks)];
  const std::string title =
      first < place ? "notitle" : "title " + in_quotes(key_name(curve.name, figure));
  if (!curve.line)
    return fmt::format("using 1:2:3 {} with yerrorbars lw 1.3 lc rgb '{}' pt {} ps 0.8", title,
                       colour, mark);
  if (!curve.solid)
    return fmt::format("using 1:2 {} with lines lw 1.5 dt 2 lc rgb '{}'", title, colour);
  std::set<std::string> alike;
  for (std::size_t i = 0; i < first; ++i)
    if (figure.curves[i].colour.value_or(i) % std::size(colours) == number % std::size(colours))
      alike.insert(figure.curves[i].name);
  return fmt::format("using 1:2 {} with {} lw 1.3{} lc rgb '{}'", title,
                     curve.dots ? fmt::format("linespoints pt {} ps 0.4", mark) : "lines",
                     alike.empty() ? "" : fmt::format(" dt {}", 2 + alike.size() % 4), colour);
}

/// Of more curves than there are pairs of a colour and a mark nobody could tell which is whose, and
/// gnuplot takes minutes for thousands.
bool can_be_drawn(const Figure& figure) {
  constexpr std::size_t most = std::size(colours) * std::size(marks);
  if (figure.maps) return true;
  if (figure.curves.size() > most) return false;
  for (const Curve& curve : figure.curves)
    for (const Mark& mark : curve.marks)
      if (drawn(figure, mark)) return true;
  return false;
}

std::filesystem::path written(const std::filesystem::path& file, const std::string& text) {
  std::ofstream out(file, std::ios::binary | std::ios::trunc);
  out << text << std::flush;
  if (out) return file;
  const std::string why = fmt::format("cannot write '{}': {}", file.string(), std::strerror(errno));
  std::error_code failed;
  if (out.is_open()) std::filesystem::remove(file, failed);
  throw base::Error(base::Fault::environment, why);
}

/// Runs gnuplot over a script; what it said goes into `said`. Gives its status, or 127.
int run_gnuplot(const std::string& script, const std::string& said) {
  const std::string gnuplot = base::packaged_program("gnuplot");
  const pid_t child = base::start_program({gnuplot, "-d", script}, {}, [&] {
    base::redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
    if (!base::redirect(STDOUT_FILENO, said.c_str(), O_WRONLY | O_CREAT | O_TRUNC)) _exit(127);
    dup2(STDOUT_FILENO, STDERR_FILENO);
  });
  if (child < 0) return 127;
  const int status = base::wait_for(child);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

/// gnuplot does not mind a full disk.
void require_whole(const Figure& figure, const std::filesystem::path& folder) {
  const std::filesystem::path picture = folder / (figure.id + ".png");
  std::error_code failed;
  const auto bytes = std::filesystem::file_size(picture, failed);
  if (figure.svg.find("</svg>") == std::string::npos || failed || bytes == 0)
    throw base::Error(
        base::Fault::environment,
        fmt::format("cannot write '{}': the disk is full, or a quota or file size limit is reached",
                    picture.string()));
}

/// The text of an SVG file, which is mended first: gnuplot leaves "]]>" in a name as it is, and XML
/// forbids that.
std::string well_formed(const std::filesystem::path& file) {
  std::string svg = base::text_if_any(file);
  constexpr std::string_view forbidden = "]]>";
  if (svg.find(forbidden) == std::string::npos) return svg;
  for (std::size_t at = svg.find(forbidden); at != std::string::npos; at = svg.find(forbidden, at))
    svg.replace(at, forbidden.size(), "]]&gt;");
  written(file, svg);
  return svg;
}

/// The picture alone, without what only a file of its own begins with.
std::string inside_html(const std::string& svg) {
  const std::size_t at = svg.find("<svg");
  return at == std::string::npos ? "" : svg.substr(at);
}

}  // namespace

std::string script_of(const Figure& figure, const std::string& terminal, const std::string& file) {
  std::string text =
      fmt::format("reset\nset terminal {}\nset output {}\n", terminal, in_quotes(file));
  if (figure.maps) return text + commands_of(*figure.maps) + "unset output\n";
  text +=
      "set encoding utf8\nset key above left vertical maxcols 1 reverse Left samplen 2\n"
      "set grid lc rgb '#e4e8ec' lw 1 lt 1\nset border 3 lc rgb '#57606a'\n"
      "set tics nomirror\n";
  text += fmt::format("set xlabel {}\nset ylabel {}\n", in_quotes(figure.x), in_quotes(figure.y));
  if (figure.log_x) text += "set logscale x\n";
  if (figure.log_y) text += "set logscale y\n";
  text += ranges_of(figure);
  std::string plots;
  for (std::size_t i = 0; i < figure.curves.size(); ++i) {
    const Curve& curve = figure.curves[i];
    std::string rows;
    for (const Mark& mark : curve.marks)
      if (drawn(figure, mark))
        rows += fmt::format("{:.9g} {:.9g} {:.9g}\n", mark.x, mark.y, mark.half_width);
      else if (curve.line && !rows.empty() && !rows.ends_with("\n\n"))
        rows += '\n';  // an empty line interrupts a curve
    if (rows.empty()) continue;
    text += fmt::format("$c{} << EOD\n{}EOD\n", i, rows);
    plots += fmt::format("{} $c{} {}", plots.empty() ? "plot" : ",", i, style_of(figure, i));
  }
  add_stretches(figure, text, plots);
  return text + plots + "\nunset output\n";
}

std::string draw(std::span<Figure* const> figures, const std::filesystem::path& folder) {
  std::error_code failed;
  std::filesystem::create_directories(folder, failed);
  if (failed)
    throw base::Error(base::Fault::environment, fmt::format("cannot make the folder '{}': {}",
                                                            folder.string(), failed.message()));
  std::string script;
  for (const Figure* figure : figures) {
    if (!can_be_drawn(*figure)) continue;
    const std::string place = (folder / figure->id).string();
    std::string name = figure->id;  // what makes the ids inside of one picture its own
    std::ranges::replace(name, '-', '_');
    const int width = figure->maps ? 960 : 480;
    const int height = figure->maps ? height_of(*figure->maps, width) : 400;
    script += script_of(*figure,
                        fmt::format("svg size {},{} dynamic noenhanced font 'sans-serif,13' "
                                    "background '#ffffff' name '{}'",
                                    width, height, name),
                        place + ".svg");
    script += script_of(*figure,
                        fmt::format("pngcairo size {},{} noenhanced font 'sans,26' lw 2.5 ps 2.5",
                                    3 * width, 3 * height),
                        place + ".png");
  }
  if (script.empty()) return {};
  const auto commands = written(folder / "figures.gnuplot", script);
  const auto said = folder / "gnuplot.said";
  const int status = run_gnuplot(commands.string(), said.string());
  std::string words = base::text_if_any(said);
  std::filesystem::remove(said, failed);
  if (status == 127)
    return "figures are left out: gnuplot is not installed (Debian: apt-get install gnuplot-nox)";
  if (status == 0) {
    for (Figure* figure : figures) {
      if (!can_be_drawn(*figure)) continue;  // a former report may have left one of its name
      figure->svg = inside_html(well_formed(folder / (figure->id + ".svg")));
      require_whole(*figure, folder);
    }
    return {};
  }
  return fmt::format("figures are left out: gnuplot failed: {}",
                     base::without_controls(words).substr(0, 300));
}

}  // namespace parajoule::report

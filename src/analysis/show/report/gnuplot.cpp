#include "analysis/show/report/gnuplot.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/wait.h>
#include <unistd.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/plot.h"
#include "analysis/show/report/svg.h"
#include "base/error.h"
#include "base/packaged.h"
#include "base/plain_file.h"
#include "base/process.h"
#include "base/text.h"

namespace parajoule::report {
namespace {

constexpr const char* script_name = "figures.gnuplot";
constexpr const char* gnuplot_output_name = "gnuplot.said";

constexpr std::array<int, mark_shapes> point_types = {7, 5, 9, 13, 11, 6, 4, 8, 12, 10, 15};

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

/// Left to itself, gnuplot goes on to the next power of ten, and writes no other numbers.
std::string axis_commands(char name, const PlotAxis& axis) {
  const std::string range =
      fmt::format("set {}range [{:.6g}:{:.6g}]\n", name, axis.least, axis.most);
  if (axis.ticks.empty()) return range;
  return range + fmt::format("set {}tics ({:.6g})\n", name, fmt::join(axis.ticks, ", "));
}

std::string style_of(const Figure& figure, std::size_t place) {
  const Curve& curve = figure.curves[place];
  const CurveStyle style = curve_style(figure, place);
  const int mark = point_types[style.mark];
  const std::string title =
      style.in_key ? "title " + in_quotes(key_name(curve.name, figure)) : "notitle";
  if (!curve.line)
    return fmt::format("using 1:2:3 {} with yerrorbars lw 1.3 lc rgb '{}' pt {} ps 0.8", title,
                       style.colour, mark);
  if (!curve.solid)
    return fmt::format("using 1:2 {} with lines lw 1.5 dt 2 lc rgb '{}'", title, style.colour);
  return fmt::format("using 1:2 {} with {} lw 1.3{} lc rgb '{}'", title,
                     curve.dots ? fmt::format("linespoints pt {} ps 0.4", mark) : "lines",
                     style.dashes == 0 ? "" : fmt::format(" dt {}", style.dashes), style.colour);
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
void require_whole(const Figure& figure, const std::string& svg,
                   const std::filesystem::path& folder) {
  const std::filesystem::path picture = folder / (figure.id + ".png");
  std::error_code failed;
  const auto bytes = std::filesystem::file_size(picture, failed);
  if (svg.find("</svg>") == std::string::npos || failed || bytes == 0)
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

/// Returns what is left out. pip cannot install gnuplot, so a report must do without it.
std::string draw_without_gnuplot(std::span<Figure* const> figures,
                                 const std::filesystem::path& folder) {
  bool maps = false;
  for (Figure* figure : figures) {
    std::error_code failed;
    std::filesystem::remove(folder / (figure->id + ".png"), failed);  // of a gnuplot that failed
    maps = maps || figure->maps;
    if (figure->maps || !drawable(*figure)) continue;
    written(folder / (figure->id + ".svg"), figure->svg);
  }
  return fmt::format("{}PNG copies of the figures are left out", maps ? "maps and " : "");
}

/// A string of exactly these bytes. gnuplot 5.4 misreads doubled apostrophes in single quotes. In
/// double quotes it would run what stands in backquotes, so those and the @ of macros are written
/// in octal. After a leading 0, it reads three more digits.
std::string bytes_in_quotes(std::string_view bytes) {
  std::string safe = "\"";
  for (const char letter : bytes) {
    if (letter == '"') safe += '\\';
    const int code = static_cast<unsigned char>(letter);
    if (code < ' ')
      safe += fmt::format("\\{:04o}", code);
    else if (letter == '\\' || letter == '`' || letter == '@')
      safe += fmt::format("\\{:o}", code);
    else
      safe += letter;
  }
  return safe + '"';
}

}  // namespace

std::string in_quotes(std::string_view text) { return bytes_in_quotes(printable(text)); }

std::string script_of(const Figure& figure, const std::string& terminal, const std::string& file) {
  std::string text =
      fmt::format("reset\nset terminal {}\nset output {}\n", terminal, bytes_in_quotes(file));
  if (figure.maps) return text + commands_of(*figure.maps) + "unset output\n";
  text +=
      "set encoding utf8\nset key above left vertical maxcols 1 reverse Left samplen 2\n"
      "set grid lc rgb '#e4e8ec' lw 1 lt 1\nset border 3 lc rgb '#57606a'\n"
      "set tics nomirror\n";
  text += fmt::format("set xlabel {}\nset ylabel {}\n", in_quotes(figure.x), in_quotes(figure.y));
  if (figure.log_x) text += "set logscale x\n";
  if (figure.log_y) text += "set logscale y\n";
  text += axis_commands('x', x_axis(figure)) + axis_commands('y', y_axis(figure));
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

std::vector<std::string> files_drawn_for(std::span<Figure* const> figures) {
  std::vector<std::string> names = {script_name, gnuplot_output_name};
  for (const Figure* figure : figures)
    names.insert(names.end(), {figure->id + ".svg", figure->id + ".png"});
  return names;
}

std::string draw(std::span<Figure* const> figures, const std::filesystem::path& folder) {
  std::error_code failed;
  std::filesystem::create_directories(folder, failed);
  if (failed)
    throw base::Error(base::Fault::environment, fmt::format("cannot make the folder '{}': {}",
                                                            folder.string(), failed.message()));
  std::string script;
  for (Figure* figure : figures) {
    if (figure->drawing) {
      figure->svg = inline_svg(*figure->drawing);
      written(folder / (figure->id + ".svg"), svg_file(*figure->drawing));
    }
    if (!drawable(*figure)) continue;
    if (!figure->maps) figure->svg = svg_of(*figure);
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
  const auto commands = written(folder / script_name, script);
  const auto said = folder / gnuplot_output_name;
  const int status = run_gnuplot(commands.string(), said.string());
  std::string words = base::text_if_any(said);
  std::filesystem::remove(said, failed);
  if (status == 127)
    return draw_without_gnuplot(figures, folder) +
           ": they need gnuplot (Debian: gnuplot-nox; conda-forge: gnuplot)";
  if (status == 0) {
    for (Figure* figure : figures) {
      if (!drawable(*figure)) continue;
      const std::string svg = inside_html(well_formed(folder / (figure->id + ".svg")));
      require_whole(*figure, svg, folder);
      if (figure->maps) figure->svg = svg;
    }
    return {};
  }
  return fmt::format("{}: gnuplot failed: {}", draw_without_gnuplot(figures, folder),
                     base::without_controls(words).substr(0, 300));
}

}  // namespace parajoule::report

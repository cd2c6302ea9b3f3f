#include "parallel/schedule/drawing.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

namespace parajoule::schedule {
namespace {

/// Labels name the stage only where the row does not.
class Labels {
 public:
  explicit Labels(const Timeline& timeline) {
    for (std::size_t rank = 0; rank < timeline.ranks.size(); ++rank)
      for (const auto& entry : timeline.ranks[rank])
        with_stage_ = with_stage_ || entry.action.stage != int(rank);
    for (const auto& row : timeline.ranks)
      for (const auto& [action, begin, end] : row)
        if (end > begin) scale_ = std::max(scale_, double(of(action).size() + 1) / (end - begin));
  }

  std::string of(Action action) const {
    return with_stage_ ? action.text() : fmt::format("{}{}", char(action.pass), action.microbatch);
  }
  /// The letters for each unit of time at which all labels fit.
  double scale() const { return scale_; }

 private:
  bool with_stage_ = false;
  double scale_ = 0;
};

/// The column up to `end` at which the rows can break without cutting a label.
std::size_t break_before(const std::vector<std::string>& rows, std::size_t end) {
  const auto in_label = [](char letter) { return letter >= '0'; };
  for (std::size_t at = end; at + 12 > end; --at)
    if (std::ranges::none_of(rows, [&](const std::string& row) {
          return at < row.size() && in_label(row[at - 1]) && in_label(row[at]);
        }))
      return at;
  return end;
}

const char* colour_of(Pass pass) {
  if (pass == Pass::forward) return "#9ecae9";
  return pass == Pass::weights ? "#a5d9b5" : "#f5c173";
}

}  // namespace

std::string text_drawing(const Timeline& timeline, std::size_t columns) {
  const Labels labels(timeline);
  const std::size_t digits = fmt::formatted_size("{}", timeline.ranks.size() - 1);
  const std::size_t width = std::max<std::size_t>(columns, 40) - digits - 7;
  const double bands = std::ceil(timeline.makespan() * labels.scale() / double(width));
  if (bands * double(timeline.ranks.size() + 1) > 400) return {};
  const auto column = [&](double time) { return std::size_t(std::lround(time * labels.scale())); };
  std::vector<std::string> rows;
  for (const auto& entries : timeline.ranks) {
    std::string& row = rows.emplace_back();
    for (const auto& [action, begin, end] : entries) {
      if (end == begin) continue;
      row.resize(column(begin), '.');
      row += labels.of(action);
      row.resize(column(end) - 1, '-');
      row += ' ';
    }
    row.resize(column(timeline.makespan()) - 1, '.');
  }
  std::string text;
  for (std::size_t begin = 0, end = 0; begin < rows.front().size(); begin = end) {
    end = break_before(rows, begin + width);
    for (std::size_t rank = 0; rank < rows.size(); ++rank) {
      text += fmt::format("rank {:>{}}  {}", rank, digits, rows[rank].substr(begin, end - begin));
      text.resize(text.find_last_not_of(' ') + 1);
      text += '\n';
    }
    text += '\n';
  }
  return text;
}

std::string svg_drawing(const Timeline& timeline) {
  constexpr double left = 70, top = 10, row_height = 28, letter = 8;
  const Labels labels(timeline);
  const double makespan = timeline.makespan();
  const double width = std::clamp(makespan * labels.scale() * letter, 640.0, 4000.0);
  const double bottom = top + row_height * double(timeline.ranks.size());
  std::string svg = fmt::format(
      "<svg xmlns='http://www.w3.org/2000/svg' width='{0:.0f}' viewBox='0 0 {0:.0f} {1:.0f}' "
      "font-family='sans-serif' font-size='12' text-anchor='middle'>\n<rect width='100%' "
      "height='100%' fill='white'/>\n",
      left + width + 30, bottom + 28);
  const auto box = [&](double x, double y, double length, const char* colour,
                       const std::string& title) {
    svg += fmt::format(
        "<rect x='{:.2f}' y='{}' width='{:.2f}' height='24' fill='{}' stroke='white' "
        "stroke-width='{:.2f}'><title>{}</title></rect>\n",
        x, y, length, colour, std::min(1.0, length / 10), title);
  };
  const auto write = [&](double x, double y, const std::string& text) {
    svg += fmt::format("<text x='{:.2f}' y='{}'>{}</text>\n", x, y + 16, text);
  };
  for (std::size_t rank = 0; rank < timeline.ranks.size(); ++rank) {
    const double y = top + row_height * double(rank);
    write(left / 2, y, fmt::format("rank {}", rank));
    box(left, y, width, "#eeeeee", "idle");
    for (const auto& [action, begin, end] : timeline.ranks[rank]) {
      const double x = left + width * begin / makespan, length = width * (end - begin) / makespan;
      box(x, y, length, colour_of(action.pass),
          fmt::format("{}: {:g} to {:g}", action.text(), begin, end));
      if (const std::string label = labels.of(action); length >= letter * double(label.size()))
        write(x + length / 2, y, label);
    }
  }
  write(left, bottom, "0");
  write(left + width / 2, bottom,
        "time; F forward, B backward, I and W its parts for input and weights; grey is idle");
  write(left + width, bottom, fmt::format("{:g}", makespan));
  return svg + "</svg>\n";
}

}  // namespace parajoule::schedule

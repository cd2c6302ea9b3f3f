#include "runs/terminal/ending.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "runs/terminal/terminal.h"

namespace parajoule::terminal {
namespace {

constexpr std::size_t name_columns = 13;

/// A row with the number of lines that it has been given.
struct Placed {
  Ending::Row row;
  std::size_t lines = 1;
};

/// Shares out the lines. Answers and warnings each get a first line, then the rest; extras come
/// last.
class EndingLayout {
 public:
  EndingLayout(std::size_t columns, std::size_t lines)
      : width_(std::max(columns, 2 * name_columns) - name_columns), room_(lines - 1) {}

  /// Adds a row to `group`, unless it is empty or there is no room for it.
  void place(std::vector<Placed>& group, Ending::Row row) {
    row.text = shown(row.text);
    // The terminal breaks a verbatim row by itself.
    const std::size_t across = name_columns + width_;
    const std::size_t lines =
        row.verbatim ? (name_columns + columns_of(row.text) - 1) / across + 1 : 1;
    if (row.text.empty() || (lines > room_ && !group.empty())) return;
    constexpr std::size_t most = 3;  // however long the command is, the answer keeps its room
    room_ -= std::min(room_, group.empty() ? std::min(lines, most) : lines);
    group.push_back({std::move(row)});
  }

  /// Gives lines that are left over to the rows of `group` that are too long for one.
  void widen(std::vector<Placed>& group) {
    constexpr std::size_t most = 4;
    for (Placed& each : group) {
      if (each.row.verbatim) continue;
      each.lines = std::min({wrapped(each.row.text, width_).size(), most, room_ + 1});
      room_ -= each.lines - 1;
    }
  }

  /// Adds whole rows until one does not fit, because a later one may refer to it. Paths stand
  /// alone.
  void place_extras(std::vector<Placed>& group, const std::vector<Ending::Row>& extras) {
    bool is_full = false;
    for (const Ending::Row& row : extras) {
      if (row.verbatim) place(group, row);
      if (row.verbatim || row.text.empty()) continue;
      const std::string text = shown(row.text);
      const std::size_t lines = wrapped(text, width_).size();
      is_full = is_full || lines > room_;
      if (is_full) continue;
      room_ -= lines;
      group.push_back({{row.name, text}, lines});
    }
  }

  std::string text(const std::vector<Placed>& group) const {
    std::string text;
    for (const auto& [row, most] : group) {
      const auto lines = row.verbatim ? std::vector{row.text} : wrapped(row.text, width_);
      for (std::size_t i = 0; i < most; ++i) {
        const bool more = i + 1 == most && most < lines.size();
        text += fmt::format("{:<{}}{}\n", i == 0 ? row.name : "", name_columns,
                            more ? cut(lines[i] + ' ' + lines[i + 1], width_) : lines[i]);
      }
    }
    return text;
  }

 private:
  std::size_t width_;
  std::size_t room_;  // without the title
};

}  // namespace

std::string ending_text(const Ending& ending, Look look, std::size_t columns) {
  constexpr std::size_t most_warnings = 4, rule_columns = 78;
  EndingLayout layout(columns, most_ending_lines + ending.free_rows);
  std::vector<Placed> answer, warnings, unmetered, details;
  layout.place(details, {"details", ending.details, true});
  layout.place(unmetered, {ending.unmetered_name, ending.unmetered});
  for (const Ending::Row& row : ending.answer) layout.place(answer, row);
  for (const std::string& warning : ending.warnings)
    if (warnings.size() < most_warnings) layout.place(warnings, {"warning", warning});
  if (!warnings.empty() && warnings.size() < ending.warnings.size()) {
    const std::size_t more = ending.warnings.size() - warnings.size() + 1;
    warnings.back().row.text = fmt::format("{} more: see the details", more);
  }
  layout.widen(warnings);
  layout.widen(answer);
  layout.place_extras(answer, ending.extras);
  return rule_text(ending.title, std::min(columns, rule_columns), look) + layout.text(answer) +
         layout.text(warnings) + layout.text(unmetered) + layout.text(details);
}

std::string ending_text(const Ending& ending, int file_descriptor) {
  constexpr std::size_t usual = 80, widest = 100;
  return ending_text(ending, look_of(file_descriptor),
                     std::min(width_of(file_descriptor, usual), widest));
}

}  // namespace parajoule::terminal

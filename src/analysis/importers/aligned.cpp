#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "analysis/importers/old_run.h"
#include "analysis/importers/readers.h"
#include "base/text.h"

namespace parajoule::importers {
namespace aligned {
namespace {

using Words = std::vector<std::string_view>;

/// fmt::join would hand the null pointer of an empty cell to memcpy.
std::string with_bars(const Words& cells) {
  std::string line;
  for (std::size_t i = 0; i < cells.size(); ++i) (line += i > 0 ? "|" : "") += cells[i];
  return line;
}

/// `words` is filled anew.
void split_words(std::string_view line, Words& words) {
  words.clear();
  for (std::size_t begin = 0, end = 0; begin < line.size(); begin = ++end) {
    while (end < line.size() && line[end] != ' ') ++end;
    if (end > begin) words.emplace_back(line.data() + begin, end - begin);
  }
}

Words words_in(std::string_view line) {
  Words words;
  split_words(line, words);
  return words;
}

bool is_rule(std::string_view line) {
  return line.starts_with("--") && line.find_first_not_of("- ") == line.npos;
}

/// The cells below the dashes of `rule`; none if the line does not keep to these columns.
Words cells_under(std::string_view rule, std::string_view line) {
  Words cells;
  for (const std::string_view dashes : words_in(rule)) {
    const std::size_t begin = std::min(std::size_t(dashes.data() - rule.data()), line.size());
    const std::size_t end = begin + dashes.size();
    if (end < line.size() && line[end] != ' ') return {};
    cells.push_back(base::trimmed(line.substr(begin, dashes.size())));
  }
  return cells;
}

/// `17.batch` for `17.ba+` below job 17; empty if neither the rest nor the name shows the step.
std::string whole_step(std::string_view cut, std::string_view job, std::string_view name) {
  cut.remove_suffix(1);
  for (const std::string_view step : {"batch", "extern", "interactive"}) {
    std::string id = fmt::format("{}.{}", job, step);
    if (id.starts_with(cut) && (name == step || cut.size() > job.size() + 1)) return id;
  }
  return "";
}

/// sacct ends a cell that is too long with `+`. Half a list would give a wrong count.
void drop_cut_lists(const Words& head, Words& cells, std::set<std::string_view>& dropped) {
  for (std::size_t i = 0; i < cells.size(); ++i) {
    if (!cells[i].ends_with('+')) continue;
    if (head[i] == "State") cells[i].remove_suffix(1);
    if (head[i] != "AllocTRES" && head[i] != "NodeList") continue;
    cells[i] = "";
    dropped.insert(head[i]);
  }
}

std::optional<Separated> from_sacct(std::string_view names, Lines lines) {
  const std::size_t first = lines.number();
  std::string_view rule, job;
  if (!lines.next(rule)) return {};
  const Words head = cells_under(rule, names);
  const auto id = column(head, column(head, "JobID") ? "JobID" : "JobIDRaw");
  const auto name = column(head, "JobName");
  if (!id) return {};
  NumberedText out;
  out.put(first, with_bars(head));
  std::set<std::string_view> dropped;
  for (std::string_view line; lines.next(line);) {
    if (line == names || line == rule) continue;
    if (is_rule(line)) return {};  // a list with other columns follows
    Words cells = cells_under(rule, line);
    if (cells.empty() || cells[*id].find_first_of("0123456789") != 0) {
      out.put(lines.number(), line);  // the reader reports it
      continue;
    }
    std::string step;
    if (cells[*id].ends_with('+')) {
      step = whole_step(cells[*id], job, name ? cells[*name] : "");
      if (step.empty()) return {};
      cells[*id] = step;
    } else {
      job = cells[*id].substr(0, cells[*id].find('.'));
    }
    drop_cut_lists(head, cells, dropped);
    out.put(lines.number(), with_bars(cells));
  }
  Separated table{out.text() + '\n'};
  for (const std::string_view list : dropped)
    table.bad.push_back({0, fmt::format("{} is ignored where sacct cut it short; use -P", list)});
  return table;
}

/// Dates are `YYYYMMDD`, power is in watts, and `-` is a missing value (nvidia-smi(1), dmon).
std::optional<Separated> from_dmon(std::string_view names, Lines lines) {
  const Words head = words_in(names.substr(1));
  const auto date = column(head, "Date"), time = column(head, "Time");
  const auto gpu = column(head, "gpu"), power = column(head, "pwr");
  if (!date || !time || !gpu || !power) return {};
  NumberedText out;
  out.put(lines.number(), "timestamp, index, power.draw [W]");
  std::vector<BadLine> bad;
  Words cells;
  std::string row;
  std::string_view day;
  for (std::string_view line; lines.next(line);) {
    if (line.starts_with('#')) continue;
    split_words(line, cells);
    if (cells.size() != head.size() || cells[*date].size() != 8) {
      bad.push_back({lines.number(), "is not a complete line of nvidia-smi dmon"});
      continue;
    }
    // A row keeps the date of the one before while that is the same.
    if (std::exchange(day, cells[*date]) != cells[*date])
      row = fmt::format("{}/{}/{} ", day.substr(0, 4), day.substr(4, 2), day.substr(6));
    row.resize(std::string_view("2025/11/30 ").size());
    row.append(cells[*time]).push_back(',');
    row.append(cells[*gpu]).push_back(',');
    out.put(lines.number(), row.append(cells[*power] == "-" ? "[N/A]" : cells[*power]));
  }
  return Separated{out.text() + '\n', bad};
}

}  // namespace
}  // namespace aligned

std::optional<Separated> separated(std::string_view text) {
  constexpr std::size_t most_lines = 100;  // above the head
  Lines lines(text);
  for (std::string_view line; lines.next(line) && lines.number() <= most_lines;) {
    if (auto table = line.starts_with('#') ? aligned::from_dmon(line, lines) : std::nullopt)
      return table;
    Lines ahead = lines;
    std::string_view below;
    if (line.contains("JobID") && ahead.next(below) && aligned::is_rule(below))
      return aligned::from_sacct(line, lines);
  }
  return {};
}

}  // namespace parajoule::importers

#include "apps/cli/sweep_text.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/summary/energy_text.h"
#include "base/public_names.h"
#include "runs/launch/difference.h"

namespace parajoule::cli {
namespace {

struct Row {
  const study::Run* run = nullptr;
  int runs = 0;
  int done = 0;
};

/// In the order of the study, not in that of the runs.
std::map<std::size_t, Row> rows_of(const study::Program& program) {
  std::map<std::size_t, Row> rows;
  for (const study::Run& run : program.runs) {
    Row& row = rows[run.configuration];
    row.run = &run;
    ++row.runs;
    if (run.record) ++row.done;
  }
  return rows;
}

std::vector<std::string> keys_of(const study::Program& program) {
  std::vector<std::string> keys;
  for (const study::Run& run : program.runs)
    for (const study::Assignment& said : run.point.set)
      if (std::ranges::find(keys, said.key) == keys.end()) keys.push_back(said.key);
  return keys;
}

std::string configurations_text(const study::Program& program, terminal::Look look) {
  const auto keys = keys_of(program);
  std::vector<terminal::Table::Column> columns = {{.heading = "regime", .most = 40}};
  for (const std::string& key : keys)
    columns.push_back(
        {.heading = base::public_name(key), .align = terminal::Table::Align::right, .most = 24});
  columns.push_back({.heading = "runs", .align = terminal::Table::Align::right});
  columns.push_back({.heading = "done", .align = terminal::Table::Align::right});
  terminal::Table table(columns);
  for (const auto& [number, row] : rows_of(program)) {
    std::vector<std::string> cells = {fmt::format("{}", fmt::join(row.run->point.series, "; "))};
    for (const std::string& key : keys) {
      const auto said = std::ranges::find(row.run->point.set, key, &study::Assignment::key);
      cells.push_back(said == row.run->point.set.end() ? "-" : said->value);
    }
    cells.push_back(fmt::format("{}", row.runs));
    cells.push_back(fmt::format("{}", row.done));
    table.add(cells);
  }
  return table.text(look);
}

std::string refused_text(const study::Program& program) {
  std::string text;
  for (const study::Point& point : program.refused)
    text += summary::indented(
        fmt::format("cannot be run: {}: {}", study::spoken(point.set), point.refused));
  return text;
}

std::string earlier_text(const study::Program& program) {
  std::string text;
  for (const study::Earlier& earlier : program.earlier) {
    const study::Difference& changed = earlier.changed;
    const bool one = earlier.runs.size() == 1;
    const std::string why =
        changed.key.empty()
            ? fmt::format("{} settings that are no longer in the study", one ? "has" : "have")
            : fmt::format("had {}, but the study now has {} and runs {} again",
                          launch::setting_text(changed.key, changed.here),
                          launch::setting_text(changed.key, changed.there), one ? "it" : "them");
    text += summary::indented(fmt::format(
        "{} earlier run{} {}; {} kept, but left out of the study's report", earlier.runs.size(),
        one ? "" : "s", why, one ? "its record is" : "their records are"));
  }
  return text;
}

}  // namespace

std::string study_text(const study::Study& study, const study::Program& program,
                       terminal::Look look) {
  const auto done =
      std::ranges::count_if(program.runs, [](const study::Run& run) { return bool(run.record); });
  std::string text = fmt::format("{}: {} runs in {}, {} done\n", terminal::shown(study.name),
                                 program.runs.size(), study.folder.string(), done);
  if (!program.runs.empty()) text += '\n' + configurations_text(program, look);
  for (const std::string& more : {refused_text(program), earlier_text(program)})
    if (!more.empty()) text += '\n' + more;
  return text;
}

}  // namespace parajoule::cli

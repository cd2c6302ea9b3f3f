#include "analysis/summary/rehearsal_summary.h"

#include <algorithm>
#include <cstdlib>
#include <optional>

#include <fmt/format.h>

#include "analysis/metrics/run_account.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/summary.h"
#include "metering/store/reader.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

std::string setting(const store::Reader& record, std::string_view key) {
  return record.setting(key).value_or("-");
}

std::optional<double> setting_number(const store::Reader& record, std::string_view key) {
  const auto text = record.setting(key);
  if (!text) return {};
  char* end = nullptr;
  const double value = std::strtod(text->c_str(), &end);
  return end != text->c_str() && *end == '\0' ? std::optional(value) : std::nullopt;
}

std::string seconds(const std::optional<double>& value) {
  return value ? terminal::spoken(base::Seconds(*value)) : "-";
}

terminal::Table head(const store::Reader& record, std::string_view show_again) {
  terminal::Table table({{}, {}});
  const auto add = [&](const std::string& name, std::string_view text) {
    bool first = true;
    for (const std::string& part : terminal::wrapped(terminal::shown(text), most_columns - 12)) {
      table.add({first ? name : "", part});
      first = false;
    }
  };
  const store::Run& run = record.run();
  add("run", fmt::format("{} ({})", run.name, run.id));
  add("state", "rehearsed: all numbers are simulated, nothing was trained or measured");
  add("started", terminal::spoken_utc(run.started_utc));
  add("command", command_text(run.command));
  add("show again", show_again);
  return table;
}

terminal::Table work(const store::Reader& record) {
  terminal::Table table({{}, {.align = terminal::Table::Align::right}});
  table.add({"model", setting(record, "model")});
  table.add({"strategy", setting(record, "strategy")});
  table.add({"machine", setting(record, "machine")});
  table.add({"ranks", setting(record, "rehearsal.ranks")});
  table.add({"ranks per node", setting(record, "rehearsal.ranks_per_node")});
  table.add({"steps per rank", setting(record, "rehearsal.steps")});
  table.add({"time per step", seconds(setting_number(record, "rehearsal.seconds_per_step"))});
  table.add({"exposed communication per step",
             seconds(setting_number(record, "rehearsal.exposed_seconds_per_step"))});
  const auto bytes = setting_number(record, "rehearsal.bytes_per_step");
  table.add({"bytes sent per rank and step", bytes ? terminal::rounded(*bytes) : "-"});
  const auto run = setting_number(record, "rehearsal.whole_run_seconds");
  if (!run) return table;
  const base::Joules energy{
      setting_number(record, "rehearsal.whole_run_device_joules").value_or(0) +
      setting_number(record, "rehearsal.whole_run_host_joules").value_or(0)};
  table.add({"time of the whole run", seconds(run)});
  table.add({"energy of the whole run", terminal::watt_hours(energy) + " Wh"});
  return table;
}

terminal::Table energies(const metrics::StretchAccount& whole) {
  terminal::Table table({{}, {.align = terminal::Table::Align::right}, {}});
  for (const energy::NodeAccount& node : whole.nodes)
    for (const energy::SourceAccount& source : node.sources)
      if (source.energy)
        table.add({source.description.device, terminal::watt_hours(*source.energy) + " Wh",
                   source.description.formula.value_or("")});
  return table;
}

}  // namespace

std::string rehearsal_summary(const store::Reader& record, std::string_view show_again,
                              terminal::Look look) {
  const metrics::RunAccount account = metrics::account_of(record);
  std::vector<std::string> notes;
  for (const store::Note& note : account.notes)
    if (note.text != store::word_for(account.summary.standing)) notes.push_back(note.text);
  return head(record, show_again).text(look) + section("simulated", work(record).text(look), look) +
         section("energy, simulated", energies(account.whole).text(look), look) +
         section("how far to trust it", lines_text(notes), look);
}

}  // namespace parajoule::summary

#include "analysis/summary/summary.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/metrics/record_ranks.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/quality.h"
#include "analysis/summary/training.h"
#include "metering/store/reader.h"
#include "metering/store/tables.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

constexpr std::size_t most_notes = 8;
constexpr std::size_t most_bad_samples = 3;
using Align = terminal::Table::Align;

/// The last words of a run that failed: `failed`, and why.
std::string failure_text(const std::vector<store::Note>& notes) {
  const std::string failed = std::string(store::word_for(store::Standing::failed));
  const auto last = std::find_if(notes.rbegin(), notes.rend(), [&](const store::Note& note) {
    return note.severity == store::Severity::error && note.text.starts_with(failed + ": ");
  });
  return last == notes.rend() ? failed : last->text;
}

/// One line of the comparison of the whole run with its settled part.
struct Line {
  std::string name;
  std::function<std::string(const metrics::StretchAccount&)> value;
};

using Number = std::function<std::optional<double>(const metrics::StretchAccount&)>;

Line line(std::string name, Number number) {
  return {std::move(name), [number = std::move(number)](const metrics::StretchAccount& account) {
            const std::optional<double> value = number(account);
            return value ? terminal::rounded(*value) : std::string("-");
          }};
}

Number of_figures(double energy::Figures::*number) {
  return [number](const metrics::StretchAccount& account) {
    return account.figures ? std::optional(*account.figures.*number) : std::nullopt;
  };
}

using OfLabel = std::optional<energy::Intensity> energy::Figures::*;

Number per_device_hour(OfLabel label) {
  return [label](const metrics::StretchAccount& account) -> std::optional<double> {
    if (!account.figures || !(*account.figures.*label)) return {};
    return (*account.figures.*label)->kilowatt_hours_per_device_hour;
  };
}

Number per_1000_samples(OfLabel label) {
  return [label](const metrics::StretchAccount& account) -> std::optional<double> {
    if (!account.figures || !(*account.figures.*label)) return {};
    return (*account.figures.*label)->watt_hours_per_1000_samples;
  };
}

std::vector<Line> work_lines(const metrics::RunAccount& account) {
  using energy::Figures;
  std::vector<Line> lines = {
      {"wall time", [](const auto& s) { return terminal::spoken(s.work.length()); }},
      {"devices (ranks that train)", [](const auto& s) { return std::to_string(s.work.devices); }},
      {"training samples", [](const auto& s) { return std::to_string(s.work.samples); }},
      line("device hours", of_figures(&Figures::device_hours)),
      line("samples per device hour", of_figures(&Figures::samples_per_device_hour)),
      line("passes per device hour", of_figures(&Figures::passes_per_device_hour)),
      {"energy measured", [](const auto& s) { return total_text(s.totals.measured); }},
      {"energy modelled", [](const auto& s) { return total_text(s.totals.modelled); }},
      line("kWh per device hour measured", per_device_hour(&Figures::measured)),
      line("kWh per device hour modelled", per_device_hour(&Figures::modelled)),
      line("Wh per 1000 samples measured", per_1000_samples(&Figures::measured)),
      line("Wh per 1000 samples modelled", per_1000_samples(&Figures::modelled)),
  };
  if (!account.whole.tokens) return lines;
  lines.push_back({"training tokens",
                   [](const auto& s) { return fmt::format("{:.0f}", s.tokens.value_or(0)); }});
  lines.push_back({"energy per token", [](const auto& s) {
                     return s.tokens ? energy_per_token(s.totals, *s.tokens) : "-";
                   }});
  return lines;
}

std::vector<Line> share_lines(const store::Stretch& work) {
  std::vector<Line> lines;
  for (std::size_t i = 0; i < work.shares.size(); ++i)
    lines.push_back(
        {with_spaces(work.shares[i].phase), [i](const metrics::StretchAccount& account) {
           const auto& shares = account.work.shares;
           return i < shares.size() ? terminal::percent(shares[i].fraction) : std::string("-");
         }});
  return lines;
}

terminal::Table compared(const metrics::RunAccount& account, const std::vector<Line>& lines) {
  std::vector<terminal::Table::Column> columns = {{}, {.align = Align::right}};
  if (account.settled) {
    columns[1].heading = "whole run";
    const std::int64_t left_out = account.summary.settling_steps;
    columns.push_back({.heading = left_out == 1
                                      ? "without the first step"
                                      : fmt::format("without the first {} steps", left_out),
                       .align = Align::right});
  }
  terminal::Table table(columns);
  for (const Line& line : lines) {
    std::vector<std::string> cells = {line.name, line.value(account.whole)};
    if (account.settled) cells.push_back(line.value(*account.settled));
    table.add(cells);
  }
  return table;
}

/// Warnings and errors, the first ones of many.
std::string notes_text(const std::vector<store::Note>& notes, std::size_t most) {
  std::string text;
  std::size_t shown_notes = 0;
  std::size_t left = 0;
  for (const store::Note& note : notes) {
    if (note.severity == store::Severity::note) continue;
    if (++shown_notes > most) {
      ++left;
      continue;
    }
    const std::string rank = note.rank ? fmt::format(" rank {}:", *note.rank) : "";
    text += indented(fmt::format("{} at {},{} {}", store::text_of(note.severity),
                                 terminal::spoken(note.seconds), rank, note.text));
  }
  if (left > 0) text += fmt::format("{} more in the table `note` of the record\n", left);
  return text;
}

/// Of many ranks, only those with the least and the most are shown.
std::string memory_text(const std::map<int, std::int64_t>& peaks, terminal::Look look) {
  constexpr std::size_t most_ranks = 8;
  const auto [least, most] =
      std::ranges::minmax_element(peaks, {}, [](const auto& peak) { return peak.second; });
  terminal::Table table({{}, {.align = Align::right}});
  for (const auto& [rank, bytes] : peaks) {
    const std::string amount = terminal::amount(double(bytes), "B");
    if (peaks.size() <= most_ranks)
      table.add({fmt::format("rank {}", rank), amount});
    else if (rank == least->first || rank == most->first)
      table.add(
          {fmt::format("rank {} ({})", rank, rank == most->first ? "most" : "least"), amount});
  }
  return table.text(look);
}

std::string bad_samples_text(const metrics::BadSamples& bad, terminal::Look look) {
  terminal::Table table({{}, {.align = Align::right}});
  const auto add = [&](std::string_view what, std::int64_t count) {
    if (count > 0) table.add({std::string(what), std::to_string(count)});
  };
  add("samples left out", bad.skipped);
  add("samples replaced by others", bad.replaced);
  add("damaged samples repaired by the decoder", bad.mended);
  return table.text(look) + notes_text(bad.notes, most_bad_samples);
}

}  // namespace

std::string state_text(const metrics::RunAccount& account) {
  const store::Summary& summary = account.summary;
  const std::string end = terminal::spoken(summary.whole.end);
  switch (summary.standing) {
    case store::Standing::running:
      return fmt::format("running; recorded {} so far", end);
    case store::Standing::stopped:
      if (summary.run.kind == store::Kind::import && !account.notes.empty())
        return account.notes.back().text;
      return "stopped; start the same experiment again to resume it";
    case store::Standing::killed:
      return fmt::format("killed; its record ends after {}", end);
    case store::Standing::unknown:
      return fmt::format("on another machine; was still running {} after its start", end);
    case store::Standing::failed:
      return failure_text(account.notes);
    case store::Standing::done:
      break;
  }
  return std::string(store::word_for(summary.standing));
}

std::string head_text(const store::Run& run, std::string_view state, std::string_view show_again,
                      terminal::Look look) {
  terminal::Table table({{}, {}});
  const auto add = [&](const std::string& name, std::string_view text) {
    bool first = true;
    for (const std::string& part : terminal::wrapped(terminal::shown(text), most_columns - 12)) {
      table.add({first ? name : "", part});
      first = false;
    }
  };
  add("run", fmt::format("{} ({})", run.name, run.id));
  add("state", state);
  add("started", terminal::spoken_utc(run.started_utc));
  add("command", command_text(run.command));
  if (!show_again.empty()) add("show again", show_again);
  return table.text(look);
}

std::string show_command(const std::filesystem::path& file, std::string_view id,
                         const std::filesystem::path& folder) {
  std::error_code unknown;
  const bool found_by_id =
      std::filesystem::equivalent(std::filesystem::absolute(file).parent_path(), folder, unknown);
  if (found_by_id && file.stem().string().ends_with(id))
    return fmt::format("parajoule runs show {}", id);
  std::string quoted;
  for (const char c : file.string()) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return fmt::format("parajoule runs show '{}'", quoted);
}

GpuUse gpu_use_in(const store::Reader& record) {
  const auto device = record.setting("device_used");
  if (device == "cpu" &&
      std::ranges::count(record.rows<store::Source>(), "gpu", &store::Source::device_kind) > 0)
    return {.text = "trained on CPUs; the energy includes idle GPUs"};
  if (device != "cuda") return {};
  std::set<std::string> names;
  std::set<std::string> ranks;  // Servers have no GPU, and may lie between the others.
  for (const auto& [key, value, origin] : record.rows<store::Setting>())
    if (key.starts_with("rank.") && key.ends_with(".gpu_name") && ranks.insert(key).second)
      names.insert(terminal::shown(value));
  const std::size_t count = ranks.size();
  GpuUse use{.trained = true, .peak_bytes = metrics::gpu_peaks_in(record)};
  if (count > 0)
    use.text = fmt::format("trained on {} GPU{} ({})", count, count == 1 ? "" : "s",
                           fmt::join(names, ", "));
  return use;
}

std::string summary_text(const metrics::RunAccount& account, std::string_view show_again,
                         terminal::Look look, const GpuUse& gpus) {
  const store::Stretch& work = account.whole.work;
  std::string text = head_text(account.summary.run, state_text(account), show_again, look);
  if (!gpus.text.empty()) text += section("device", indented(gpus.text), look);
  text += section("quality", quality_text(account.summary.scores, look), look);
  text += section("forecasts, one step ahead", skill_text(account.summary.scores, look), look);
  text += section("work and energy", compared(account, work_lines(account)).text(look), look);
  text += section("energy by source",
                  sources_text(account.whole, look) + lines_text(account.metering_cost), look);
  text +=
      section("whole nodes, not added to the totals above", wholes_text(account.whole, look), look);
  text += section("modelled, because there is no sensor", lines_text(account.unmeasured), look);
  text += section("neither measured nor modelled", lines_text(account.unmetered), look);
  text +=
      section("by the rules of the study (Huber et al.)", study_text(account.study, look), look);
  text += section("share of the time of all ranks", compared(account, share_lines(work)).text(look),
                  look);
  text += section(gpus.trained ? "peak host memory, measured" : "peak memory, measured",
                  memory_text(account.summary.peak_bytes, look), look);
  text += section("peak GPU memory in tensors, measured", memory_text(gpus.peak_bytes, look), look);
  text += section("bad samples", bad_samples_text(account.bad_samples, look), look);
  text += section("warnings and errors", notes_text(account.notes, most_notes), look);
  return text;
}

}  // namespace parajoule::summary

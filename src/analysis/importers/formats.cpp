#include "analysis/importers/formats.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "analysis/importers/old_run.h"
#include "analysis/importers/perun.h"
#include "analysis/importers/readers.h"
#include "analysis/results/study_csv.h"
#include "base/error.h"
#include "base/fnv.h"
#include "base/plain_file.h"
#include "base/tables/clean.h"
#include "base/tables/text.h"

namespace parajoule::importers {
namespace {

// What the columns of other tools' tables hold, for tables/clean.h. A number or a time that a
// reader of a format takes has to be listed here, or it reaches the reader as the spreadsheet wrote
// it.

namespace layout_columns {

using enum tables::Holds;

constexpr tables::Column of_nvidia_smi[] = {
    {"timestamp", log_time},          {"power*", number, "W"},
    {"enforced.power*", number, "W"}, {"temperature*", number},
    {"utilization*", number, "%"},    {"memory*", number, "MiB"},
    {"clocks.*", number, "MHz"},      {"fan.speed", number, "%"},
    {"gpu_power_w", number, "W"},     {"*"}};

constexpr tables::Column of_zeus[] = {{"start_time", seconds},
                                      {"window_name"},
                                      {"elapsed_time", number, "s"},
                                      {"*_energy", number, "J"}};

constexpr tables::Column of_code_carbon[] = {{"timestamp", time},
                                             {"duration", number, "s"},
                                             {"emissions", number},
                                             {"emissions_rate", number},
                                             {"*_power", number, "W"},
                                             {"*_energy", number, "kWh"},
                                             {"energy_consumed", number, "kWh"},
                                             {"water_consumed", number},
                                             {"cpu_count", number},
                                             {"gpu_count", number},
                                             {"ram_total_size", number},
                                             {"pue", number},
                                             {"wue", number},
                                             {"*"}};

/// sacct writes points alone, and units behind `ConsumedEnergy` that are its own.
constexpr tables::Column of_sacct[] = {
    {"JobID"},          {"JobIDRaw"},  {"JobName"},
    {"Start", time},    {"End", time}, {"Submit", time},
    {"Eligible", time}, {"Elapsed"},   {"ElapsedRaw", number, "s"},
    {"AllocNodes"},     {"NNodes"},    {"NodeList"},
    {"AllocTRES"},      {"ReqTRES"},   {"ConsumedEnergyRaw", number, "J"},
    {"ConsumedEnergy"}, {"State"},     {"ExitCode"},
    {"Restarts"},       {"NTasks"},    {"AllocCPUS"},
    {"NCPUS"},          {"Partition"}, {"Account"},
    {"User"},           {"Cluster"}};

}  // namespace layout_columns

constinit const tables::Layout nvidia_smi_layout{.columns = layout_columns::of_nvidia_smi,
                                                 .is_head = is_nvidia_smi,
                                                 .units = true,
                                                 .grows = true};
constinit const tables::Layout zeus_layout{.columns = layout_columns::of_zeus, .is_head = is_zeus};
constinit const tables::Layout code_carbon_layout{.columns = layout_columns::of_code_carbon,
                                                  .is_head = is_code_carbon};
constinit const tables::Layout sacct_layout{
    .columns = layout_columns::of_sacct, .is_head = is_sacct, .separator = '|'};

/// For the beginning of a file that a known tool wrote in a form that cannot be imported: the cause
/// and the remedy, to follow the file's name. Empty for other files.
std::string near_miss(std::string_view head) {
  const auto has = [&](std::string_view word) { return head.contains(word); };
  const std::string sacct =
      "; run sacct -DP -o "
      "JobID,JobName,State,Start,ElapsedRaw,AllocNodes,AllocTRES,NodeList,ConsumedEnergyRaw";
  if (has("JobID") && !has("ConsumedEnergy"))
    return "looks like a list of sacct without a column of energy" + sacct;
  if (is_aligned_sacct(head))
    return "is from sacct without -P, which cuts job numbers and GPU counts short" + sacct;
  if (head.starts_with('{') && has("\"jobs\"") && (has("slurm") || has("\"job_id\"")))
    return "is from sacct --json" + sacct;
  if (head.starts_with('{') && has("\"creation_dt\""))
    return "is a JSON export of perun; import the HDF5 file in perun_results instead";
  if (head.starts_with('#') && has(" gpu ") && has(" pwr "))
    return "is from nvidia-smi dmon without dates or times; run nvidia-smi dmon -o DT";
  if (head.starts_with('#') && has(" gpu ") && has(" Idx "))
    return "is from nvidia-smi, but has no column pwr; run nvidia-smi dmon -o DT";
  const std::string query =
      "; run nvidia-smi --query-gpu=timestamp,uuid,name,power.draw --format=csv -l 1";
  if (has("NVIDIA-SMI") || has("NVSMI LOG"))
    return "has fewer than ten reports of nvidia-smi with a time and a power" + query;
  for (const char* field : {"utilization.gpu", "utilization.memory", "memory.used", "memory.free",
                            "temperature.gpu", "clocks.current", "power.limit", "pci.bus_id"})
    if (has(field) && !has("power.draw"))
      return "looks like a log of nvidia-smi, but has no column power.draw" + query;
  for (const std::string name : {"duration", "energy_consumed"})
    if (has("project_name") && has("emissions") && !has(name))
      return "looks like emissions.csv of CodeCarbon, but has no column " + name;
  std::string_view line;
  std::vector<std::string_view> cells;
  if (!Lines(head).next(line)) return "";
  split(line, ',', cells);
  if (column(cells, "device_group") && column(cells, "sensor"))
    return "is a CSV export of perun; import the HDF5 file in perun_results instead";
  const auto is_gpu_time = [](std::string_view cell) {
    return cell.find('/') == 4 && moment_of(cell);
  };
  if (cells.size() > 1 && std::ranges::any_of(cells, is_gpu_time))
    return "looks like a log of nvidia-smi with noheader; add the fields of the query as its first "
           "line, such as timestamp,index,power.draw";
  if (std::ranges::count(line, '|') >= 2 && line.find_first_of("0123456789") == 0)
    return "looks like a list of sacct with --noheader; add the fields as its first line, such as "
           "JobID|Elapsed|ConsumedEnergyRaw";
  return "";
}

constexpr Format all[] = {
    {"perun", "perun's HDF5", read_perun, is_hdf5},
    {"nvidia-smi", "CSV of nvidia-smi --query-gpu", read_nvidia_smi, {}, &nvidia_smi_layout},
    {"zeus", "the log of a ZeusMonitor", read_zeus, {}, &zeus_layout},
    {"codecarbon", "emissions.csv of CodeCarbon", read_code_carbon, {}, &code_carbon_layout},
    {"sacct", "sacct -P with ConsumedEnergyRaw and ElapsedRaw", read_sacct, {}, &sacct_layout},
    {"mlperf", "power log of MLPerf", read_mlperf, is_mlperf},
    {"published", "CSV of published runs (docs/report.md)", read_study, {}, &results::runs_layout}};

constexpr std::size_t head_bytes = 64 << 10;
constexpr std::size_t most_bytes = std::size_t(4) << 30;

/// FNV-1a over 64 bits: tells contents apart, not forgeries.
std::string fingerprint_of(std::string_view bytes) {
  return fmt::format("{:016x}", base::fnv1a(bytes));
}

std::string known() {
  std::string text = "a trace of PyTorch's profiler";
  for (const Format& format : all) text += "; " + std::string(format.what);
  return text;
}

const Format* format_in(std::string_view text) {
  const std::string_view head = text.substr(0, head_bytes);
  const auto found = std::ranges::find_if(all, [&](const Format& each) {
    return each.table ? tables::is_table(text, *each.table) : each.fits(head);
  });
  return found == std::end(all) ? nullptr : &*found;
}

}  // namespace

std::span<const Format> formats() { return all; }

const Format* format_of(std::string_view bytes) {
  if (is_hdf5(bytes)) return format_in(bytes);
  return format_in(tables::Text(bytes, "the file", format_in).view());
}

Imported read(std::string_view bytes, const std::string& path, double zone,
              const tables::Notation& notation) {
  std::optional<tables::Text> text;
  if (!is_hdf5(bytes)) text.emplace(bytes, path, format_in);
  Content content{.bytes = text ? text->view() : bytes, .path = path, .zone = zone};
  const Format* format = format_in(content.bytes);
  const std::string_view head = content.bytes.substr(0, head_bytes);
  std::optional<Separated> columns =
      format ? untangled(content.bytes, format->name) : separated(content.bytes);
  if (!format && !columns) columns = from_nvidia_smi_reports(content.bytes);
  if (columns) {
    content.bytes = columns->text;
    format = format_in(content.bytes);
  }
  if (auto file = format ? std::nullopt : read_without_header(content))
    return {std::ranges::find(all, "nvidia-smi", &Format::name), std::move(*file),
            fingerprint_of(bytes), content.zone_used};
  if (const std::string why = format ? "" : near_miss(head); !why.empty())
    throw base::Error(base::Fault::input, fmt::format("'{}' {}", path, why));
  if (!format)
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' {}; supported formats: {}", path,
                                  bytes.empty() ? "is empty" : "has an unknown format", known()));
  std::optional<tables::Clean> table;
  if (format->table)
    table =
        tables::clean(content.bytes, *format->table, text->notation(notation), text->place(path));
  if (table) content.bytes = table->text;
  Imported imported{format, format->read(content), fingerprint_of(bytes)};
  imported.zone_used = content.zone_used;
  if (text && text->place(path) != path)
    imported.file.bad.push_back({0, text->place("only one of its sheets is read")});
  if (table)
    for (tables::Passed& line : table->passed)
      imported.file.bad.push_back({line.line, std::move(line.why)});
  if (columns)
    imported.file.bad.insert(imported.file.bad.end(), columns->bad.begin(), columns->bad.end());
  return imported;
}

Imported read(const std::filesystem::path& file, double zone, const tables::Notation& notation) {
  return read(base::plain_text(file, most_bytes), file.string(), zone, notation);
}

}  // namespace parajoule::importers

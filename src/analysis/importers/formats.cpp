#include "analysis/importers/formats.h"

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <zlib.h>

#include "analysis/importers/old_run.h"
#include "analysis/importers/perun.h"
#include "analysis/importers/power_log.h"
#include "analysis/importers/readers.h"
#include "analysis/results/study_csv.h"
#include "base/error.h"
#include "base/fnv.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/tables/clean.h"
#include "base/tables/mapped_file.h"
#include "base/tables/text.h"
#include "base/tables/time_series.h"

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
  if (has("power_consumption(kWh)") && has("CO2_emissions(kg)"))
    return "is from eco2AI, whose files are not read; write its energies and hours as a CSV of "
           "runs (docs/report.md)";
  if (has(":::MLLOG") && has("interconnect_power_est"))
    return "is MLPerf's estimate of a switch's power, which has no readings; import the nodes' "
           "power logs";
  if (has(":::MLLOG"))
    return "is a log of MLPerf without power readings; import the nodes' power logs";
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
    {"nvidia-smi",
     "CSV of nvidia-smi --query-gpu",
     read_nvidia_smi,
     {},
     &nvidia_smi_layout,
     latest_nvidia_smi_header},
    {"zeus", "the log of a ZeusMonitor", read_zeus, {}, &zeus_layout},
    {"codecarbon", "emissions.csv of CodeCarbon", read_code_carbon, {}, &code_carbon_layout},
    {"sacct", "sacct -P with ConsumedEnergyRaw and ElapsedRaw", read_sacct, {}, &sacct_layout},
    {"mlperf", "power log of MLPerf", read_mlperf, is_mlperf},
    {"published", "CSV of published runs (docs/report.md)", read_study, {}, &results::runs_layout}};

/// A file that no tool's reader takes may be this.
constexpr Format plain_log{"log", "a plain log of power or energy", nullptr, nullptr};

constexpr std::size_t head_bytes = 64 << 10;
constexpr std::size_t most_bytes = std::size_t(4) << 30;

std::string known() {
  std::string text = "a trace of PyTorch's profiler";
  for (const Format& format : all) text += "; " + std::string(format.what);
  return text + "; " + std::string(plain_log.what) + " (docs/tables.md)";
}

const Format* format_in(std::string_view text) {
  const std::string_view head = text.substr(0, head_bytes);
  const auto found = std::ranges::find_if(all, [&](const Format& each) {
    return each.table ? tables::is_table(text, *each.table) : each.fits(head);
  });
  return found == std::end(all) ? nullptr : &*found;
}

/// A file or a part of it on its way to the form in which its program writes it.
class PreparedText {
 public:
  /// Finds the format, which may be none.
  PreparedText(const FilePart& part, std::string path) : part_(part), path_(std::move(path)) {
    if (!is_hdf5(part.text)) text_.emplace(part.text, path_, format_in);
    bytes_ = original();
    format_ = format_in(bytes_);
    columns_ = format_ ? untangled(bytes_, format_->name) : separated(bytes_);
    if (!format_ && !columns_) columns_ = from_nvidia_smi_reports(bytes_);
    if (columns_) {
      bytes_ = columns_->text;
      format_ = format_in(bytes_);
      remarks_ = std::move(columns_->bad);
    }
    if (!format_) header_ = guessed_header(bytes_);
    if (!header_.empty()) take_as_log_without_header();
  }

  const Format* format() const { return format_; }

  /// Undoes what a spreadsheet did, and returns whether there was anything.
  bool clean(const tables::Notation& notation) {
    if (text_ && text_->place(path_) != path_)
      remarks_.push_back({0, text_->place("only one of its sheets is read")});
    if (!format_->table || !header_.empty()) return false;
    try {
      table_ =
          tables::clean(bytes_, *format_->table, text_->notation(notation), text_->place(path_));
    } catch (const base::Error& error) {
      throw with_line_of_file(error);
    }
    if (!table_) return false;
    bytes_ = table_->text;
    for (tables::Passed& line : table_->passed)
      remarks_.push_back({line.line, std::move(line.why)});
    return table_->own != nullptr;
  }

  base::Error refusal() const {
    if (const std::string why = near_miss(original().substr(0, head_bytes)); !why.empty())
      return {base::Fault::input, fmt::format("'{}' {}", path_, why)};
    return {base::Fault::input,
            fmt::format("'{}' {}; supported formats: {}", path_,
                        part_.text.empty() ? "is empty" : "has an unknown format", known())};
  }

  LogPart log_part() const { return {.text = bytes_, .own = part_.own, .header = header_}; }

  /// Adds what was wrong with the part's own lines to `bad`, and to the balance. The reader of the
  /// format must have seen the part.
  void settle(RowBalance& rows, std::vector<BadLine>& bad) const {
    const auto tell = [&](BadLine line) {
      if (line.line != 0) rows.leave_out(line.line);
      if (line.line == 0 ? !std::ranges::contains(bad, line.what, &BadLine::what)
                         : bad.size() < most_bad_lines)
        bad.push_back(std::move(line));
    };
    for (const BadLine& remark : remarks_)
      if (remark.line == 0 || part_.own.contains(remark.line))
        tell({remark.line == 0 ? 0 : part_.own.in_file(remark.line), remark.what});
    if (!text_) return;
    Lines lines(columns_ && columns_->has_all_rows ? std::string_view(columns_->text) : original());
    // A quoted cell may go on in the next line, which is then no row of its own.
    const bool may_join_lines = table_ && table_->own;
    bool is_within_quotes = false;
    for (std::string_view line; lines.next(line);) {
      const std::size_t number = part_.own.in_file(lines.number());
      if (!is_within_quotes && part_.own.contains(lines.number()) && !rows.settle(number, line))
        tell({number,
              fmt::format("left out, because it is not understood: '{}'", base::shown(line, 40))});
      if (may_join_lines && std::ranges::count(line, '"') % 2 == 1)
        is_within_quotes = !is_within_quotes;
    }
  }

 private:
  std::string_view original() const { return text_ ? text_->view() : part_.text; }

  void take_as_log_without_header() {
    format_ = std::ranges::find(all, "nvidia-smi", &Format::name);
    remarks_.push_back(
        {0, fmt::format("has no header; by their values, its columns are {}", header_)});
    const std::size_t end = bytes_.rfind('\n') + 1;
    if (!base::trimmed(bytes_.substr(end)).empty())
      remarks_.push_back({std::size_t(std::ranges::count(bytes_, '\n')) + 1,
                          "left out, because the file ends within it"});
    bytes_ = bytes_.substr(0, end);
  }

  /// The reader of tables counts the lines of the part.
  base::Error with_line_of_file(const base::Error& error) const {
    const std::string place = path_ + ", line ";
    const std::string_view message = error.what();
    if (!message.starts_with(place)) return error;
    const std::size_t line =
        base::leading_number<std::size_t>(message.substr(place.size())).value_or(0);
    if (line < part_.own.first) return error;
    return {error.fault, fmt::format("{}{}{}", place, part_.own.in_file(line),
                                     message.substr(place.size() + std::to_string(line).size()))};
  }

  FilePart part_;
  std::string path_;
  std::optional<tables::Text> text_;
  std::optional<Separated> columns_;
  std::optional<tables::Clean> table_;
  std::string_view bytes_;
  std::string header_;
  const Format* format_ = nullptr;
  std::vector<BadLine> remarks_;
};

Content content_for(const std::string& path, double zone, const ReadOptions& options) {
  return {.bytes = {},
          .path = path,
          .zone = zone,
          .zone_name = zone_of(options.notation.zone) ? "" : options.notation.zone,
          .most_readings = options.most_readings,
          .exact_spans = options.exact_spans,
          .nodes = options.nodes};
}

/// `hash` is that of the file's bytes: it tells contents apart, not forgeries.
Imported imported_from(const Format* format, OldFile file, const Content& content,
                       std::uint64_t hash) {
  return {.format = format,
          .file = std::move(file),
          .fingerprint = fmt::format("{:016x}", hash),
          .zone_used = content.zone_used,
          .used_rows = content.rows.used(),
          .left_out_rows = content.rows.left_out()};
}

/// The CRC and the size identify a log, because FNV-1a would take a tenth of the time.
class LogHash {
 public:
  void add(std::string_view bytes) {
    crc_ = crc32_z(crc_, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size());
    size_ += bytes.size();
  }
  std::uint64_t value() const { return size_ << 32U | crc_; }

 private:
  std::uint64_t crc_ = 0, size_ = 0;
};

/// Returns the format of a long file if it can be read in parts. A part of UTF-16 or of a workbook
/// would be no text.
const Format* format_in_parts(const std::filesystem::path& file, std::size_t part_bytes) {
  std::error_code unknown;
  const std::uintmax_t size = std::filesystem::file_size(file, unknown);
  if (unknown || size <= 2 * part_bytes) return nullptr;
  std::string beginning(part_bytes / 2, '\0');
  std::ifstream(file, std::ios::binary).read(beginning.data(), std::ssize(beginning));
  if (beginning.substr(0, head_bytes).contains('\0')) return nullptr;
  const std::string_view text = std::string_view(beginning).substr(0, beginning.rfind('\n') + 1);
  const Format* format = PreparedText({.text = text, .own_text = text}, file.string()).format();
  return format && format->latest_header ? format : nullptr;
}

Imported read_in_parts(const std::filesystem::path& path, const Format* format, double zone,
                       const ReadOptions& options) {
  Content content = content_for(path.string(), zone, options);
  std::vector<BadLine> bad;
  LogHash hash;
  content.each_part = [&](const std::function<void(const LogPart&)>& take) {
    content.rows = {};
    bad.clear();
    hash = {};
    // Once a part is as its program wrote it, the reader itself reports each odd line, which is
    // faster. The last part may still end within a line.
    bool needs_cleaning = true;
    FileParts parts(path, options.part_bytes, format->latest_header);
    while (const auto part = parts.next()) {
      PreparedText text(*part, content.path);
      if (text.format() != format)
        throw base::Error(base::Fault::input,
                          fmt::format("{}: has another format from about line {} on; split it",
                                      content.path, part->own.first_in_file));
      if (needs_cleaning || part->is_last) needs_cleaning = text.clean(options.notation);
      take(text.log_part());
      text.settle(content.rows, bad);
      hash.add(part->own_text);
    }
  };
  OldFile file = format->read(content);
  std::ranges::move(bad, std::back_inserter(file.bad));
  return imported_from(format, std::move(file), content, hash.value());
}

/// Whether a file that begins so is a plain log. With `--columns`, each table is one.
bool is_plain_log(std::string_view bytes, const std::string& path, const ReadOptions& options) {
  if (is_hdf5(bytes)) return false;
  if (!options.notation.columns.empty()) return true;
  const tables::Text text(bytes, path, tables::has_time_series);
  return near_miss(text.view().substr(0, head_bytes)).empty() &&
         tables::has_time_series(text.view());
}

Imported read_plain_log(std::string_view bytes, const std::string& path,
                        const ReadOptions& options) {
  const tables::Text text(bytes, path, tables::has_time_series);
  Content content = content_for(text.place(path), 0, options);
  content.bytes = text.view();
  OldFile file = read_power_log(content, text.notation(options.notation));
  file.runs.front().name = std::filesystem::path(path).stem();
  LogHash hash;
  hash.add(bytes);
  return imported_from(&plain_log, std::move(file), content, hash.value());
}

/// Returns nothing unless the file is a plain log whose bytes are its text.
std::optional<Imported> read_mapped_log(const tables::MappedFile& mapped, const std::string& path,
                                        const ReadOptions& options) {
  std::string_view beginning = mapped.bytes().substr(0, options.part_bytes / 2);
  beginning = beginning.substr(0, beginning.rfind('\n') + 1);
  if (beginning.contains('\0') || beginning.empty()) return {};
  const tables::Text decoded(beginning, path, tables::has_time_series);
  const std::string_view text = decoded.view();
  if (text.data() + text.size() != beginning.data() + beginning.size()) return {};
  const bool is_of_tool = options.notation.columns.empty() &&
                          PreparedText({.text = text, .own_text = text}, path).format();
  if (is_of_tool || !is_plain_log(text, path, options)) return {};
  Content content = content_for(path, 0, options);
  content.bytes = {text.begin(), mapped.bytes().end()};
  OldFile file = read_power_log(content, options.notation,
                                [&](std::string_view part) { mapped.release(part); });
  LogHash hash;
  for (std::size_t at = 0; at < mapped.bytes().size(); at += options.part_bytes) {
    hash.add(mapped.bytes().substr(at, options.part_bytes));
    mapped.release(mapped.bytes().substr(at, options.part_bytes));
  }
  return imported_from(&plain_log, std::move(file), content, hash.value());
}

/// Reads a long plain log in UTF-8 without holding it in memory. Returns nothing for other files.
std::optional<Imported> read_long_plain_log(const std::filesystem::path& path,
                                            const ReadOptions& options) {
  std::error_code unknown;
  if (std::filesystem::file_size(path, unknown) <= 2 * options.part_bytes || unknown) return {};
  const tables::MappedFile mapped(path);
  try {
    std::optional<Imported> log = read_mapped_log(mapped, path, options);
    mapped.require_whole();
    return log;
  } catch (const base::Error&) {
    mapped.require_whole();  // or the message would be about the zeros
    throw;
  }
}

}  // namespace

std::span<const Format> formats() { return all; }

const Format* format_of(std::string_view bytes) {
  if (is_hdf5(bytes)) return format_in(bytes);
  return format_in(tables::Text(bytes, "the file", format_in).view());
}

Imported read(std::string_view bytes, const std::string& path, double zone,
              const ReadOptions& options) {
  PreparedText text({.text = bytes, .own_text = bytes}, path);
  if ((!text.format() || !options.notation.columns.empty()) && is_plain_log(bytes, path, options))
    return read_plain_log(bytes, path, options);
  if (!text.format()) throw text.refusal();
  text.clean(options.notation);
  Content content = content_for(path, zone, options);
  content.bytes = text.log_part().text;
  content.each_part = [&](const auto& take) { take(text.log_part()); };
  OldFile file = text.format()->read(content);
  for (const BadLine& line : file.bad)
    if (line.line != 0) content.rows.leave_out(line.line);
  text.settle(content.rows, file.bad);
  return imported_from(text.format(), std::move(file), content, base::fnv1a(bytes));
}

Imported read(const std::filesystem::path& file, double zone, const ReadOptions& options) {
  if (auto log = read_long_plain_log(file, options)) return std::move(*log);
  if (const Format* format = format_in_parts(file, options.part_bytes))
    return read_in_parts(file, format, zone, options);
  return read(base::plain_text(file, most_bytes), file.string(), zone, options);
}

}  // namespace parajoule::importers

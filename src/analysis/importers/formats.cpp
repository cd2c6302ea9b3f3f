#include "analysis/importers/formats.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "analysis/importers/aligned.h"
#include "analysis/importers/code_carbon.h"
#include "analysis/importers/fingerprint.h"
#include "analysis/importers/layouts.h"
#include "analysis/importers/mlperf.h"
#include "analysis/importers/near_miss.h"
#include "analysis/importers/nvidia_smi.h"
#include "analysis/importers/nvidia_smi_forms.h"
#include "analysis/importers/perun.h"
#include "analysis/importers/sacct.h"
#include "analysis/importers/study.h"
#include "analysis/importers/untangle.h"
#include "analysis/importers/zeus.h"
#include "analysis/report/study_csv.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/tables/text.h"

namespace parajoule::importers {
namespace {

constexpr Format all[] = {
    {"perun", "perun's HDF5", read_perun, is_hdf5},
    {"nvidia-smi", "CSV of nvidia-smi --query-gpu", read_nvidia_smi, {}, &nvidia_smi_layout},
    {"zeus", "the log of a ZeusMonitor", read_zeus, {}, &zeus_layout},
    {"codecarbon", "emissions.csv of CodeCarbon", read_code_carbon, {}, &code_carbon_layout},
    {"sacct", "sacct -P with ConsumedEnergyRaw and ElapsedRaw", read_sacct, {}, &sacct_layout},
    {"mlperf", "power log of MLPerf", read_mlperf, is_mlperf},
    {"published", "CSV of published runs (docs/report.md)", read_study, {}, &report::runs_layout}};

constexpr std::size_t head_bytes = 64 << 10;
constexpr std::size_t most_bytes = std::size_t(4) << 30;

std::string fingerprint_of(std::string_view bytes) {
  Fingerprint fingerprint;
  fingerprint.add(bytes);
  return fingerprint.text();
}

std::string known() {
  std::string text;
  for (const Format& format : all) text += (text.empty() ? "" : "; ") + std::string(format.what);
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

#include "apps/cli/runs_export.h"

#include <algorithm>
#include <fstream>
#include <iostream>

#include <fmt/format.h>

#include "analysis/run/simulation.h"
#include "analysis/show/exports/perun.h"
#include "analysis/show/exports/tensorboard.h"
#include "analysis/show/exports/timeline.h"
#include "base/error.h"
#include "base/shell.h"
#include "metering/measure/joined_record.h"
#include "metering/store/export.h"
#include "runs/terminal/output_file.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {
namespace {

using std::filesystem::path;

path csv_file_of(std::string_view table, const path& folder) {
  return folder / fmt::format("{}.csv", table);
}

/// The user names only the folder, so a file in it is replaced only if it is such an export.
void refuse_foreign_table(std::string_view table, const path& folder) {
  const path file = csv_file_of(table, folder);
  if (std::error_code missing; !std::filesystem::is_regular_file(file, missing)) return;
  const std::string heading = store::csv_heading(table);
  std::string beginning(heading.size(), '\0');
  std::ifstream(file, std::ios::binary).read(beginning.data(), std::streamsize(beginning.size()));
  if (beginning != heading)
    throw base::Error(base::Fault::usage,
                      fmt::format("'{}' is not an export of a record and is not overwritten; name "
                                  "another folder with --to",
                                  file.string()));
}

void export_tables(const store::Reader& record, const path& folder, store::Provenance provenance) {
  for (const std::string_view table : store::tables()) refuse_foreign_table(table, folder);
  std::error_code failed;
  std::filesystem::create_directories(folder, failed);
  if (failed)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot make the folder '{}': {}; name another place with --to",
                                  folder.string(), failed.message()));
  for (const std::string_view table : store::tables()) {
    terminal::OutputFile out(csv_file_of(table, folder));
    store::export_csv(record, table, out.text(), provenance);
    out.end();
  }
}

void export_tensorboard(const store::Reader& record, const path& logs) {
  const auto [folder, missing] = exports::write_tensorboard(record, logs);
  std::cout << fmt::format("wrote {}; to see it: tensorboard --logdir {}\n",
                           terminal::shown(folder.string()),
                           terminal::shown(base::shell_word(logs.string())));
  if (missing)
    std::cerr << fmt::format(
        "parajoule: the curves lack the start {} and all before it, because its record cannot be "
        "read\n",
        terminal::shown(*missing));
}

/// An export whose option takes the place to write to.
struct NamedExport {
  const char* option;
  std::string ExportOptions::* place;
  void (*write)(const store::Reader&, const path&);
};
constexpr NamedExport named_exports[] = {
    {"--perun", &ExportOptions::perun,
     [](const store::Reader& record, const path& file) { exports::write_perun(record, file); }},
    {"--timeline", &ExportOptions::timeline, exports::write_timeline},
    {"--tensorboard", &ExportOptions::tensorboard, export_tensorboard}};

void export_named(const FindRecord& find_record, const ExportOptions& options,
                  const NamedExport& form) {
  if (!options.table.empty() || !options.to.empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("runs export {} names its own output: leave out --table and --to",
                                  form.option));
  if (options.provenance == store::Provenance::shown)
    throw base::Error(base::Fault::usage, "runs export --provenance needs --csv or --json");
  form.write(measure::open_record(find_record()), options.*form.place);
}

}  // namespace

void export_run(const FindRecord& find_record, const ExportOptions& options) {
  const auto given = [&](const NamedExport& form) { return !(options.*form.place).empty(); };
  if (int(options.csv) + int(options.json) + std::ranges::count_if(named_exports, given) != 1)
    throw base::Error(base::Fault::usage,
                      "runs export needs one of --csv, --json, --perun FILE, --timeline FILE and "
                      "--tensorboard DIR");
  if (!options.csv && !options.json)
    return export_named(find_record, options, *std::ranges::find_if(named_exports, given));
  const std::string to =
      options.to.empty() ? std::string(terminal::standard_output_name) : options.to;
  const bool to_folder = options.csv && to != terminal::standard_output_name;
  if (options.csv && options.table.empty() != to_folder)
    throw base::Error(base::Fault::usage,
                      "runs export --csv needs either --table NAME, to write one table to standard "
                      "output, or --to FOLDER, to write a file for each table");
  if (options.json && !options.table.empty())
    throw base::Error(base::Fault::usage,
                      "runs export --json writes all tables; leave out --table");
  const store::Reader record = measure::open_record(find_record());
  // A table by itself does not say what its seconds are.
  if (const auto simulation = run::simulation_in(record); simulation && simulation->has_trained)
    std::cerr << fmt::format("parajoule: {}\n", terminal::shown(simulation->text()));
  if (to_folder) return export_tables(record, to, options.provenance);
  terminal::OutputFile out(to);
  if (options.csv)
    store::export_csv(record, options.table, out.text(), options.provenance);
  else
    store::export_json(record, out.text(), options.provenance);
  out.end();
}

}  // namespace parajoule::cli

#include "apps/cli/measure_output.h"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <functional>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "analysis/hardware/tariff.h"
#include "analysis/run/node_sum.h"
#include "analysis/run/run.h"
#include "analysis/show/exports/measure_fields.h"
#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/energy_text.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/summary.h"
#include "analysis/show/summary/told.h"
#include "apps/cli/measure_options.h"
#include "base/descriptor.h"
#include "base/error.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/roll_call.h"
#include "metering/serve/prometheus.h"
#include "metering/store/folder.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

/// What has to stand between the rows of others and ours: the names of the columns in a new file,
/// an end of the line where a writer was killed within one. Rows of other columns are refused.
std::string before_rows(const std::string& name, int file) {
  if (terminal::given_open(name)) return exports::measure_csv_head();
  struct stat status{};
  if (fstat(file, &status) != 0) return "";
  if (status.st_size == 0) return exports::measure_csv_head();
  std::ifstream there(name, std::ios::binary);
  if (!there) return "";  // who may write need not be allowed to read
  const std::string head = exports::measure_csv_head();
  std::string first(head.size(), '\0');
  there.read(first.data(), std::streamsize(first.size()));
  if (first != head)
    throw base::Error(base::Fault::usage,
                      fmt::format("'{}' was not written by this version of `measure --csv`, so "
                                  "nothing was added to it; name another file",
                                  name));
  there.seekg(-1, std::ios::end);
  return there.get() == '\n' ? "" : "\n";
}

void export_text(const std::string& file, const Measured& measured) {
  const summary::TextOptions options{measured.show_again, terminal::Look::plain,
                                     summary::most_columns};
  terminal::write_file(file, summary::measure_text(measured.run, options));
}

void export_json(const std::string& file, const Measured& measured) {
  terminal::write_file(file, exports::run_json(measured.run));
}

void export_csv(const std::string& file, const Measured& measured) {
  append_rows(file, measured.run);
}

void export_prometheus(const std::string& file, const Measured& measured) {
  std::vector<serve::Exposed> sources;
  run::each_node_in_detail(measured.run, [&](const run::Node& node) {
    serve::expose(node.machine.host, node.account, sources);
  });
  std::string text = serve::prometheus_text(sources);
  if (measured.run.expected_nodes > 1)
    text += serve::missing_nodes_text(measured.run.missing_nodes);
  terminal::write_for_all(file, text);
}

constexpr Exporter all_exporters[] = {
    {"--output", export_text,
     "instead of printing the summary, write all details to this file; `-` means standard output",
     true},
    {.option = "--json",
     .write = export_json,
     .help = "write the results to this file as JSON",
     .needs_all_ranks = true},
    {"--csv", export_csv, "append a row for each device to this CSV file"},
    {"--prometheus", export_prometheus,
     "write energy counters to this file, for node_exporter's textfile collector"}};

/// If it cannot be written there is nobody to tell.
void print_summary(const Measured& measured) {
  const terminal::Ending ending = summary::measure_ending(measured.run, measured.show_again);
  base::write_all(STDERR_FILENO, terminal::ending_text(ending, STDERR_FILENO));
}

using Attempt = std::function<void(const std::function<void()>&)>;

/// The factors for this run. Those of tables are only known now: they are added to its record.
run::Conversions kept_conversions(const std::filesystem::path& record,
                                  const MeasureArguments& arguments, const Attempt& attempt) {
  using Of = hardware::Tariff::Of;
  run::Conversions all{.pue = arguments.pue};
  if (arguments.tariffs.carbon.empty() && arguments.tariffs.price.empty()) return all;
  attempt([&] {
    const run::Run run = run::load_run(record, run::Basis::sampled);
    const tables::Notation notation = notation_of(arguments.notation);
    attempt(
        [&] { all.carbon = hardware::factor_of(Of::carbon, arguments.tariffs, notation, &run); });
    attempt([&] { all.price = hardware::factor_of(Of::price, arguments.tariffs, notation, &run); });
  });
  attempt([&] { measure::add_settings(record, run::settings_of(all)); });
  return all;
}

void tell_whole_run(const std::filesystem::path& record, const MeasureArguments& arguments,
                    const Attempt& attempt) {
  const run::Conversions conversions = kept_conversions(record, arguments, attempt);
  Measured measured{};
  const auto load = [&](run::Basis basis) {
    measured.run = run::load_job(record, basis);
    measured.run.conversions = conversions;  // also if the record could not take them
  };
  load(run::Basis::sampled);
  measured.show_again =
      summary::show_command(record, measured.run.header.id, store::records_folder(""));
  const auto replaces = [](const Output& output) { return output.exporter.replaces_summary; };
  if (!arguments.quiet && std::ranges::none_of(arguments.outputs, replaces))
    print_summary(measured);
  for (const Output& output : arguments.outputs)
    attempt([&] {
      if (measured.run.sample && output.exporter.needs_all_ranks) load(run::Basis::by_size);
      output.exporter.write(output.file, measured);
    });
  attempt([&] { summary::keep_told(std::move(measured.run)); });
}

}  // namespace

std::span<const Exporter> exporters() { return all_exporters; }

void append_rows(const std::string& name, const run::Run& run) {
  const std::string rows = exports::measure_csv_rows(run);
  terminal::OutputFile output(name, terminal::OutputFile::Way::appended);
  while (flock(output.file(), LOCK_EX) != 0 && errno == EINTR) {
  }
  output.text() << before_rows(name, output.file()) << rows;
  output.end();
}

std::vector<std::string> tell_measurement(const std::filesystem::path& record,
                                          const MeasureArguments& arguments) {
  std::vector<std::string> troubles;
  const auto attempt = [&](const std::function<void()>& call) {
    try {
      call();
    } catch (const base::Error& error) {
      troubles.emplace_back(error.what());
    }
  };
  attempt([&] {
    const auto ending =
        store::is_part(record) ? measure::end_node(record) : measure::NodeEnding{record};
    if (ending.record)
      tell_whole_run(*ending.record, arguments, attempt);
    else
      troubles.push_back(ending.message);
  });
  return troubles;
}

}  // namespace parajoule::cli

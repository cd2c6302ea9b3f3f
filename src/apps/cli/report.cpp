// parajoule report: a page of a study, from records and tables of runs alone.

#include <algorithm>
#include <chrono>
#include <cmath>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <limits>
#include <memory>

#include <fmt/format.h>

#include "analysis/show/report/find_predictions.h"
#include "analysis/show/report/named_runs.h"
#include "analysis/show/report/report_input.h"
#include "analysis/show/report/study_page.h"
#include "analysis/show/report/verdict_section.h"
#include "analysis/show/report/write_page.h"
#include "apps/cli/commands.h"
#include "apps/cli/job_length.h"
#include "apps/cli/notation.h"
#include "apps/cli/path_or_run.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/launch/process.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

struct ReportArguments {
  std::vector<std::string> inputs;
  std::string records = {};
  std::string to = "report";
  report::Assumptions assumed = {};
  NotationArguments notation = {};
  double bias = 0;
  double target_error = 0;  ///< none given
  double target_loss = 0;   ///< none given
  std::optional<run::JobLength> job_length = {};
  bool population = false;
  bool watch = false;
};

report::Request request_of(const ReportArguments& arguments, report::ReportInput input) {
  std::vector<std::string> missing = report::told(input.left_out);
  for (const auto& lines : {report::told(input.lacking), input.missing})
    missing.insert(missing.end(), lines.begin(), lines.end());
  if (input.rows.empty())
    throw base::Error(base::Fault::input,
                      missing.empty() ? "nothing to report: the given paths contain no runs"
                                      : fmt::format("nothing to report: {}{}", missing.front(),
                                                    missing.size() > 1 ? "; and others" : ""));
  for (report::Point& row : input.rows)
    if (!row.bias && arguments.bias > 0) row.bias = arguments.bias;
  report::Request request{.points = report::grouped(input.rows),
                          .missing = std::move(missing),
                          .digests = std::move(input.digests),
                          .incomplete = std::move(input.incomplete),
                          .profiles = std::move(input.profiles),
                          .predictions = std::move(input.predictions),
                          .staleness = std::move(input.staleness),
                          .simulated = std::move(input.simulated),
                          .saved = std::move(input.saved),
                          .ranks = std::move(input.ranks),
                          .findings = std::move(input.findings),
                          .published = std::move(input.published),
                          .assumed = arguments.assumed,
                          .job_length = arguments.job_length,
                          .population = arguments.population};
  if (arguments.target_error > 0) request.target.error = arguments.target_error;
  if (arguments.target_loss > 0) request.target.loss = arguments.target_loss;
  for (const auto& [run, method] : input.unfinished) ++request.unfinished[method];
  return request;
}

/// A word that is no file or folder names a run, as for `runs show`.
std::filesystem::path input_path(const std::string& word, const std::string& records) {
  if (means_path(word, records)) return word;
  // The published runs come with the program, so that their name works outside the source tree too.
  if (word.starts_with("published/")) return launch::installed(word).value_or(word);
  try {
    return store::find_record(store::records_folder(records), word, [](const std::string& why) {
      std::cerr << fmt::format("parajoule: {}; using the record before it\n", base::one_line(why));
    });
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::usage) throw;
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is no file or folder, and {}", word, error.what()));
  }
}

/// Writes the page, and returns the lines for the terminal.
std::string make(const ReportArguments& arguments, int refresh_seconds) {
  report::ReportInput input{.notation = notation_of(arguments.notation)};
  for (const std::string& word : arguments.inputs) {
    const std::filesystem::path path = input_path(word, arguments.records);
    if (arguments.inputs.size() > 1 && path != word && path.extension() == ".db")
      report::add_named_runs(path, word, input);
    else
      add_path(path, input);
  }
  report::add_incomplete_runs(input);
  report::complete(input);
  report::find_predictions(input);
  const int running = input.running;
  const auto studies = input.studies;
  const auto gpu_peak_bytes = input.gpu_peak_bytes;
  const report::Request request = request_of(arguments, std::move(input));
  const std::size_t missing = request.missing.size(),
                    count = report::distinct(request.points).size();
  report::Pages pages = report::study_pages(request);
  report::add_gpu_memory(request.points, gpu_peak_bytes, pages);
  const bool has_real_runs = request.simulated.empty() && !request.points.empty();
  if (!has_real_runs) report::add_verdicts_and_tuning(studies, pages);
  pages.shown.refresh_seconds = refresh_seconds;
  std::string said;
  for (const std::string& sentence : pages.shown.answer)
    said += base::without_controls(sentence) + '\n';
  const std::string left_out = report::write_page(std::move(pages), arguments.to);
  said += fmt::format("{} configuration{}: {}\n", count, count == 1 ? "" : "s",
                      (std::filesystem::path(arguments.to) / "index.html").string());
  if (running > 0)
    said += fmt::format("{} not ended yet\n",
                        running == 1 ? "1 run has" : fmt::format("{} runs have", running));
  if (missing > 0)
    said +=
        missing == 1
            ? "1 thing could not be used; the end of the page says why\n"
            : fmt::format("{} things could not be used; the end of the page lists them\n", missing);
  if (!left_out.empty()) std::cerr << fmt::format("parajoule: {}\n", base::one_line(left_out));
  return said;
}

/// Names, sizes and times of the records that nobody writes to, and of other files given.
std::string finished_files(const ReportArguments& arguments) {
  namespace fs = std::filesystem;
  std::string all;
  std::error_code failed;
  const auto add = [&](const fs::path& file) {
    if (fs::exists(file.string() + "-wal", failed)) return;
    all += fmt::format("{} {} {}\n", file.string(), fs::file_size(file, failed),
                       fs::last_write_time(file, failed).time_since_epoch().count());
  };
  const auto add_runs_of = [&](const fs::path& study) {
    try {
      std::ranges::for_each(study::records_of(study::read_study(study).folder), add);
    } catch (const base::Error&) {  // the page says what is wrong with it
    }
  };
  std::vector<std::string> inputs = arguments.inputs;
  if (!std::ranges::all_of(
          inputs, [&](const std::string& word) { return means_path(word, arguments.records); }))
    inputs.push_back(store::records_folder(arguments.records));
  for (const std::string& input : inputs) {
    if (!fs::is_directory(input, failed)) add(input);
    if (fs::path(input).extension() == ".toml") add_runs_of(input);
    for (fs::recursive_directory_iterator at(input, failed), end; !failed && at != end;
         at.increment(failed))
      if (at->path().extension() == ".db") add(at->path());
  }
  return all;
}

/// Makes the page again whenever a run has ended, until it is interrupted. It takes at most a tenth
/// of the time: the sweep needs the processors.
int watch(const ReportArguments& arguments) {
  constexpr int refresh_seconds = 10;
  sigset_t ends;
  sigemptyset(&ends);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&ends, signal);
  pthread_sigmask(SIG_BLOCK, &ends, nullptr);
  std::string before, said;
  const auto make_again = [&](int refresh) {
    try {
      said = make(arguments, refresh);
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::input) throw;
      said = fmt::format("no page yet: {}\n", base::one_line(error.what()));
    }
  };
  for (;;) {
    const auto begun = std::chrono::steady_clock::now();
    if (const std::string now = finished_files(arguments); now != before) {
      before = now;
      const std::string last = said;
      make_again(refresh_seconds);
      if (said != last) std::cout << said << std::flush;
    }
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
    const timespec pause{.tv_sec = std::max(2L, std::lround(10 * took.count())), .tv_nsec = 0};
    if (sigtimedwait(&ends, nullptr, &pause) < 0) continue;
    make_again(0);  // a page that stays as it is
    std::cout << said;
    return 0;
  }
}

/// What a band can be, and how to write one that is not: 4:10 are no fractions.
struct Allowed {
  report::Band within{0, std::numeric_limits<double>::max()};
  std::string remedy = {};
};

/// LOW:HIGH.
void add_band(CLI::App& app, const std::string& name, report::Band& band, const std::string& help,
              const Allowed& allowed = {}) {
  app.add_option_function<std::string>(
         name,
         [&band, name, allowed](const std::string& text) {
           const std::size_t colon = text.find(':');
           char* end = nullptr;
           const double low = std::strtod(text.c_str(), &end);
           const bool first = colon != std::string::npos && end == text.c_str() + colon;
           const double high = first ? std::strtod(text.c_str() + colon + 1, &end) : 0;
           if (!first || end != text.c_str() + text.size() || !(low >= 0) || !(high >= low) ||
               std::isinf(high))
             throw base::Error(
                 base::Fault::usage,
                 fmt::format("{} must be LOW:HIGH, two numbers of at least 0, not '{}'", name,
                             text));
           if (low < allowed.within.low || high > allowed.within.high)
             throw base::Error(base::Fault::usage,
                               fmt::format("{} {}: {}", name, text, allowed.remedy));
           band = {low, high};
         },
         help)
      ->type_name("LOW:HIGH");
}

void add_target_options(CLI::App& command, ReportArguments& arguments) {
  const auto add = [&](const std::string& name, double& value, const std::string& help) {
    add_typed(command, name, value, "X", help)->check(terminal::within(1e-9, 1e9));
  };
  add("--target-error", arguments.target_error,
      "compare the time and energy needed to reach this top-1 error, in percent (default: the "
      "runs' own target, else the lowest error that all runs reach)");
  add("--target-loss", arguments.target_loss, "like --target-error, for a validation loss");
}

}  // namespace

void add_report(CLI::App& app, Chosen& chosen) {
  const auto arguments = std::make_shared<ReportArguments>();
  CLI::App* command =
      app.add_subcommand("report", "make one page of tables and figures from recorded runs");
  add_typed(*command, "inputs", arguments->inputs, "PATH...",
            "records, folders of records, studies, CSV tables of runs (docs/report.md), ids or "
            "names of runs, or `last`. A name means the last run with that name; if you give "
            "several inputs, the repeats of that run are included too")
      ->required();
  add_typed(*command, "--records", arguments->records, "DIR",
            "folder of the records (default: $PARAJOULE_RECORDS, else ./records)");
  add_typed(*command, "-o,--to", arguments->to, "DIR", "folder for the page (default: report)")
      ->check(terminal::wrong_folder);
  add_typed(*command, "--devices-per-node", arguments->assumed.devices_per_node, "N",
            "devices per node, where the input does not say (default: 4)")
      ->check(terminal::within(1, 1000));
  add_typed(*command, "--bias", arguments->bias, "X",
            "systematic error of the sensors, where the input does not say; 0.057 means 5.7 %")
      ->check(terminal::within(0, 1));
  command->add_flag(
      "--population-deviation", arguments->population,
      "compute standard deviations with n instead of n - 1, as the study by Huber et al. does");
  add_job_length(*command, arguments->job_length);
  add_target_options(*command, *arguments);
  add_notation(*command, arguments->notation);
  command->add_flag("--watch", arguments->watch,
                    "make the page again whenever a run ends, until interrupted");
  add_band(*command, "--node-watts", arguments->assumed.node_watts,
           "power of a node's network, board, disks and fans in watts (default: 0:110)");
  add_band(*command, "--supply-loss", arguments->assumed.supply_loss,
           "fraction of the energy that power supplies lose (default: 0.04:0.10)",
           {{0, 1}, "must be fractions from 0 to 1; write 0.04:0.10 for 4 to 10 %"});
  add_band(*command, "--cooling", arguments->assumed.cooling,
           "PUE: the building's energy divided by that of its machines (default: 1.05:1.5)",
           {{1, 100}, "a PUE is at least 1, because the building takes what its machines take"});
  choose(*command, chosen, [arguments] {
    if (arguments->watch) return watch(*arguments);
    std::cout << make(*arguments, 0);
    return 0;
  });
}

}  // namespace parajoule::cli

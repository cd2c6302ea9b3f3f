#include "apps/cli/runs_list.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <iostream>
#include <iterator>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/show/summary/list_fields.h"
#include "analysis/show/summary/runs_list.h"
#include "analysis/show/summary/total_text.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/shell.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/terminal/typed_period.h"

namespace parajoule::cli {
namespace {

using std::filesystem::path;

/// Studies of the current folder keep their runs beside the other records: where to find them.
std::vector<std::string> studies_beside(const path& folder) {
  std::vector<std::string> hints;
  std::error_code failed;
  for (const auto& study : std::filesystem::directory_iterator("studies", failed)) {
    std::error_code same;
    if (!study.is_directory(same) || std::filesystem::equivalent(study.path(), folder, same))
      continue;
    std::size_t count = 0;
    try {
      count = store::found_runs(study.path()).size();
    } catch (const base::Error&) {  // only a hint: whoever may not read it does without
    }
    if (count > 0)
      hints.push_back(fmt::format("{} more run{} in a study: parajoule runs list --records {}",
                                  count, count == 1 ? "" : "s",
                                  base::shell_word(study.path().string())));
  }
  return hints;
}

/// `store::written_utc` cannot hold a year such as 9999.
std::string spoken_moment(double seconds_since_1970) {
  const auto seconds = std::time_t(seconds_since_1970);
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  std::array<char, 64> text{};
  std::strftime(text.data(), text.size(), "%F %T UTC", &utc);
  return text.data();
}

run::RunFilter filter_of(const ListOptions& options) {
  const auto now = std::chrono::ceil<std::chrono::seconds>(std::chrono::system_clock::now());
  const auto seconds = [](std::chrono::sys_seconds moment) {
    return double(moment.time_since_epoch().count());
  };
  run::RunFilter filter{
      .names = options.names, .users = options.users, .projects = options.projects};
  if (options.since)
    filter.since = seconds(terminal::parse_period("--since", *options.since, now).begin);
  if (options.until)
    filter.until = seconds(terminal::parse_period("--until", *options.until, now).end);
  if (filter.since && filter.until && *filter.since >= *filter.until)
    throw base::Error(base::Fault::usage,
                      fmt::format("--since and --until leave no time: from {} until {}",
                                  spoken_moment(*filter.since), spoken_moment(*filter.until)));
  return filter;
}

std::optional<run::Grouping> grouping_of(const ListOptions& options) {
  if (!options.by) return {};
  const auto* const found = std::ranges::find(run::grouping_names, *options.by);
  if (found == run::grouping_names.end())
    throw base::Error(
        base::Fault::usage,
        fmt::format("--by: runs cannot be grouped by '{}'{}", base::shown(*options.by),
                    base::hint(*options.by, run::grouping_names)));
  return run::Grouping(found - run::grouping_names.begin());
}

bool adds_up(const ListOptions& options) { return options.total || options.by; }
bool is_plain_list(const ListOptions& options) {
  return !adds_up(options) && !options.json && !options.csv;
}

void refuse_unused_options(const ListOptions& options) {
  if (is_plain_list(options) && (options.rates.price || options.rates.carbon))
    throw base::Error(base::Fault::usage,
                      "runs list --price and --carbon need --total, --by, --json or --csv");
  if (options.provenance == store::Provenance::shown &&
      (adds_up(options) || is_plain_list(options)))
    throw base::Error(base::Fault::usage,
                      "runs list --provenance needs --json or --csv of single runs; a total shows "
                      "users or projects with --by");
}

/// Only the list for people is cut short unasked.
std::optional<std::size_t> newest_wanted(const ListOptions& options) {
  constexpr std::size_t usual_number = 20;
  if (options.all || (!options.newest && !is_plain_list(options))) return {};
  return options.newest.value_or(usual_number);
}

/// Returns how the runs were chosen, and which ones may be missing.
std::vector<std::string> remarks_on_selection(const run::Selection& selection,
                                              const run::RunFilter& filter) {
  std::vector<std::string> remarks;
  if (filter.since || filter.until)
    remarks.push_back(fmt::format("runs that began{}{}{}",
                                  filter.since ? " since " + spoken_moment(*filter.since) : "",
                                  filter.since && filter.until ? " and" : "",
                                  filter.until ? " before " + spoken_moment(*filter.until) : ""));
  if (selection.unknown_matches > 0)
    remarks.push_back(
        fmt::format("runs that are left out, because their start, user or project is unknown: {}",
                    selection.unknown_matches));
  if (selection.is_cut_short)
    remarks.push_back(filter.is_empty() ? fmt::format("the newest {} of {} runs; --all lists all",
                                                      selection.records(), selection.runs_in_folder)
                                        : fmt::format("the newest {} that match; --all lists all",
                                                      selection.records()));
  return remarks;
}

void print_for_programs(const run::Selection& selection, const ListOptions& options,
                        std::vector<std::string> remarks) {
  remarks.insert(remarks.end(), selection.unreadable.begin(), selection.unreadable.end());
  if (adds_up(options)) {
    run::RunsTotal total = run::add_up(selection, grouping_of(options), options.rates);
    remarks.insert(remarks.end(), total.remarks.begin(), total.remarks.end());
    total.remarks = remarks;
    std::cout << (options.json ? summary::runs_total_json(total) : summary::runs_total_csv(total));
  } else {
    const summary::RunsFields fields{selection.runs, options.rates, options.provenance};
    std::cout << (options.json ? summary::runs_json(fields, remarks) : summary::runs_csv(fields));
  }
  if (options.csv)
    for (const std::string& remark : remarks)
      std::cerr << fmt::format("parajoule: {}\n", base::one_line(remark));
}

std::string text_for_people(const run::Selection& selection, const ListOptions& options,
                            const path& folder, std::size_t columns) {
  const terminal::Look look = terminal::look_of(STDOUT_FILENO);
  const std::string name = terminal::shown(folder.string());
  if (selection.runs_in_folder == 0) return fmt::format("no records in the folder '{}'\n", name);
  if (selection.records() == 0)
    return fmt::format("no run matches, of {} in the folder '{}'\n", selection.runs_in_folder,
                       name);
  if (!adds_up(options)) return summary::list_text(selection, look, columns);
  run::RunsTotal total = run::add_up(selection, grouping_of(options), options.rates);
  for (const std::string& why : selection.unreadable) total.remarks.push_back(terminal::shown(why));
  return summary::runs_total_text(total, look, columns);
}

}  // namespace

void list_runs(const std::string& records, const ListOptions& options, std::size_t columns) {
  refuse_unused_options(options);
  grouping_of(options);  // A typo is refused before thousands of records are read.
  const run::RunFilter filter = filter_of(options);
  const path folder = store::records_folder(records);
  const run::Selection selection =
      run::select_runs(folder, filter, newest_wanted(options),
                       is_plain_list(options) ? run::SumDetail::totals : run::SumDetail::whole);
  std::vector<std::string> remarks = remarks_on_selection(selection, filter);
  if (records.empty()) std::ranges::move(studies_beside(folder), std::back_inserter(remarks));
  if (options.json || options.csv) return print_for_programs(selection, options, remarks);
  std::cout << text_for_people(selection, options, folder, columns);
  for (const std::string& remark : remarks) std::cout << terminal::shown(remark) << '\n';
}

}  // namespace parajoule::cli

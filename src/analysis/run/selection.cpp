#include "analysis/run/selection.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/secrets.h"
#include "metering/store/file_name.h"

namespace parajoule::run {
namespace {

bool is_in_period(double start, const RunFilter& filter) {
  return (!filter.since || start >= *filter.since) && (!filter.until || start < *filter.until);
}

/// An empty list wants any text.
bool is_wanted_text(const std::string& text, const std::vector<std::string>& wanted) {
  return wanted.empty() || std::ranges::contains(wanted, text);
}

void keep_candidates(std::vector<store::FoundRun>& runs, const RunFilter& filter) {
  const std::vector<store::NameInFile> names(filter.names.begin(), filter.names.end());
  std::erase_if(runs, [&](const store::FoundRun& run) {
    const auto is_in_file = [&](const store::NameInFile& name) { return name.may_be_in(run.file); };
    if (!names.empty() && std::ranges::none_of(names, is_in_file)) return true;
    const double start = filter.since || filter.until ? store::start_in_name(run.file) : 0;
    return start > 0 && !is_in_period(start, filter);
  });
}

void add_if_it_matches(RunSum run, const RunFilter& filter, Selection& selection) {
  const bool lacks_start =
      (filter.since || filter.until) && run.started_utc == store::unknown_start;
  const bool has_start =
      !lacks_start && is_in_period(store::seconds_of_utc(run.started_utc), filter);
  const std::string project = run.project();
  const bool has_user = is_wanted_text(run.user, filter.users);
  const bool has_project = is_wanted_text(project, filter.projects);
  if (!is_wanted_text(run.name, filter.names)) return;
  if (has_start && has_user && has_project)
    selection.runs.push_back(std::move(run));
  else if ((has_start || lacks_start) && (has_user || run.user.empty()) &&
           (has_project || project.empty()))
    ++selection.unknown_matches;
}

}  // namespace

Selection select_runs(const std::filesystem::path& folder, const RunFilter& filter,
                      std::optional<std::size_t> newest, SumDetail detail) {
  Selection selection;
  // Such a run has no place among the newest, but a list of all must say that it lacks it.
  const auto add_unreadable_run = [&](const std::string& id) {
    if (!newest)
      selection.unreadable.push_back(fmt::format("no file of the run {} can be read", id));
  };
  std::vector<store::FoundRun> candidates = store::found_runs(folder, add_unreadable_run);
  selection.runs_in_folder = candidates.size() + selection.unreadable.size();
  keep_candidates(candidates, filter);
  RunFilter as_stored = filter;
  for (std::string& name : as_stored.names) name = base::without_secrets(name);
  const auto add = [&](const store::FoundRun& found) {
    try {
      add_if_it_matches(load_run_sum(found, filter.needs_settings() ? SumDetail::whole : detail),
                        as_stored, selection);
    } catch (const base::Error& error) {
      selection.unreadable.emplace_back(error.what());
    }
  };
  if (newest) {
    const auto is_one_too_many = [&](const store::FoundRun& found) {
      if (selection.records() == *newest) return true;
      add(found);
      return false;
    };
    selection.is_cut_short = store::newest_of(candidates, is_one_too_many).has_value();
  } else {
    std::ranges::for_each(candidates, add);
    std::ranges::stable_sort(selection.runs, std::ranges::greater(), &RunSum::started_utc);
  }
  return selection;
}

}  // namespace parajoule::run

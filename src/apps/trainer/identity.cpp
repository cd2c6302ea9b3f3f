// Which settings make two starts the same run, and which all ranks must share.

#include <algorithm>
#include <string>
#include <vector>

#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/synchronous/overlap.h"
#include "runs/experiment/keys.h"
#include "runs/experiment/method_settings.h"
#include "runs/experiment/read.h"
#include "runs/launch/difference.h"
#include "runs/launch/run_folder.h"

namespace parajoule::trainer {
namespace {

/// The options of choices all count for the result.
bool changes_result(const experiment::Setting& setting) {
  return setting.key.find('.') != std::string::npos || is(setting.key, experiment::Key::result);
}

/// In the order of the keys, a line each.
std::string settings_text(const experiment::Experiment& experiment,
                          bool (*wanted)(const experiment::Setting&)) {
  std::vector<std::string> lines;
  for (const experiment::Setting& setting : experiment.settings) {
    if (!wanted(setting)) continue;
    lines.push_back(setting.key + " = " + setting.value + "\n");
  }
  std::ranges::sort(lines);
  std::string text;
  for (const std::string& line : lines) text += line;
  return text;
}

/// Whether nothing differs but how the model is split, or that it is.
bool only_another_split(const std::string& now, const std::vector<launch::Difference>& changed) {
  const auto method = std::ranges::find(changed, "method", &launch::Difference::key);
  const std::string& then = method == changed.end() ? now : method->here;
  if (!experiment::equals_one_process(then) || !experiment::equals_one_process(now)) return false;
  if (!methods::method(then).splits() && !methods::method(now).splits()) return false;
  return std::ranges::all_of(changed, [&](const launch::Difference& each) {
    const std::string table = each.key.substr(0, each.key.find('.'));
    // The method that splits lacks this key.
    if (table == "compression") return each.here == "none" || each.there == "none";
    return table == "method" || table == then || table == now || table == "overlap" ||
           std::ranges::count(methods::overlaps(), table, &methods::Overlap::name) > 0;
  });
}

/// Whether nothing differs but what `auto` has come to, which changes with `elastic`.
bool only_other_balancing(const std::vector<launch::Difference>& changed) {
  return changed.size() == 1 && changed.front().key == "load_balancing";
}

/// The experiment with the defaults of `run`, if that makes it the same run and it is unfinished.
std::optional<experiment::Experiment> as_unfinished_run(experiment::Request request,
                                                        const experiment::Vocabulary& words,
                                                        const std::filesystem::path& run) try {
  if (launch::has_finished(run).value_or(true)) return {};
  request.defaults = launch::defaults_of(run);
  experiment::Experiment experiment = read_experiment(request, words);
  if (!launch::same_run(run, identity_of(experiment))) return {};
  return experiment;
} catch (const base::Error& error) {
  if (error.fault != base::Fault::usage) throw;
  return {};  // The run began with an experiment that was valid, so this is another one.
}

}  // namespace

launch::RunIdentity identity_of(const experiment::Experiment& experiment) {
  const auto tolerates = [method = experiment.method.name,
                          is_auto = experiment.top.word("load_balancing") ==
                                    "auto"](const std::vector<launch::Difference>& changed) {
    return only_another_split(method, changed) || (is_auto && only_other_balancing(changed));
  };
  return {.name = experiment.name,
          .settings = settings_text(experiment, changes_result),
          .defaults = defaults_in(experiment, vocabulary()),
          .tolerates = tolerates};
}

experiment::Experiment experiment_to_start(experiment::Request request, launch::Begin begin,
                                           const std::optional<std::filesystem::path>& folder) {
  const experiment::Vocabulary words = vocabulary();
  if (folder) {
    request.defaults = launch::defaults_of(*folder);
  } else if (begin == launch::Begin::resume_if_possible) {
    for (const std::filesystem::path& run : runs_of_same_name(request, words))
      if (auto resumed = as_unfinished_run(request, words, run)) return *std::move(resumed);
  }
  return read_experiment(request, words);
}

std::string common_settings(const experiment::Experiment& experiment) {
  return settings_text(experiment, [](const experiment::Setting& setting) {
    return !is(setting.key, experiment::Key::per_rank);
  });
}

}  // namespace parajoule::trainer

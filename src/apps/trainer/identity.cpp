// Which settings make two starts the same run, which run an experiment means, and which settings
// all ranks must share.

#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/trainer/checkpoint_options.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/synchronous/overlap.h"
#include "runs/experiment/collected.h"
#include "runs/experiment/keys.h"
#include "runs/experiment/method_settings.h"
#include "runs/experiment/read.h"
#include "runs/launch/difference.h"
#include "runs/launch/run_folder.h"

namespace parajoule::trainer {
namespace {

/// The options of choices all count for the result.
bool changes_result(const experiment::Setting& setting) {
  return setting.key.contains('.') || is(setting.key, experiment::Key::result);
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
           std::ranges::contains(methods::overlaps(), table, &methods::Overlap::name);
  });
}

/// Whether nothing differs but what `auto` has come to, which changes with `elastic`.
bool only_other_balancing(const std::vector<launch::Difference>& changed) {
  return changed.size() == 1 && changed.front().key == "load_balancing";
}

/// The experiment with the defaults with which `run` began.
experiment::Experiment experiment_of_run(experiment::Request request,
                                         const std::filesystem::path& run) {
  request.defaults = launch::defaults_of(run);
  experiment::Vocabulary words = vocabulary();
  words.add_checkpoint_options = [&](experiment::Collected& collected) {
    add_adopted_options(request.defaults, collected);
  };
  return read_experiment(request, words);
}

/// The same, if that makes it the same run and it is unfinished.
std::optional<experiment::Experiment> as_unfinished_run(const experiment::Request& request,
                                                        const std::filesystem::path& run) try {
  if (launch::has_finished(run).value_or(true)) return {};
  experiment::Experiment experiment = experiment_of_run(request, run);
  if (!launch::same_run(run, identity_of(experiment))) return {};
  return experiment;
} catch (const base::Error& error) {
  if (error.fault != base::Fault::usage) throw;
  return {};  // The run began with an experiment that was valid, so this is another one.
}

/// What the command line or a launcher has set.
base::SettingTexts overrides_in(const experiment::Experiment& experiment) {
  base::SettingTexts overrides;
  for (const auto& [key, value, origin] : experiment.settings)
    if ((origin == name_of(experiment::Origin::command_line) || origin == "started") &&
        !is(key, experiment::Key::per_rank))
      overrides[key] = value;
  return overrides;
}

/// Whether trained weights can be used with another value of `key` than their training had.
bool may_differ_in_use(const std::string& key, const experiment::Experiment& experiment) {
  return key.starts_with(experiment.data.name + '.') || key == "precision" ||
         key == "evaluation_batch_size" || key == "evaluate_training_set" ||
         key == "augment_validation";
}

/// The identity that `request` has with the defaults of `run`; none if it is not valid with them.
std::optional<launch::RunIdentity> identity_with_defaults(const experiment::Request& request,
                                                          const std::filesystem::path& run) try {
  return identity_of(experiment_of_run(request, run));
} catch (const base::Error& error) {
  if (error.fault != base::Fault::usage) throw;
  return {};
}

/// The same for the request's file with `overrides`, and with those of `run` for other keys.
std::optional<launch::RunIdentity> identity_with_overrides(experiment::Request request,
                                                           base::SettingTexts overrides,
                                                           const std::filesystem::path& run) {
  overrides.merge(launch::stored_identity(run).overrides);
  request.set.clear();
  for (const auto& [key, value] : overrides)
    request.set.push_back(fmt::format("{}={}", key, value));
  return identity_with_defaults(request, run);
}

/// The latest of `runs`. Throws Error{input} unless they are repeats of one training.
std::filesystem::path latest_repeat(const std::vector<std::filesystem::path>& runs) {
  const std::string latest = launch::stored_identity(runs.front()).settings;
  for (const std::filesystem::path& run : runs)
    if (const auto changed = launch::difference(latest, launch::stored_identity(run).settings))
      throw base::Error(
          base::Fault::input,
          fmt::format("this experiment was trained with {} in {}, and with {} in {}; choose a run "
                      "with --set or --from",
                      launch::setting_text(changed->key, changed->here), runs.front().string(),
                      launch::setting_text(changed->key, changed->there), run.string()));
  return runs.front();
}

[[noreturn]] void refuse_other_run(const std::filesystem::path& run, const std::string& settings) {
  const auto changed = launch::difference(launch::stored_identity(run).settings, settings)
                           .value_or(launch::Difference{});
  const auto shown = [](const std::string& value) { return value.empty() ? "not set" : value; };
  throw base::Error(
      base::Fault::input,
      fmt::format("no run of this experiment has saved weights; the last one of its name was "
                  "trained with other settings: {} was {} and is now {}; train it first, or add "
                  "--from {}",
                  changed.key, shown(changed.here), shown(changed.there), run.string()));
}

}  // namespace

launch::RunIdentity identity_of(const experiment::Experiment& experiment) {
  const auto tolerates = [method = experiment.method.name,
                          is_auto = experiment.top.word("load_balancing") ==
                                    "auto"](const std::vector<launch::Difference>& changed) {
    return only_another_split(method, changed) || (is_auto && only_other_balancing(changed));
  };
  base::SettingTexts defaults = defaults_in(experiment, vocabulary());
  defaults.merge(adopted_options(experiment));
  return {.name = experiment.name,
          .settings = settings_text(experiment, changes_result),
          .defaults = std::move(defaults),
          .overrides = overrides_in(experiment),
          .tolerates = tolerates};
}

experiment::Experiment experiment_to_start(experiment::Request request, launch::Begin begin,
                                           const std::optional<std::filesystem::path>& folder) {
  if (folder) return experiment_of_run(std::move(request), *folder);
  const experiment::Vocabulary words = vocabulary();
  if (begin == launch::Begin::resume_if_possible)
    for (const std::filesystem::path& run : runs_of_same_name(request, words))
      if (auto resumed = as_unfinished_run(request, run)) return *std::move(resumed);
  return read_experiment(request, words);
}

std::filesystem::path trained_run(const experiment::Request& request) {
  const experiment::Experiment experiment = read_experiment(request, vocabulary());
  std::vector<std::filesystem::path> runs =
      launch::runs_of(experiment.name, experiment.checkpoints);
  std::erase_if(runs,
                [&](const auto& run) { return !train::weights_in(run, train::Wanted::best); });
  if (runs.empty())
    throw base::Error(base::Fault::input,
                      fmt::format("no weights found for '{}': no run of that name in {} has saved "
                                  "any; train it first, or name some with --from",
                                  experiment.name, experiment.checkpoints));
  for (const std::filesystem::path& run : runs)
    if (const auto identity = identity_with_defaults(request, run);
        identity && !launch::difference(launch::stored_identity(run).settings, identity->settings))
      return run;
  const base::SettingTexts given = overrides_in(experiment);
  base::SettingTexts of_training = given;
  std::erase_if(of_training,
                [&](const auto& setting) { return may_differ_in_use(setting.first, experiment); });
  for (const base::SettingTexts& overrides : {given, of_training}) {
    std::vector<std::filesystem::path> fitting = runs;
    std::erase_if(fitting, [&](const std::filesystem::path& run) {
      const auto identity = identity_with_overrides(request, overrides, run);
      return !identity || !launch::same_run(run, *identity);
    });
    if (!fitting.empty()) return latest_repeat(fitting);
  }
  const auto nearest = identity_with_overrides(request, of_training, runs.front());
  refuse_other_run(runs.front(), nearest.value_or(identity_of(experiment)).settings);
}

std::string common_settings(const experiment::Experiment& experiment) {
  return settings_text(experiment, [](const experiment::Setting& setting) {
    return !is(setting.key, experiment::Key::per_rank);
  });
}

}  // namespace parajoule::trainer

#include <algorithm>
#include <string>
#include <vector>

#include "apps/trainer/rank.h"
#include "training/experiment/keys.h"

namespace parajoule::trainer {
namespace {

enum class Which { all, unset };

/// In the order of the keys, a line each.
std::string settings_without(experiment::Key::Role role, const experiment::Experiment& experiment,
                             Which which = Which::all) {
  std::vector<std::string> lines;
  for (const experiment::Setting& setting : experiment.settings) {
    if (experiment::is(setting.key, role)) continue;
    if (which == Which::unset && setting.origin != "default") continue;
    lines.push_back(setting.key + " = " + setting.value + "\n");
  }
  std::ranges::sort(lines);
  std::string text;
  for (const std::string& line : lines) text += line;
  return text;
}

}  // namespace

launch::RunIdentity identity_of(const experiment::Experiment& experiment) {
  return {.name = experiment.name,
          .settings = settings_without(experiment::Key::resumes, experiment),
          .usual = settings_without(experiment::Key::resumes, experiment, Which::unset)};
}

std::string common_settings(const experiment::Experiment& experiment) {
  return settings_without(experiment::Key::own, experiment);
}

}  // namespace parajoule::trainer

#pragma once

// Experiments for tests, from the text of a file.

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/synchronous/overlap.h"
#include "runs/experiment/read.h"
#include "runs/experiment/vocabulary.h"

namespace parajoule::experiment::made_up {

using base::Option;

inline const std::vector<Option> net_options = {
    {"width", Option::Kind::whole, "64", "channels of the first stage", {}, 1},
    {"norm", Option::Kind::word, "batch", "normalisation", {"batch", "group"}}};
inline const std::vector<Option> set_options = {
    {"folder", Option::Kind::word, "", "where the files are"},
    {"mean", Option::Kind::numbers, "[0.5]", "of each channel"}};
inline const std::vector<Option> sgd_options = {
    {"momentum", Option::Kind::number, "0.9", "mu", {}, 0, 1}};
inline const std::vector<Option> step_options = {
    {"milestones", Option::Kind::wholes, "[30, 60]", "epochs"}};

/// A small world beside the real strategies.
inline Vocabulary small() {
  std::vector<Alternative> strategies;
  for (const auto& method : methods::methods()) {
    strategies.push_back({method.name, method.summary, method.paper, method.own_options()});
  }
  return {.choices = {{"model", "net", "the model", {{"net", "a net", "", net_options}}},
                      {"data", "set", "the data set", {{"set", "a set", "", set_options}}},
                      {"method", strategies.front().name, "how ranks train", strategies},
                      {"overlap", "merged", "sums in the pass", alternatives(methods::overlaps())},
                      {"compression", "none", "fewer bytes", alternatives(methods::compressions())},
                      {"allreduce", "auto", "the all-reduce algorithm", alternatives(comm::sums())},
                      {"optimizer", "sgd", "the rule", {{"sgd", "plain", "", sgd_options}}},
                      {"schedule",
                       "constant",
                       "of the rate",
                       {{"constant", "no change", "", {}}, {"step", "steps", "", step_options}}}},
          .recipes = {{"famous",
                       "a famous recipe",
                       "a famous paper",
                       {{"", "epochs", "90"},
                        {"", "schedule", "step"},
                        {"step", "milestones", "[1, 2]"},
                        {"sgd", "momentum", "0.5"}}}}};
}

inline Experiment made(std::string_view file, Request request = {}) {
  return resolve(wishes_in(file, "x.toml"), request, small());
}

inline std::string origin_of(const Experiment& experiment, std::string_view key) {
  const auto found = std::ranges::find(experiment.settings, key, &Setting::key);
  return found == experiment.settings.end() ? "" : found->value + " by " + found->origin;
}

}  // namespace parajoule::experiment::made_up

#include "runs/experiment/vocabulary.h"

#include <algorithm>
#include <utility>

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/synchronous/overlap.h"
#include "parallel/optimize/catalog.h"
#include "parallel/optimize/learning_rate.h"
#include "runs/experiment/simulated_tables.h"

namespace parajoule::experiment {
namespace {

Recipe study() {
  return {
      .name = "study",
      .summary =
          "as in Huber et al.: a warm-up that raises the rate after each epoch, plateau schedule, "
          "weight decay "
          "on all parameters, random augmentation in validation too, evaluation of the whole "
          "training set after every epoch",
      .source =
          "P. Huber et al., Energy Consumption in Parallel Neural Network Training, "
          "arXiv:2508.07706; the settings are from the authors' code.",
      .presets = {{"", "epochs", "100"},
                  {"", "learning_rate", "0.1"},
                  {"", "reference_batch_size", "256"},
                  {"", "schedule", "plateau"},
                  {"", "optimizer", "sgd"},
                  {"", "evaluate_training_set", "true"},
                  {"", "augment_validation", "true"},
                  {"", "meter_profile", "study"},
                  {"plateau", "factor", "0.5"},
                  {"plateau", "patience", "5"},
                  {"plateau", "warmup_epochs", "5"},
                  {"plateau", "warmup", "epoch"},
                  {"plateau", "warmup_from", "learning_rate"},
                  {"sgd", "momentum", "0.9"},
                  {"sgd", "nesterov", "false"},
                  {"sgd", "weight_decay", "1e-4"},
                  {"sgd", "decay", "all"},
                  {"images", "scale", "[0.5, 1.0]"},
                  {"images", "flip", "true"}},
  };
}

Recipe goyal() {
  return {
      .name = "goyal",
      .summary =
          "ImageNet in one hour: a warm-up that raises the rate in every step, learning rate "
          "divided by ten at given "
          "epochs, no weight decay on biases and normalisation, residual blocks that start as the "
          "identity, small initial weights in the last layer, Nesterov momentum",
      .source =
          "P. Goyal et al., Accurate, Large Minibatch SGD: Training ImageNet in 1 Hour, "
          "arXiv:1706.02677, sections 2 and 5.1.",
      .presets = {{"", "epochs", "90"},
                  {"", "learning_rate", "0.1"},
                  {"", "reference_batch_size", "256"},
                  {"", "schedule", "step"},
                  {"", "optimizer", "sgd"},
                  {"step", "milestones", "[30, 60, 80]"},
                  {"step", "factor", "0.1"},
                  {"step", "warmup_epochs", "5"},
                  {"step", "warmup", "iteration"},
                  {"step", "warmup_from", "learning_rate"},
                  {"sgd", "momentum", "0.9"},
                  {"sgd", "nesterov", "true"},
                  {"sgd", "weight_decay", "1e-4"},
                  {"sgd", "decay", "matrices"},
                  {"resnet50", "zero_gamma", "true"},
                  {"resnet50", "classifier_deviation", "0.01"},
                  {"resnet101", "zero_gamma", "true"},
                  {"resnet101", "classifier_deviation", "0.01"},
                  {"resnet152", "zero_gamma", "true"},
                  {"resnet152", "classifier_deviation", "0.01"},
                  {"images", "scale", "[0.08, 1.0]"},
                  {"images", "resize", "256"},
                  {"images", "flip", "true"}},
  };
}

/// What a method shares with others stands in tables of its own.
std::vector<Alternative> own_tables_of_methods() {
  std::vector<Alternative> entries;
  for (const auto& method : methods::methods())
    entries.push_back({method.name, method.summary, method.paper, method.own_options()});
  return entries;
}

}  // namespace

Vocabulary vocabulary(std::vector<Alternative> models, std::vector<Alternative> data) {
  const auto with = [](std::string_view key, std::vector<Alternative> entries) {
    const base::Option& option = key_of(key)->option;
    return ChoiceKey{key, option.fallback, option.help, std::move(entries)};
  };
  return {.choices = {with("model", std::move(models)), with("data", std::move(data)),
                      with("method", own_tables_of_methods()),
                      with("overlap", alternatives(methods::overlaps())),
                      with("compression", alternatives(methods::compressions())),
                      with("allreduce", alternatives(comm::sums())),
                      with("optimizer", alternatives(optimize::optimizers())),
                      with("schedule", alternatives(optimize::schedules()))},
          .recipes = {study(), goyal()}};
}

const ChoiceKey* Vocabulary::choice(std::string_view key) const {
  const auto found = std::ranges::find(choices, key, &ChoiceKey::key);
  return found == choices.end() ? nullptr : &*found;
}

const Alternative* Vocabulary::alternative(std::string_view name) const {
  for (const ChoiceKey& choice : choices) {
    const auto found = std::ranges::find(choice.alternatives, name, &Alternative::name);
    if (found != choice.alternatives.end()) return &*found;
  }
  const auto tables = simulated_tables();
  const auto found = std::ranges::find(tables, name, &Alternative::name);
  return found == tables.end() ? nullptr : &*found;
}

std::optional<std::string> Vocabulary::default_of(std::string_view key) const {
  base::Option option;
  if (const std::size_t dot = key.rfind('.'); dot != std::string_view::npos) {
    const Alternative* const table = alternative(key.substr(0, dot));
    if (table == nullptr) return {};
    const auto found = std::ranges::find(table->options, key.substr(dot + 1), &base::Option::name);
    if (found == table->options.end()) return {};
    option = *found;
  } else {
    const Key* const declared = key_of(key);
    if (declared == nullptr || (declared->roles & (Key::label | Key::describes_file)) != 0)
      return {};
    option = declared->option;
    if (const ChoiceKey* const named = choice(key)) option.fallback = named->fallback;
  }
  if (left_out(option)) return {};
  return base::written(base::Settings("", {&option, 1}, {}).entries().begin()->second.value);
}

std::vector<base::Option> Vocabulary::top() const {
  std::vector<base::Option> options;
  for (const Key& key : keys()) {
    base::Option& option = options.emplace_back(key.option);
    if (const ChoiceKey* named = choice(option.name)) {
      option.fallback = named->fallback;
      for (const Alternative& known : named->alternatives) option.choices.push_back(known.name);
    } else if (option.name == "recipe") {
      option.choices = {"none"};
      for (const Recipe& recipe : recipes) option.choices.push_back(recipe.name);
    }
  }
  return options;
}

}  // namespace parajoule::experiment

#pragma once

// Trained weights in use, in one process: metrics of the validation set, classes of images.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "runs/experiment/experiment.h"
#include "training/train/reporter.h"

namespace parajoule::train {

/// Images are prepared as the weights' training did, except for options given with --set.
struct Inference {
  experiment::Experiment experiment;
  std::filesystem::path weights;
  std::function<void(const std::string&)> warn;
};

struct LearntImages;
struct Weights;

/// Reads the weights, and gives the experiment their preprocessing.
Weights adopt_weights(Inference& inference);
/// Opens the data set only for weights that do not store their classes.
LearntImages images_for(const Inference& inference, const Weights& weights);

/// Writes the weights into a folder, in the format "transformers", "timm" or "pytorch", and returns
/// the format. An empty one means that of `start_from`, or else of a library that has the model.
std::string export_weights(Inference inference, const std::filesystem::path& to,
                           std::string format);

/// Throws Error{usage} that says what has `changed` since the training, unless that is empty.
void refuse_changes(const Inference& inference, const std::string& changed);
/// Throws Error{not_a_number} if an output of the model is not finite.
void need_number(const Inference& inference, double value);

struct Validated {
  std::int64_t samples = 0;  ///< that the metrics cover
  std::int64_t skipped = 0;  ///< bad samples
  std::vector<Metric> metrics;
};

/// As a training evaluates after an epoch. Throws Error{usage} if the weights were trained for
/// another model or other classes or variables.
Validated evaluate(Inference inference);

struct Classified {
  struct Class {
    std::int64_t index = 0;
    std::string name;
    double probability = 0;
  };
  std::filesystem::path file;
  std::vector<Class> classes;  ///< the most probable first; equal ones by their index
  std::string error;           ///< why there are none; names the file
};

/// Throws Error{usage} if the experiment's model does not classify images.
void need_classifier(const experiment::Experiment& experiment);

/// The `top` classes of each file. Opens the data set only if the weights do not describe
/// their images. Throws as `evaluate` does.
std::vector<Classified> classify(Inference inference,
                                 const std::vector<std::filesystem::path>& files, std::int64_t top);

struct Sampling {
  std::string prompt;  ///< text; for a model of `tokens`, their numbers with blanks or commas
  std::int64_t tokens = 0;
  double temperature = 1;  ///< the logits are divided by this; 0 takes the most probable token
  std::uint64_t seed = 0;
};

/// The numbers that a prompt lists; none if it has anything else.
std::vector<std::int64_t> token_numbers(std::string prompt);

struct Generated {
  bool bytes = false;                ///< whether the tokens are those of a text
  std::vector<std::int64_t> tokens;  ///< begin with the prompt
};

/// Throws Error{usage} if the experiment's model is not a language model.
void need_decoder(const experiment::Experiment& experiment);

/// `drawn_from` gets the logits of each new token. No data set is opened. Throws Error{usage} if
/// the weights are of another model or the prompt does not suit them.
Generated generate(const Inference& inference, const Sampling& sampling,
                   const std::function<void(std::span<const double>)>& drawn_from);

}  // namespace parajoule::train

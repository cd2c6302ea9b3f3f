#pragma once

// What a model is trained to do. That follows from its data, and is kept with its weights, whose
// shapes do not tell it.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/archive.h"
#include "runs/experiment/experiment.h"
#include "training/data/dataset.h"
#include "training/weather/series.h"

namespace parajoule::nn {
enum class Output : std::uint8_t;
class Task;
struct Fields;
}  // namespace parajoule::nn

namespace parajoule::train {

/// All that training does differently for pictures, weather and text.
class Objective {
 public:
  virtual ~Objective() = default;

  /// What a model must give for a sample.
  virtual nn::Output output() const = 0;
  /// The loss and the metrics, for this data set and all that are like it.
  virtual std::unique_ptr<nn::Task> task() const = 0;
  /// How often the loss runs the model.
  virtual std::int64_t passes() const { return 1; }
  /// The weather that can be forecast; null for other data.
  virtual const weather::Series* series() const { return nullptr; }
  /// Adds the meaning of the inputs and outputs to the archive of `learnt_by`.
  virtual void describe(const experiment::Choice& data_set, base::Archive& kept) const = 0;
};

/// The result refers to `dataset`.
std::unique_ptr<Objective> objective_of(const data::Dataset& dataset);

/// Cuts a text into the samples of the experiment's language model; other data and models need
/// nothing. Throws Error{input} if the text is too short or begins with unknown tokens.
void cut_for_model(const experiment::Experiment& experiment, data::Dataset& dataset);

/// What the task of a forecast has to know of a grid.
nn::Fields fields_of(const weather::Grid& grid);

/// The model's settings, and what its inputs and outputs are: classes, weather variables, tokens.
base::Archive learnt_by(const experiment::Experiment& experiment, const data::Dataset& data);
/// The model's settings alone.
base::Archive learnt_by(const experiment::Choice& model);

/// What has another meaning now: "fourcastnet.target was tendency and is now direct". Empty where
/// nothing has, or where nothing was kept.
std::string difference(const base::Archive& then, const base::Archive& now);

/// Whether all that was kept `then` is the same `now`.
bool unchanged(const base::Archive& then, const base::Archive& now);

/// What a classifier takes and gives.
struct LearntImages {
  std::string data_set;
  data::Shape shape;
  std::vector<std::string> classes;
  std::map<std::string, std::string> preprocessing;  ///< options of the data set, as written
};

/// None for weather, and for weights that do not describe their images.
std::optional<LearntImages> learnt_images(const base::Archive& then);

/// What a language model takes and gives.
struct LearntText {
  bool bytes;  ///< if not, the tokens of the user's tokeniser
  std::int64_t vocabulary;
};

/// Throws Error{input} for the weights of other models.
LearntText learnt_text(const base::Archive& then);

/// `variables` with the mean and deviation by which they were standardised when `then` was learnt;
/// as they are if that was not kept.
std::vector<weather::Variable> as_learnt(const base::Archive& then,
                                         std::vector<weather::Variable> variables);

}  // namespace parajoule::train

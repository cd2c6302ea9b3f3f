#pragma once

// The one table that names the models.

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/settings.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// What a model gives for a sample: one number a class (B, classes), fields as large as the
/// sample's (B, fields, height, width), or the logits of each next token (B, width, vocabulary).
enum class Output : std::uint8_t { classes, fields, tokens };

/// "classes", "fields", "tokens".
std::string_view word(Output output);

/// What a model is published for.
struct Usual {
  Input input;
  int outputs;  ///< classes, fields, or tokens of the vocabulary
  Output output = Output::classes;
};

struct Model {
  std::string_view name;  ///< as in `model = "resnet50"`
  std::string_view summary;
  std::string_view paper;
  Usual usual;
  std::vector<base::Option> options;
  /// The data gives the shape of a sample and the number of classes or fields. All weights are zero
  /// until `initialise`. Throws Error{usage} for options that do not fit each other.
  Net (*make)(const base::Settings&, const Input&, int outputs);
};

std::span<const Model> models();

/// Throws Error{usage} that names the known ones.
const Model& model(std::string_view name);

}  // namespace parajoule::nn

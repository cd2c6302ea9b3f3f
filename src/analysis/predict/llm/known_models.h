#pragma once

// The shapes of well-known language models, so that they can be planned without a download.

#include <span>
#include <string>
#include <string_view>

namespace parajoule::llm {

struct KnownModel {
  std::string_view name;    ///< on the Hugging Face Hub: ORGANISATION/NAME
  std::string_view family;  ///< the `model_type`
  int layers, hidden, heads, kv_heads, mlp_width, vocabulary, context;
  std::string_view other_keys = {};  ///< of config.json, where the family's defaults do not hold
  bool has_encoder = false;          ///< The released model also reads images.

  /// Returns a config.json with the keys that determine the shape.
  std::string config() const;
};

std::span<const KnownModel> known_models();

/// Returns the model of this name, or null. The organisation may be left out. Case, separators
/// and words that leave the shape as it is, such as `Instruct`, are ignored.
const KnownModel* known_model(std::string_view name);

/// Returns a sentence with the known names that are nearest to `name`, or with all if none is near.
std::string known_names_hint(std::string_view name);

}  // namespace parajoule::llm

#pragma once

// The tokenizer of an exported model, such that AutoTokenizer gives the tokens of the training.

#include <filesystem>

namespace parajoule::trainer {

/// Writes the files of this tokenizer.json beside the exported weights, and its ids into their
/// configurations, if they have any. Throws Error{input}.
void export_tokenizer(const std::filesystem::path& tokenizer, const std::filesystem::path& folder);

}  // namespace parajoule::trainer

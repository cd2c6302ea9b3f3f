#pragma once

// A model's own tokenizer. The Python package `tokenizers` does the work, in a child process of the
// `python3` in PATH. A tokenizer is given by the path of its tokenizer.json.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "apps/trainer/tokenizer_files.h"
#include "runs/experiment/experiment.h"
#include "training/data/text.h"

namespace parajoule::trainer {

/// `name` is the file, its folder, or a model in Hugging Face's cache. Throws Error{input}.
std::filesystem::path named_tokenizer(const std::string& name);

/// The tokenizer that lay beside the tokens when these weights were trained, or lies there now, or
/// else that of the pretrained model. Only experiments with `data = "tokens"` have one.
std::optional<std::filesystem::path> tokenizer_of(const experiment::Experiment& experiment,
                                                  const std::filesystem::path& weights);

/// The files of a text that can be tokenized.
struct Corpus {
  std::vector<const data::TokenFile*> files;
  std::string warning = {};  ///< about the others, which are not UTF-8
};

/// The result refers to `texts`. Throws Error{input} if the others have over 1 % of the text.
Corpus corpus_of(const data::TokenFiles& texts);

// These throw Error{environment} if Python or the package is missing, and Error{input}.

/// Writes a .npy file, with the end-of-text token between documents, and shows its progress.
/// Returns a line about it.
std::string write_tokens(const TokenizerFiles& tokenizer, const Corpus& corpus,
                         const std::filesystem::path& to);
/// The tokens' numbers, with blanks between them.
std::string encode(const std::filesystem::path& tokenizer, const std::string& text);
std::string decode(const std::filesystem::path& tokenizer, std::span<const std::int64_t> tokens);

}  // namespace parajoule::trainer

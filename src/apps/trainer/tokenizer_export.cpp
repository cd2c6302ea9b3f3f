#include "apps/trainer/tokenizer_export.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/trainer/tokenizer_files.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::trainer {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

/// The members of the JSON object in `text`, each as it is written between the commas.
std::vector<std::string_view> written_members(std::string_view text) {
  std::vector<std::string_view> members;
  bool quoted = false;
  for (std::size_t at = 0, begin = 0, depth = 0; at < text.size(); at += text[at] == '\\' ? 2 : 1) {
    const char sign = text[at];
    if (sign == '"') quoted = !quoted;
    if (quoted) continue;
    if ((sign == '{' || sign == '[') && ++depth == 1) begin = at + 1;
    if (sign == '}' || sign == ']' ? --depth == 0 : sign == ',' && depth == 1) {
      members.push_back(text.substr(begin, at - begin));
      begin = at + 1;
    }
  }
  return members;
}

/// The training had no padding, no truncation, and no special tokens around a text. A prompt that
/// ended in [SEP] or </s> would make the model begin a new document. All else keeps its spelling,
/// because the last digit of a score can decide between two segmentations.
std::string as_in_training(const TokenizerFiles& tokenizer) {
  const bool adds_tokens =
      member(member(tokenizer.content(), "post_processor"), "type") != "ByteLevel";
  std::vector<std::string> members;
  for (const std::string_view written : written_members(tokenizer.text())) {
    const std::string_view before = written.substr(0, written.find(':'));
    const std::string_view key = base::trimmed(before);
    const bool unused = key == R"("padding")" || key == R"("truncation")" ||
                        (adds_tokens && key == R"("post_processor")");
    members.push_back(unused ? fmt::format("{}: null", before) : std::string(written));
  }
  return fmt::format("{{{}}}", fmt::join(members, ","));
}

/// If the tokenizer's files name no end of text, the model's configuration may.
std::optional<Token> end_of_export(const TokenizerFiles& tokenizer, const json& model) {
  if (auto end = tokenizer.end_of_text()) return end;
  for (const json& added : member(tokenizer.content(), "added_tokens"))
    if (member(added, "id") == member(model, "eos_token_id")) return tokenizer.token(added);
  return {};
}

/// Only these settings are kept, because others make Transformers change the tokenizer. So does
/// each class but the generic one, and each special token that the vocabulary lacks.
json tokenizer_config(const TokenizerFiles& tokenizer) {
  const fs::path folder = tokenizer.file().parent_path();
  json given = read_object(folder / "special_tokens_map.json");
  given.update(read_object(folder / "tokenizer_config.json"));
  json config = {
      {"tokenizer_class", "PreTrainedTokenizerFast"},
      // Transformers 4 would also give token_type_ids, which GPT-2 adds to its embeddings.
      {"model_input_names", json::array({"input_ids", "attention_mask"})},
      // Transformers 4.57 overwrites that of the pre-tokenizer with this one.
      {"add_prefix_space",
       member(member(tokenizer.content(), "pre_tokenizer"), "add_prefix_space") == true}};
  for (const char* key : {"chat_template", "clean_up_tokenization_spaces", "model_max_length",
                          "padding_side", "truncation_side"})
    if (given.contains(key)) config[key] = given[key];
  for (const char* key :
       {"bos_token", "unk_token", "sep_token", "pad_token", "cls_token", "mask_token"})
    if (const auto token = tokenizer.token(member(given, key))) config[key] = token->name;
  for (const char* key : {"additional_special_tokens", "extra_special_tokens"})
    for (const json& each : member(given, key))
      if (const auto token = tokenizer.token(each))
        config["additional_special_tokens"].push_back(token->name);
  return config;
}

/// Ids that do not include the end of text are those of another tokenizer, or a guess. They are
/// replaced, also the beginning: in training, a document began after the end of another.
void correct_ids(const fs::path& file, const json& end, const json& padding) {
  json config = read_object(file);
  const json& ends = member(config, "eos_token_id");  // one id, or a list
  if (std::find(ends.begin(), ends.end(), end) != ends.end()) return;
  config["bos_token_id"] = config["eos_token_id"] = end;
  config["pad_token_id"] = padding;
  write_object(file, config);
}

}  // namespace

void export_tokenizer(const fs::path& file, const fs::path& folder) {
  const TokenizerFiles tokenizer(file);
  base::write_text(folder / "tokenizer.json", as_in_training(tokenizer));
  for (const char* name : {"vocab.json", "merges.txt", "chat_template.jinja"})
    copy_if_any(file.parent_path() / name, folder);
  json config = tokenizer_config(tokenizer);
  const json model = read_object(folder / "config.json");
  const std::optional<Token> end = end_of_export(tokenizer, model);
  if (end) config["eos_token"] = end->name;
  if (model.contains("n_positions")) {
    config["model_max_length"] = model["n_positions"];
    const auto id_in_model = [&](const std::optional<Token>& token) {
      return token && token->id < model["vocab_size"] ? json(token->id) : json();
    };
    const json padding = id_in_model(tokenizer.token(member(config, "pad_token")));
    for (const char* name : {"config.json", "generation_config.json"})
      correct_ids(folder / name, id_in_model(end), padding);
    const json corrected = read_object(folder / "config.json");
    if (const auto beginning = tokenizer.token(member(corrected, "bos_token_id")))
      config["bos_token"] = beginning->name;
  }
  write_object(folder / "tokenizer_config.json", config);
}

}  // namespace parajoule::trainer

#include "apps/trainer/tokenizer_files.h"

#include <utility>

#include <fmt/format.h>

#include "base/json.h"
#include "base/model_config.h"
#include "base/plain_file.h"

namespace parajoule::trainer {

namespace fs = std::filesystem;
using nlohmann::json;

const json& member(const json& object, const char* key) {
  static const json none;
  return object.contains(key) ? object[key] : none;
}

json read_object(const fs::path& file) {
  json content = base::read_config(file);
  return content.is_object() ? content : json::object();
}

void write_object(const fs::path& file, const json& object) {
  base::write_text(file, base::json_text(object, 2) + '\n');
}

void copy_if_any(const fs::path& file, const fs::path& folder) {
  if (std::error_code none; fs::exists(file, none))
    base::write_text(folder / file.filename(), base::piped_text(file));
}

TokenizerFiles::TokenizerFiles(fs::path file)
    : file_(std::move(file)),
      text_(base::piped_text(file_)),
      content_(base::config_in(text_, file_)) {
  if (!member(content_, "model").is_object())
    throw base::Error(base::Fault::input,
                      file_.string() + ": has no \"model\", so it is not a tokenizer.json");
}

std::optional<Token> TokenizerFiles::token(const json& given) const {
  const json& first = given.is_array() && !given.empty() ? given.front() : given;
  const json& wanted = first.is_object() ? member(first, "content") : first;
  std::optional<Token> found;
  const auto offer = [&](const json& id, const json& name) {
    if (!found && id.is_number_integer() && name.is_string() && (wanted == id || wanted == name))
      found = {id.get<std::int64_t>(), name.get<std::string>()};
  };
  if (wanted.is_null()) return found;
  for (const json& added : member(content_, "added_tokens"))
    offer(member(added, "id"), member(added, "content"));
  // Unigram lists pairs of a name and a score. The other models map names to ids.
  const json& vocabulary = member(member(content_, "model"), "vocab");
  std::int64_t place = 0;
  for (auto entry = vocabulary.begin(); !found && entry != vocabulary.end(); ++entry, ++place) {
    if (vocabulary.is_object())
      offer(*entry, entry.key());
    else if (entry->is_array() && !entry->empty())
      offer(place, entry->front());
  }
  return found;
}

std::optional<Token> TokenizerFiles::end_of_text_in(const fs::path& folder) const {
  for (const char* name : {"tokenizer_config.json", "special_tokens_map.json", "config.json"}) {
    const json config = read_object(folder / name);
    for (const char* key : {"eos_token", "eos_token_id"})
      if (auto found = token(member(config, key))) return found;
  }
  for (const char* name : {"<|endoftext|>", "<|end_of_text|>", "</s>", "<eos>", "[SEP]"})
    if (auto found = token(name)) return found;
  return {};
}

std::string TokenizerFiles::warning() const {
  for (const char* name : {"tokenizer_config.json", "special_tokens_map.json"}) {
    const json given = member(read_object(file_.parent_path() / name), "eos_token");
    if (given.is_null()) continue;
    if (token(given)) break;
    const std::optional<Token> used = end_of_text();
    return fmt::format("{} lacks the eos_token of {}{}", file_.string(), name,
                       used ? fmt::format(", so {} ends each document", used->name) : "");
  }
  return "";
}

void TokenizerFiles::copy_to(const fs::path& folder) const {
  base::write_text(folder / "tokenizer.json", text_);
  for (const char* name : tokenizer_settings) copy_if_any(file_.parent_path() / name, folder);
  // The model's config.json, which may have chosen the token, does not belong to the copy.
  if (const auto end = end_of_text(); end && end != end_of_text_in(folder)) {
    json config = read_object(folder / "tokenizer_config.json");
    config["eos_token"] = end->name;
    write_object(folder / "tokenizer_config.json", config);
  }
}

}  // namespace parajoule::trainer

#pragma once

// What a tokenizer.json and the configurations beside it say. Reading them needs no Python.

#include <array>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include <nlohmann/json.hpp>

namespace parajoule::trainer {

/// The files that belong to a tokenizer.json.
inline constexpr auto tokenizer_settings = std::to_array<const char*>(
    {"tokenizer_config.json", "special_tokens_map.json", "added_tokens.json", "vocab.json",
     "merges.txt", "chat_template.jinja"});

struct Token {
  std::int64_t id = 0;
  std::string name;
  bool operator==(const Token&) const = default;
};

/// All members throw Error{input} for a file that cannot be read or is not JSON.
class TokenizerFiles {
 public:
  explicit TokenizerFiles(std::filesystem::path file);

  const std::filesystem::path& file() const { return file_; }
  const std::string& text() const { return text_; }
  const nlohmann::json& content() const { return content_; }

  /// The token that a configuration gives by its id, its name, or an object with its `content`; of
  /// a list, the first. There is none unless the vocabulary has it.
  std::optional<Token> token(const nlohmann::json& given) const;

  /// The token that stands between documents: that of the configurations, or one with a usual name.
  std::optional<Token> end_of_text() const { return end_of_text_in(file_.parent_path()); }

  /// Says that the configuration names an end of text that the vocabulary lacks; otherwise empty.
  std::string warning() const;

  /// Copies the files into an existing folder, where they have the same end of text.
  void copy_to(const std::filesystem::path& folder) const;

 private:
  std::optional<Token> end_of_text_in(const std::filesystem::path& folder) const;

  std::filesystem::path file_;
  std::string text_;
  nlohmann::json content_;
};

/// The member of an object; null if there is none, or if this is no object.
const nlohmann::json& member(const nlohmann::json& object, const char* key);

/// A JSON file; an empty object if it is missing or holds no object.
nlohmann::json read_object(const std::filesystem::path& file);
void write_object(const std::filesystem::path& file, const nlohmann::json& object);

/// Copies a file into a folder, if it exists.
void copy_if_any(const std::filesystem::path& file, const std::filesystem::path& folder);

}  // namespace parajoule::trainer

#pragma once

// The config.json of a model, as Transformers and timm write it.

#include <cmath>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/encoding.h"
#include "base/error.h"
#include "base/file_kind.h"
#include "base/json.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::base {

/// The keys of a file, and behind them those that Transformers assumes for its family.
class ModelConfig {
 public:
  using Json = nlohmann::json;

  ModelConfig(const Json& given, std::string_view defaults, const std::string& file)
      : given_(given), defaults_(parse_json(defaults)), file_(file) {}

  /// A missing key is null.
  const Json& operator[](const char* key) const {
    static const Json none;
    return given_.contains(key) ? given_[key] : defaults_.contains(key) ? defaults_[key] : none;
  }

  std::int64_t whole(const char* key, std::int64_t most = 1 << 20) const {
    const Json& value = (*this)[key];
    if (value.is_null()) refuse(fmt::format("{} is missing", key));
    const double number = value.is_number() ? value.get<double>() : 0;
    if (number < 1 || number > double(most) || number != std::floor(number))
      refuse_value(key, fmt::format("a whole number from 1 to {}", most));
    return std::int64_t(number);
  }
  std::int64_t whole_or(const char* key, std::int64_t fallback) const {
    const Json& value = (*this)[key];
    return value.is_null() || value == fallback ? fallback : whole(key, 1 << 30);
  }
  bool flag(const char* key) const {
    const Json& value = (*this)[key];
    if (!value.is_null() && !value.is_boolean()) refuse_value(key, "true or false");
    return value == true;
  }
  bool positive(const char* key) const { return (*this)[key].is_number() && (*this)[key] > 0; }

  [[noreturn]] void refuse(const std::string& why) const {
    throw Error(Fault::input, fmt::format("{}: {}", shown(file_, 300), why));
  }
  [[noreturn]] void refuse_value(const char* key, std::string_view wanted) const {
    const Json& value = (*this)[key];
    const std::string text = value.is_structured() ? value.type_name() : json_text(value);
    refuse(fmt::format("{} = {}: must be {}", key, shown(text), wanted));
  }

 private:
  const Json& given_;
  Json defaults_;
  const std::string& file_;
};

/// Throws Error{input} that names `file`.
inline nlohmann::json config_in(std::string_view text, const std::string& file) {
  std::string converted, why(file_format(text).obstacle);
  try {
    if (why.empty()) return parse_json_or_throw(as_utf8(text, converted));
  } catch (const nlohmann::json::exception& error) {
    why = error.what();
    why = "is not JSON:" + shown(why.substr(why.find(']') + 1), 200);
  }
  throw Error(Fault::input, fmt::format("{}: {}", shown(file, 300), why));
}

/// The result is null if there is no such file. The names of 21,000 classes take 2 MB.
inline nlohmann::json read_config(const std::filesystem::path& file) {
  if (std::error_code error; !exists(symlink_status(file, error))) return {};
  return config_in(plain_text(file, 1 << 24), file);
}

}  // namespace parajoule::base

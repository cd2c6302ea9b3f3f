#pragma once

// JSON as text. The library's parser and serializer take seconds to compile, so only json.cpp
// instantiates them. The linker would also take another file's parser for all, even one that is
// compiled without optimisation.

#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

namespace parajoule::base {

/// The value that `text` holds. If it is not JSON, the result's `is_discarded()` is true.
nlohmann::json parse_json(std::string_view text);

/// The same, but it throws the library's `parse_error`, which says where the text is wrong.
nlohmann::json parse_json_or_throw(std::string_view text);

/// The same, but the text may have comments, and `on_event` sees each part as it is read.
nlohmann::json parse_commented_json(std::string_view text,
                                    const nlohmann::json::parser_callback_t& on_event);

/// The text of `value`, on one line unless `indent` is given. Bytes that are not UTF-8, which names
/// of files and devices may have, are replaced by U+FFFD.
std::string json_text(const nlohmann::json& value, int indent = -1);
std::string json_text(const nlohmann::ordered_json& value, int indent = -1);

}  // namespace parajoule::base

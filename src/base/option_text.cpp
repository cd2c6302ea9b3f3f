#include "base/option_text.h"

#include <algorithm>
#include <cmath>
#include <type_traits>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/parse.h"
#include "base/text.h"

namespace parajoule::base {
namespace {

using Kind = Option::Kind;
using Wholes = std::vector<std::int64_t>;
using Numbers = std::vector<double>;

std::string_view unquoted(std::string_view text, char quote = '"') {
  const bool quoted = text.size() >= 2 && text.front() == quote && text.back() == quote;
  return quoted ? text.substr(1, text.size() - 2) : text;
}

/// All of `text` as a T; none if something is left over.
template <class T>
std::optional<T> number_in(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  return parse_number<T>(text);
}

/// `30, 60` with or without brackets; empty brackets are an empty list.
template <class T>
std::optional<std::vector<T>> list_in(std::string_view text) {
  const bool bracketed = text.starts_with('[');
  if (bracketed != text.ends_with(']') || text.empty() || text == "[" || text == "]")
    return std::nullopt;
  if (bracketed) text = trimmed(text.substr(1, text.size() - 2));
  std::vector<T> list;
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    const auto number = number_in<T>(trimmed(text.substr(0, comma)));
    if (!number) return std::nullopt;
    list.push_back(*number);
    if (comma == std::string_view::npos) return list;
    text.remove_prefix(comma + 1);
    if (text.empty()) return std::nullopt;
  }
  return list;
}

/// A shell may have removed the quotes, and a word may have brackets of its own.
std::vector<std::string> words_in(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) text = trimmed(text.substr(1, text.size() - 2));
  std::vector<std::string> list;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(','));
    list.emplace_back(unquoted(unquoted(trimmed(word)), '\''));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
  }
  return list;
}

std::optional<bool> flag_in(std::string_view text) {
  if (text == "true") return true;
  if (text == "false") return false;
  return std::nullopt;
}

}  // namespace

std::optional<double> most_of(const Option& option) {
  constexpr double most_counted = 1e9;
  constexpr double most_measured = 1e6;
  if (option.most) return std::isfinite(*option.most) ? option.most : std::nullopt;
  if (!option.least || option.name.ends_with("_bytes")) return {};  // models may have any size
  const bool counts = option.kind == Kind::whole || option.kind == Kind::wholes;
  return counts ? most_counted : most_measured;
}

std::string_view wanted(Kind kind) {
  switch (kind) {
    case Kind::whole:
      return "a whole number";
    case Kind::number:
      return "a number";
    case Kind::word:
      return "a string";
    case Kind::flag:
      return "true or false";
    case Kind::wholes:
      return "a list of whole numbers such as [30, 60]";
    case Kind::numbers:
      return "a list of numbers such as [0.1, 0.01]";
    case Kind::words:
      return R"(a list of strings such as ["a", "b"])";
  }
  return "";
}

std::optional<Value> value_in(Kind kind, std::string_view text) {
  switch (kind) {
    case Kind::whole:
      return number_in<std::int64_t>(trimmed(text));
    case Kind::number:
      return number_in<double>(trimmed(text));
    case Kind::flag:
      return flag_in(trimmed(text));
    case Kind::wholes:
      return list_in<std::int64_t>(trimmed(text));
    case Kind::numbers:
      return list_in<double>(trimmed(text));
    case Kind::words:
      return words_in(trimmed(text));
    case Kind::word:
      return std::string(unquoted(text));
  }
  return std::nullopt;
}

std::string written(const Value& value) {
  return std::visit(
      []<class T>(const T& held) {
        if constexpr (std::is_same_v<T, Wholes> || std::is_same_v<T, Numbers>)
          return fmt::format("[{}]", fmt::join(held, ", "));
        else if constexpr (std::is_same_v<T, std::vector<std::string>>)
          return held.empty() ? "[]" : fmt::format(R"(["{}"])", fmt::join(held, R"(", ")"));
        else
          return fmt::format("{}", held);
      },
      value);
}

}  // namespace parajoule::base

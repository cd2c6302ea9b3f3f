#pragma once

// JSON for other programs. With this header a list of fields takes optional values and quantities
// as they are: a missing value is null, as are NaN and infinity, and a quantity is its number in
// seconds, joules or watts.

#include <optional>
#include <string>

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "base/quantity.h"

template <class Value>
struct nlohmann::adl_serializer<std::optional<Value>> {
  static void to_json(auto& json, const std::optional<Value>& value) {
    if (value) json = *value;
  }
};

template <class Unit>
struct nlohmann::adl_serializer<parajoule::base::Quantity<Unit>> {
  static void to_json(auto& json, parajoule::base::Quantity<Unit> amount) { json = amount.value; }
};

template <>
struct nlohmann::adl_serializer<parajoule::base::Seconds> {
  static void to_json(auto& json, parajoule::base::Seconds time) { json = time.count(); }
};

namespace parajoule::terminal {

/// The text of `json` with a newline at its end. Bytes that are not UTF-8 become U+FFFD.
template <class Json>
std::string json_text(const Json& json, int indent) {
  return base::json_text(json, indent) + '\n';
}

}  // namespace parajoule::terminal

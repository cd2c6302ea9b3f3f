#include "base/public_names.h"

#include <algorithm>
#include <array>
#include <vector>

#include <fmt/format.h>

#include "base/nearest.h"

namespace parajoule::base {
namespace {

struct Spellings {
  std::string_view stored;
  std::string_view shown;
};

constexpr auto renamed_names = std::to_array<Spellings>({
    {"strategy", "method"},
    {"sum", "allreduce"},
    {"give_up_seconds", "timeout_seconds"},
    {"merge_bytes", "bucket_bytes"},
    {"--strategy", "--method"},
    {"--most-kwh", "--max-kwh"},
    {"--most-node-hours", "--max-node-hours"},
    {"--largest-global-batch", "--max-global-batch"},
    {"parajoule strategies", "parajoule methods"},
    {"parajoule sums", "parajoule allreduce"},
    {"parajoule rehearse", "parajoule simulate"},
    {"parajoule machine", "parajoule calibrate"},
});

using Spelling = std::string_view Spellings::*;

std::string respelled(std::string_view name, Spelling from, Spelling to) {
  const std::size_t key = name.rfind('.') + 1;  // 0 without a table
  const auto* const found = std::ranges::find(renamed_names, name.substr(key), from);
  if (found == renamed_names.end()) return std::string(name);
  return std::string(name.substr(0, key)).append(found->*to);
}

}  // namespace

std::string stored_name(std::string_view name) {
  return respelled(name, &Spellings::shown, &Spellings::stored);
}

std::string public_name(std::string_view name) {
  return respelled(name, &Spellings::stored, &Spellings::shown);
}

std::string set_twice(std::string_view name) {
  return fmt::format("`{0}` and `{1}` are the same key; remove `{1}`", public_name(name),
                     stored_name(name));
}

std::string key_hint(std::string_view key, std::span<const Option> options) {
  std::vector<std::string_view> stored;
  std::vector<std::string> shown;
  for (const Option& option : options) {
    stored.push_back(option.name);
    shown.push_back(public_name(option.name));
  }
  const auto near = nearest(key, stored);
  if (near && public_name(*near) != *near)
    return fmt::format("; did you mean '{}'?", public_name(*near));
  return hint(public_name(key), std::vector<std::string_view>(shown.begin(), shown.end()));
}

}  // namespace parajoule::base

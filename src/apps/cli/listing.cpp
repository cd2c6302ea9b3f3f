#include "apps/cli/listing.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "runs/experiment/example.h"

namespace parajoule::cli {

std::string listed(std::string_view command, std::string_view key, const std::string& name) {
  const experiment::Vocabulary all = experiment::vocabulary();
  const std::vector<experiment::Alternative>& entries = all.choice(key)->alternatives;
  if (name.empty()) return list_of(entries);
  std::vector<std::string_view> names;
  for (const experiment::Alternative& entry : entries) {
    if (entry.name == name) return explained(entry, key);
    names.push_back(entry.name);
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("{} {}: no such name{}", command, name, base::hint(name, names)));
}

std::string list_of(const std::vector<experiment::Alternative>& entries) {
  std::size_t width = 0;
  for (const experiment::Alternative& entry : entries) width = std::max(width, entry.name.size());
  std::string text;
  for (const experiment::Alternative& entry : entries) {
    text += fmt::format("{:<{}}  {}\n", entry.name, width, entry.summary);
  }
  return text;
}

std::string explained(const experiment::Alternative& entry, std::string_view key) {
  std::string text = fmt::format("# {}\n", entry.summary);
  if (!entry.paper.empty()) text += fmt::format("# {}\n", entry.paper);
  text += fmt::format("{} = \"{}\"\n", key, entry.name);
  if (entry.options.empty()) return text;
  text += fmt::format("\n[{}]\n", entry.name);
  for (const base::Option& option : entry.options) text += experiment::explained(option);
  return text;
}

}  // namespace parajoule::cli

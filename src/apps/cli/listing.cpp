#include "apps/cli/listing.h"

#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/public_names.h"
#include "runs/experiment/example.h"
#include "runs/launch/exit_status.h"

namespace parajoule::cli {
namespace {

/// What `parajoule COMMAND [NAME]` prints of the choice `key`.
std::string listed(std::string_view command, std::string_view key, const std::string& name) {
  const experiment::Vocabulary all = experiment::vocabulary();
  const std::vector<experiment::Alternative>& entries = all.choice(key)->alternatives;
  if (name.empty()) return list_of(entries);
  std::vector<std::string_view> names;
  for (const experiment::Alternative& entry : entries) {
    if (entry.name == name) return explained(entry, base::public_name(key));
    names.push_back(entry.name);
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("{} {}: no such name{}", command, name, base::hint(name, names)));
}

}  // namespace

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

void add_listings(CLI::App& app, Chosen& chosen) {
  const auto add = [&](const char* word, const char* key, std::string_view what) {
    auto* command = app.add_subcommand(word, fmt::format("list {}, or one with its options", what));
    auto name = std::make_shared<std::string>();
    command->add_option("name", *name, "explain this one")->type_name("NAME");
    command->callback([word, key, name, &chosen] {
      chosen = [word, key, name] {
        std::cout << listed(word, key, *name);
        return int(launch::done);
      };
    });
  };
  add("methods", "strategy", "the methods of parallel training");
  add("allreduce", "sum", "the all-reduce algorithms");
  add("compressions", "compression", "the compressions");
  add("optimizers", "optimizer", "the optimizers");
}

}  // namespace parajoule::cli

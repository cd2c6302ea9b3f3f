#include "training/train/upgrade.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/upgrade_settings.h"

namespace parajoule::train {
namespace {

constexpr std::int64_t checkpoint_version = 2;

void rename_part_of_method(base::Archive& archive) {
  archive.nest("method", archive.part("strategy"));
  std::erase_if(archive.entries(),
                [](const auto& entry) { return entry.first.starts_with("strategy."); });
}

std::string take_text(base::Archive& archive, const std::string& name) {
  std::string text = archive.text(name);
  archive.entries().erase(name);
  return text;
}

/// The options in a text such as `mlp hidden=[8, 4]`. A value may have blanks and `=`, so only a
/// known name begins an option.
base::SettingTexts options_in(const std::string& text) {
  std::set<std::string> names;
  for (const auto& [key, value] : base::defaults_of_version_1())
    if (key.contains('.') || key == "overlap" || key == "compression")
      names.insert(base::key_of_version_1(key.substr(key.find('.') + 1)));
  base::SettingTexts options;
  std::size_t end = text.size();
  for (auto name = names.rbegin(); name != names.rend(); ++name) {  // The text has them in order.
    const std::size_t at = text.rfind(' ' + *name + '=', end);
    if (at >= end) continue;
    const std::size_t value = at + name->size() + 2;
    options[base::todays_key(*name)] = text.substr(value, std::exchange(end, at) - value);
  }
  return options;
}

void add_default_options(const std::string& table, base::SettingTexts& options) {
  for (const auto& [key, value] : base::defaults_of_version_1())
    if (key.starts_with(table + '.')) options.emplace(key.substr(table.size() + 1), value);
}

/// Each choice was one text, without the options that came later.
void split_identity(base::Archive& shared) {
  for (const std::string key : {"model", "data", "strategy", "optimizer", "schedule"}) {
    const std::string text = take_text(shared, "identity." + key);
    const std::string name = text.substr(0, text.find(' '));
    base::SettingTexts options = options_in(text);
    add_default_options(name, options);
    if (key == "strategy") {  // A method has the options of all overlaps and compressions.
      options.insert({{"overlap", "merged"}, {"compression", "none"}});
      for (const char* table : {"merged", "lazy", "half", "topk", "powersgd"})
        add_default_options(table, options);
    }
    const std::string entry = "identity." + base::todays_key(key);
    shared.put(entry, std::string_view(name));
    for (const auto& [option, value] : options)
      shared.put(fmt::format("{}.{}", entry, option), std::string_view(value));
  }
}

void add_later_entries(base::Archive& shared) {
  if (!shared.holds("position.evaluated_epoch"))
    shared.put("position.evaluated_epoch",
               std::max<std::int64_t>(shared.whole("position.epoch"), 1) - 1);
  // Without algorithms, all convolutions stay libtorch's.
  if (!shared.holds("convolutions.key"))
    shared.put("convolutions.key", std::string_view("estimated"));
  // Release 0.1.0 looked for the first decay of the learning rate by the last rate alone.
  if (shared.holds("method.last_rate") && !shared.holds("method.highest_rate")) {
    shared.put("method.highest_rate", shared.number("method.last_rate"));
    shared.put("method.rate_held", std::int64_t(0));
    shared.put("method.decayed", std::int64_t(0));
  }
}

}  // namespace

void put_version(base::Archive& shared) { shared.put("version", checkpoint_version); }

void upgrade(base::Archive& shared, const std::filesystem::path& file) {
  const std::int64_t version = shared.holds("version") ? shared.whole("version") : 1;
  if (version > checkpoint_version)
    throw base::Error(base::Fault::input,
                      fmt::format("{} has entries of version {}, and this program reads versions "
                                  "up to {}: use the parajoule that wrote it, or a later one",
                                  file.string(), version, checkpoint_version));
  // The best weights have kept their entries.
  if (version == checkpoint_version || !shared.holds("identity.strategy")) return;
  rename_part_of_method(shared);
  if (shared.holds("differing")) {
    std::string differing = take_text(shared, "differing");
    if (const std::size_t at = differing.find("strategy"); at != std::string::npos)
      differing.replace(at, std::string_view("strategy").size(), "method");
    shared.put("differing", std::string_view(differing));
  }
  split_identity(shared);
  add_later_entries(shared);
}

void upgrade(Checkpoint& checkpoint, const std::filesystem::path& file) {
  upgrade(checkpoint.shared, file);
  if (checkpoint.own) rename_part_of_method(*checkpoint.own);
}

}  // namespace parajoule::train

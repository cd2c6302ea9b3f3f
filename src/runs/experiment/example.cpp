#include "runs/experiment/example.h"

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/option_text.h"
#include "runs/experiment/collected.h"

namespace parajoule::experiment {
namespace {

constexpr std::size_t comment_width = 96;

/// `text` as comment lines that fit the width.
std::string comment(std::string_view text) {
  std::istringstream words{std::string(text)};
  std::string lines;
  std::string line = "#";
  for (std::string word; words >> word;) {
    if (line.size() + 1 + word.size() > comment_width) {
      lines += line + '\n';
      line = '#';
    }
    line += ' ';
    line += word;
  }
  return lines + line + "\n";
}

std::string value_text(const base::Option& option) {
  if (option.kind == base::Option::Kind::word) return fmt::format("\"{}\"", option.fallback);
  return std::string(option.fallback);
}

/// "one of a, b", "at least 1", "0 to 1", or nothing.
std::string allowed(const base::Option& option) {
  // What bounds an option that names no most itself, no sensible value meets.
  std::optional<double> most;
  if (option.most) most = base::most_of(option);
  if (option.kind == base::Option::Kind::word && !option.choices.empty())
    return fmt::format("one of {}", fmt::join(option.choices, ", "));
  if (option.least && most && *option.least == *most) return "";
  if (option.least && most) return fmt::format("{} to {}", *option.least, *most);
  if (option.least) return fmt::format("at least {}", *option.least);
  if (most) return fmt::format("at most {}", *most);
  return "";
}

std::string help_of(const base::Option& option) {
  const std::string range = allowed(option);
  return range.empty() ? std::string(option.help) : fmt::format("{}; {}", option.help, range);
}

std::string heading(std::string_view text) { return fmt::format("\n# --- {}\n\n", text); }

/// What the command line says, and the recipe that it names, stands in the place of fallbacks: a
/// file that names a recipe beside the defaults would override it.
class Said {
 public:
  Said(const Request& request, const Vocabulary& vocabulary) {
    if (!request.set.empty() || request.ranks)
      settings_ = resolve({}, request, vocabulary).settings;
  }

  bool nothing() const { return settings_.empty(); }

  /// A choice that the strategy has no use for does not.
  bool holds(const ChoiceKey& choice) const { return nothing() || find(choice.key); }

  std::string_view value(std::string_view key, std::string_view fallback) const {
    const Setting* const setting = find(key);
    const bool said =
        setting &&
        (setting->origin == name_of(Origin::command_line) ||
         setting->origin == name_of(Origin::recipe) || setting->origin == name_of(Origin::config) ||
         setting->origin == name_of(Origin::checkpoint) || setting->origin == "context");
    return said ? setting->value : fallback;
  }

  base::Option option(base::Option option, std::string_view table = {}) const {
    const std::string name(option.name);
    option.fallback =
        value(table.empty() ? name : fmt::format("{}.{}", table, name), option.fallback);
    return option;
  }

 private:
  const Setting* find(std::string_view key) const {
    const auto found = std::ranges::find(settings_, key, &Setting::key);
    return found == settings_.end() ? nullptr : &*found;
  }

  std::vector<Setting> settings_;
};

std::string of_choices(const Vocabulary& vocabulary, const Said& said) {
  std::string text;
  for (const ChoiceKey& choice : vocabulary.choices) {
    if (!said.holds(choice)) continue;
    std::vector<std::string_view> names;
    for (const Alternative& alternative : choice.alternatives) names.push_back(alternative.name);
    text += comment(fmt::format("{}; one of {}", choice.help, fmt::join(names, ", ")));
    text += fmt::format("{} = \"{}\"\n", choice.key, said.value(choice.key, choice.fallback));
  }
  return text;
}

std::string of_recipes(const Vocabulary& vocabulary) {
  std::string text;
  for (const Recipe& recipe : vocabulary.recipes) {
    text += comment(fmt::format("recipe \"{}\": {}", recipe.name, recipe.summary));
  }
  return text;
}

std::string of_chosen_tables(const Vocabulary& vocabulary, const Said& said) {
  std::string text;
  for (const ChoiceKey& choice : vocabulary.choices) {
    if (!said.holds(choice)) continue;
    const Alternative* alternative =
        vocabulary.alternative(said.value(choice.key, choice.fallback));
    if (alternative->options.empty()) continue;
    text += fmt::format("\n[{}]\n", alternative->name);
    for (const base::Option& option : alternative->options)
      text += explained(said.option(option, alternative->name));
  }
  return text;
}

/// A cell of a Markdown table.
std::string cell(std::string text) {
  for (std::size_t at = 0; (at = text.find('|', at)) != text.npos; at += 2) {
    text.insert(at, 1, '\\');
  }
  return text;
}

/// Returns "a, b or c", "0 to 1", "positive integers" for a list, or nothing.
std::string values_of(const base::Option& option) {
  using Kind = base::Option::Kind;
  if (option.kind == Kind::word && option.choices.size() > 1)
    return fmt::format(
        "{} or {}", fmt::join(option.choices | std::views::take(option.choices.size() - 1), ", "),
        option.choices.back());
  std::string range = allowed(option);
  if (option.kind != Kind::whole && option.kind != Kind::wholes) return range;
  const std::string noun = option.kind == Kind::wholes ? "integers" : "integer";
  if (range == "at least 1") return "positive " + noun;
  if (range == "at least 0") return "non-negative " + noun;
  return range.empty() ? noun : fmt::format("{}, {}", noun, range);
}

std::string with_values(std::string_view code, const base::Option& option) {
  const std::string values = values_of(option);
  return values.empty() ? fmt::format("`{}`", code) : fmt::format("`{}` ({})", code, values);
}

std::string key_sections() {
  std::string text;
  for (const Section& section : sections()) {
    text += fmt::format("\n## {}\n\n| key | default | meaning |\n|---|---|---|\n", section.title);
    for (const Key& key : section.keys) {
      const base::Option& option = key.option;
      const std::string fallback = left_out(option) ? "" : fmt::format("`{}`", value_text(option));
      text += fmt::format("| {} | {} | {} |\n", with_values(option.name, option), fallback,
                          cell(std::string(option.help)));
    }
  }
  return text;
}

/// Whether two options differ at most in their default.
bool same_meaning(const base::Option& a, const base::Option& b) {
  return a.name == b.name && a.kind == b.kind && help_of(a) == help_of(b);
}

bool same_table(const Alternative& a, const Alternative& b) {
  const auto same = [](const base::Option& one, const base::Option& other) {
    return same_meaning(one, other) && one.fallback == other.fallback;
  };
  return !a.options.empty() && std::ranges::equal(a.options, b.options, same);
}

/// The options of `entry`: a list of the new ones, and the defaults of those explained `earlier`.
std::string options_text(const Alternative& entry, std::span<const Alternative> earlier) {
  std::string own;
  std::map<std::string_view, std::vector<std::string>> shared;
  for (const base::Option& option : entry.options) {
    const auto first = std::ranges::find_if(earlier, [&](const Alternative& other) {
      return std::ranges::any_of(other.options, std::bind_front(same_meaning, option));
    });
    const std::string set = fmt::format("{}={}", option.name, value_text(option));
    if (first == earlier.end())
      own += fmt::format("- {}: {}\n", with_values(set, option), option.help);
    else
      shared[first->name].push_back(set);
  }
  std::string text = own.empty() ? "" : "\n" + own;
  for (const auto& [name, defaults] : shared)
    text += fmt::format("\nAs for `{}`: `{}`\n", name, fmt::join(defaults, "`, `"));
  return text;
}

/// Neighbours with equal options share a section.
std::string choice_section(const ChoiceKey& choice) {
  std::string text = fmt::format("\n## `{}`: {}\n", choice.key, choice.help);
  text += fmt::format("\nDefault `\"{}\"`.\n", choice.fallback);
  const std::span all(choice.alternatives);
  for (std::size_t begin = 0, end = 1; begin < all.size(); begin = end++) {
    while (end < all.size() && same_table(all[begin], all[end])) ++end;
    std::vector<std::string_view> names;
    std::string summaries;
    for (const Alternative& each : all.subspan(begin, end - begin)) {
      names.push_back(each.name);
      if (end - begin > 1) summaries += fmt::format("- `{}`: ", each.name);
      summaries += each.paper.empty() ? fmt::format("{}\n", each.summary)
                                      : fmt::format("{} ({})\n", each.summary, each.paper);
    }
    text += fmt::format("\n### `{}`\n\n{}{}", fmt::join(names, "`, `"), summaries,
                        options_text(all[begin], all.first(begin)));
  }
  return text;
}

std::string recipe_section(const Recipe& recipe) {
  std::vector<std::string> settings;
  for (const Preset& preset : recipe.presets)
    settings.push_back(fmt::format("`{}{}{}={}`", preset.table, preset.table.empty() ? "" : ".",
                                   preset.key, preset.value));
  return fmt::format("\n### `{}`\n\n{}\n\n{}\n\nIt sets {}.\n", recipe.name, recipe.summary,
                     recipe.source, fmt::join(settings, ", "));
}

}  // namespace

std::string explained(const base::Option& option) {
  const std::string help = comment(help_of(option)), name(option.name);
  if (left_out(option)) return fmt::format("{}# {} =\n", help, name);
  return fmt::format("{}{} = {}\n", help, name, value_text(option));
}

std::string shown_settings(const Experiment& experiment) {
  std::string text;
  for (const Setting& setting : experiment.settings) {
    text += fmt::format("{:<48}  # {}\n", fmt::format("{} = {}", setting.key, setting.value),
                        setting.origin);
  }
  return text;
}

std::string example(const Vocabulary& vocabulary, const Request& request) {
  const Said said(request, vocabulary);
  std::string text = comment(fmt::format(
      "A Parajoule experiment: train it with `parajoule train FILE`. Every key "
      "may be left out; the values below are the defaults{}.",
      said.nothing() ? "" : ", except those given on the command line or by its recipe"));
  for (const Section& section : sections()) {
    text += heading(section.title);
    for (const Key& key : section.keys) {
      if (key.option.name == "recipe") text += of_recipes(vocabulary);
      base::Option option = key.option;
      // The default of CPUs would hold on GPUs too, once a file states it.
      if (option.name == "loader_threads") option.fallback = "";
      text += explained(said.option(option));
      if (key.option.name == "version") text += of_choices(vocabulary, said);
    }
  }
  return text + "\n# --- Options of the choices above\n" + of_chosen_tables(vocabulary, said);
}

std::string page(const Vocabulary& vocabulary) {
  std::string text = R"(# The experiment file

Written by `parajoule train --keys`; do not edit by hand.

The keys `model`, `data`, `method`, `optimizer` and `schedule` each take a name. Its options go into
the table of that name, such as `[resnet50]`. The tables of names that you did not choose are
checked for errors, but have no effect. [Simulations](simulated-training.md#keys) have further
tables.

`--set key=value` and `--set table.key=value` override the file, and need no quotes around strings.
A key without a table means a top-level key or, if there is none, an option of the method. The
record keeps each value and where it came from.

A value must have the same type as its default. Parentheses after a key give its allowed values.
Numbers may have fractions unless marked "integer". A line that begins with "As for" lists further
options with their defaults; the section that it names explains them.
)";
  text += key_sections();
  for (const ChoiceKey& choice : vocabulary.choices) text += choice_section(choice);
  text +=
      "\n## Recipes\n\nThe file and the command line override a recipe. `parajoule train "
      "--example` sets all keys:\ndelete those that the recipe should set.\n`parajoule train FILE "
      "--settings` prints every value and where it "
      "comes from.\n";
  for (const Recipe& recipe : vocabulary.recipes) text += recipe_section(recipe);
  return text;
}

}  // namespace parajoule::experiment

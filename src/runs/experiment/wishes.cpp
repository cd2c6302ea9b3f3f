#include "runs/experiment/wishes.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>

#include <fmt/format.h>

#include "base/error.h"
#include "base/option_text.h"
#include "base/plain_file.h"
#include "base/text.h"
#include "base/toml.h"
#include "base/toml_string.h"
#include "runs/experiment/data_sets.h"
#include "runs/experiment/planned_work.h"
#include "runs/experiment/upgrade.h"

namespace parajoule::experiment {
namespace {

/// Collects the wishes of one file.
class Reader {
 public:
  explicit Reader(const std::string& path) : path_(path) {}

  std::vector<Wish> read(const toml::table& file) {
    for (const auto& [key, node] : file) {
      if (const auto* table = node.as_table()) {
        read_table(std::string(key.str()), *table);
      } else {
        add("", std::string(key.str()), node);
      }
    }
    std::ranges::stable_sort(wishes_, {}, &At::line);
    std::vector<Wish> in_order;
    for (At& at : wishes_) in_order.push_back(std::move(at.wish));
    return in_order;
  }

 private:
  struct At {
    unsigned line;
    Wish wish;
  };

  void read_table(const std::string& name, const toml::table& table) {
    for (const auto& [key, node] : table) {
      if (const auto* inner = node.as_table())
        read_table(fmt::format("{}.{}", name, key.str()), *inner);
      else
        add(name, std::string(key.str()), node);
    }
  }

  void add(const std::string& table, const std::string& key, const toml::node& node) {
    const unsigned line = node.source().begin.line;
    const std::string place = fmt::format("{}:{}", path_, line);
    const auto value = base::value_in(node);
    if (!value) {
      const std::string dot = table.empty() ? "" : ".";
      throw wrong(
          fmt::format("{}: {}{}{}: must be a number, a string, true or false, or a list of numbers "
                      "or of strings",
                      place, base::shown(table), dot, base::shown(key)));
    }
    wishes_.push_back({line, {.table = table, .key = key, .value = *value, .place = place}});
  }

  const std::string& path_;
  std::vector<At> wishes_;
};

/// TOML has no way to write bytes that are not UTF-8, and toml++ writes others in their place.
bool survives_toml(const std::string& word) {
  const toml::table read =
      base::toml_in("word = " + base::toml_string(word), "an experiment", base::Fault::usage);
  return read["word"].value<std::string>() == word;
}

}  // namespace

std::vector<Wish> wishes_in(std::string_view text, const std::string& path,
                            const std::string& table) {
  const toml::table file = base::toml_in(text, path, base::Fault::usage);
  if (table.empty()) return Reader(path).read(file);
  const toml::table* part = file[table].as_table();
  if (!part) throw wrong(fmt::format("{}: has no table [{}]", path, table));
  return Reader(path).read(*part);
}

std::vector<Wish> read_wishes(const std::string& path, const std::string& table) {
  std::error_code unknown;
  const auto status = std::filesystem::status(path, unknown);
  if (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status)) {
    throw wrong(fmt::format("{}: not a regular file, and every rank has to read it", path));
  }
  std::string text;
  try {
    text = base::piped_text(path);
  } catch (const base::Error& error) {
    throw wrong(
        fmt::format("{}; `parajoule train --example > experiment.toml` writes one", error.what()));
  }
  return upgraded_wishes(with_edits_marked(wishes_in(text, path, table)), text);
}

std::string written(const std::vector<Wish>& wishes) {
  const auto name = [](const std::string& text) {
    return text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.") == text.npos
               ? text
               : base::toml_string(text);
  };
  std::map<std::string, std::string> tables;
  for (const Wish& wish : wishes) {
    const auto* word = std::get_if<std::string>(&wish.value);
    if (word && !survives_toml(*word))
      throw wrong(fmt::format("{}: the value is not UTF-8, so an experiment file cannot hold it",
                              wish.key));
    tables[wish.table] += fmt::format("{} = {}\n", name(wish.key),
                                      word ? base::toml_string(*word) : base::written(wish.value));
  }
  std::string text;
  for (const auto& [table, lines] : tables)
    text += table.empty() ? lines : fmt::format("\n[{}]\n{}", name(table), lines);
  return text;
}

base::Value model_or_data_value(const Assignment& said) {
  using enum base::Option::Kind;
  if (!said.table.empty() && !is_word_option(said.key) && !said.value.empty())
    for (const auto kind : {whole, number, flag, wholes, numbers})
      if (const auto value = base::value_in(kind, said.value)) return *value;
  return base::value_in(word, said.value).value_or(said.value);
}

Assignment assignment_in(const std::string& argument) {
  const std::size_t equals = argument.find('=');
  const std::string name = argument.substr(0, equals);
  const std::size_t dot = name.rfind('.');  // tables may lie in tables: slow.random.seed
  if (equals == argument.npos || name.empty() || dot == 0 || dot + 1 == name.size()) {
    throw wrong(fmt::format("--set {}: write --set key=value or --set table.key=value",
                            base::shown(argument)));
  }
  if (dot == name.npos) return {.table = "", .key = name, .value = argument.substr(equals + 1)};
  return {.table = name.substr(0, dot),
          .key = name.substr(dot + 1),
          .value = argument.substr(equals + 1)};
}

base::Settings settings_of(std::string_view name, std::span<const base::Option> options,
                           const std::vector<std::string>& set) {
  std::map<std::string, base::Value> given;
  for (const std::string& argument : set) {
    const Assignment said = assignment_in(argument);
    if (!said.table.empty() && said.table != name)
      throw wrong(fmt::format("--set {}: only options of {} can be set here; write --set {}=...",
                              base::shown(argument), name, said.key));
    const auto option = std::ranges::find(options, said.key, &base::Option::name);
    // A key that is none is refused below, with the nearest one.
    given[said.key] =
        option == options.end() ? base::Value(said.value) : base::parse(*option, name, said.value);
  }
  return base::Settings(name, options, given);
}

}  // namespace parajoule::experiment

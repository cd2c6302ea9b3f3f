#pragma once

// What was said about an experiment, before it is known whether it makes sense.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/settings.h"

namespace parajoule::experiment {

/// What is wrong with what a person wrote.
inline base::Error wrong(const std::string& what) { return {base::Fault::usage, what}; }

/// One key with its value, and where it was said.
struct Wish {
  std::string table;  ///< of a choice's options; empty: the top of the file
  std::string key;
  base::Value value;
  std::string place;  ///< "experiment.toml:12", begins an error's line
};

/// What stands in a file, or in one table of it, in the order of its lines. Throws Error{usage}
/// that names file and line.
std::vector<Wish> read_wishes(const std::string& path, const std::string& table = {});

/// The same from text; `path` is what errors call it.
std::vector<Wish> wishes_in(std::string_view text, const std::string& path,
                            const std::string& table = {});

/// The text of a file with these wishes.
std::string written(const std::vector<Wish>& wishes);

/// `table.key=value` or `key=value` of the command line, taken apart.
struct Assignment {
  std::string table;
  std::string key;
  std::string value;
};
Assignment assignment_in(const std::string& argument);

/// The value of `model`, `data` or one of their options, for a program without their catalogs.
/// Names and paths stay strings; the rest is read as in a file.
base::Value model_or_data_value(const Assignment& said);

/// The options of one entry of a catalog with what the command line sets of them, as `key=value` or
/// `name.key=value`. Throws Error{usage}.
base::Settings settings_of(std::string_view name, std::span<const base::Option> options,
                           const std::vector<std::string>& set);

}  // namespace parajoule::experiment

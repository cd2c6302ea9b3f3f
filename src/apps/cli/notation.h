#pragma once

// The options that settle how a table writes its dates and numbers.

#include <string>

#include "apps/cli/commands.h"
#include "base/tables/notation.h"

namespace parajoule::cli {

struct NotationArguments {
  std::string dates;
  std::string decimal;
};

/// Adds `--dates` and `--decimal`. `arguments` must outlive the command.
void add_notation(CLI::App& command, NotationArguments& arguments);

/// Throws Error{usage} that names the option.
tables::Notation notation_of(const NotationArguments& arguments);

}  // namespace parajoule::cli

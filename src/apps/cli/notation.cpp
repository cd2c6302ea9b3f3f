#include "apps/cli/notation.h"

#include <utility>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "base/error.h"

namespace parajoule::cli {
namespace {

/// Of a word that is left out: the choice that stands for an open question.
template <typename Choice>
Choice chosen(const char* option, const std::string& word,
              const std::pair<const char*, Choice>& first,
              const std::pair<const char*, Choice>& second) {
  if (word.empty()) return Choice::unknown;
  if (word == first.first) return first.second;
  if (word == second.first) return second.second;
  throw base::Error(base::Fault::usage, fmt::format("{} must be {} or {}, not '{}'", option,
                                                    first.first, second.first, word));
}

}  // namespace

void add_notation(CLI::App& command, NotationArguments& arguments) {
  add_typed(command, "--dates", arguments.dates, "ORDER",
            "order of dates such as 05/11/2025, where the file leaves it open: day-first, "
            "month-first");
  add_typed(command, "--decimal", arguments.decimal, "MARK",
            "decimal mark of numbers such as 1.012, where the file leaves it open: comma, "
            "point");
}

tables::Notation notation_of(const NotationArguments& arguments) {
  using tables::DateOrder, tables::DecimalMark;
  return {
      .dates = chosen<DateOrder>("--dates", arguments.dates, {"day-first", DateOrder::day_first},
                                 {"month-first", DateOrder::month_first}),
      .decimal = chosen<DecimalMark>("--decimal", arguments.decimal, {"comma", DecimalMark::comma},
                                     {"point", DecimalMark::point})};
}

}  // namespace parajoule::cli

#include "apps/cli/notation.h"

#include <utility>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "base/error.h"
#include "base/tables/named_columns.h"
#include "base/tables/time_zone.h"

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
            "how to read ambiguous dates such as 05/11/2025: day-first or month-first");
  add_typed(command, "--decimal", arguments.decimal, "MARK",
            "the decimal mark, if numbers such as 1.012 are ambiguous: comma or point");
}

void add_columns_option(CLI::App& command, NotationArguments& arguments) {
  add_typed(command, "--columns", arguments.columns, "NAMES",
            "which columns and units to read, if a table leaves that unclear, such as "
            "time=Start,value=Load,unit=kW; see docs/tables.md");
}

void add_zone_option(CLI::App& command, NotationArguments& arguments) {
  add_typed(command, "--zone", arguments.zone, "ZONE",
            "time zone of a table that does not state its own: Europe/Berlin, +01:00 or UTC");
}

tables::Notation notation_of(const NotationArguments& arguments) {
  using tables::DateOrder, tables::DecimalMark;
  // Both throw for a wrong value, before a job has run.
  tables::named_columns(arguments.columns, "--columns");
  if (!arguments.zone.empty()) const tables::TimeZone zone(arguments.zone);
  return {
      .dates = chosen<DateOrder>("--dates", arguments.dates, {"day-first", DateOrder::day_first},
                                 {"month-first", DateOrder::month_first}),
      .decimal = chosen<DecimalMark>("--decimal", arguments.decimal, {"comma", DecimalMark::comma},
                                     {"point", DecimalMark::point}),
      .zone = arguments.zone,
      .columns = arguments.columns};
}

}  // namespace parajoule::cli

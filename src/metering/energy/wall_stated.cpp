#include "metering/energy/wall_stated.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/tables/digits.h"
#include "base/tables/moment.h"
#include "base/tables/number.h"
#include "base/text.h"

namespace parajoule::energy {
namespace {

/// Without the quotes and separators that a spreadsheet puts around a line of one cell.
std::string_view bare(std::string_view text) {
  constexpr std::string_view around = " \t\r\",;#";
  const std::size_t begin = text.find_first_not_of(around);
  if (begin == text.npos) return "";
  return text.substr(begin, text.find_last_not_of(around) - begin + 1);
}

std::optional<double> number_in(std::string_view value) {
  while (value.ends_with('s') || value.ends_with('%') || value.ends_with(' '))
    value.remove_suffix(1);
  if (value.starts_with('+')) value.remove_prefix(1);
  std::string plain(value);
  std::ranges::replace(plain, ',', '.');
  return tables::number_of(plain);
}

/// A value that cannot be taken.
struct Wrong {
  std::string why;
};

template <typename Choice>
Choice one_of(std::string_view value, std::pair<std::string_view, Choice> first,
              std::pair<std::string_view, Choice> second) {
  for (const auto& [name, choice] : {first, second})
    if (value == name) return choice;
  throw Wrong{
      fmt::format("'{}' is neither {} nor {}", base::shown(value), first.first, second.first)};
}

void take_number(std::string_view key, std::string_view value, Stated& stated) {
  const auto number = number_in(value);
  const bool fits = number && (key == "clock" || *number > 0) &&
                    (key != "feeds" || (*number == std::floor(*number) && *number < 1e6));
  if (!fits) throw Wrong{fmt::format("'{}' is not a valid number for {}", base::shown(value), key)};
  if (key == "clock") stated.ahead = *number;
  if (key == "accuracy") stated.accuracy = *number / 100;
  if (key == "feeds") stated.feeds = int(*number);
}

void take(std::string_view key, std::string_view value, Stated& stated) {
  using tables::DateOrder, tables::DecimalMark;
  if (key == "outlet") stated.outlet = value;
  if (key == "zone") {
    const auto zone = tables::zone_of(value);
    if (!zone)
      throw Wrong{
          fmt::format("'{}' is not a time zone; write it like UTC or +01:00", base::shown(value))};
    stated.zone = zone;
  }
  if (key == "dates")
    stated.notation.dates = one_of<DateOrder>(value, {"day-first", DateOrder::day_first},
                                              {"month-first", DateOrder::month_first});
  if (key == "decimal")
    stated.notation.decimal =
        one_of<DecimalMark>(value, {"comma", DecimalMark::comma}, {"point", DecimalMark::point});
  if (key == "clock" || key == "accuracy" || key == "feeds") take_number(key, value, stated);
}

/// These would change numbers if they were passed over in silence.
std::string misspelt(std::string_view key) {
  constexpr std::string_view numbers[] = {"clock", "accuracy", "feeds"};
  const auto near = base::nearest(key, numbers);
  return near ? fmt::format("'{}' is not known; did you mean '{}'?", base::shown(key), *near) : "";
}

}  // namespace

std::string state(std::string_view line, const std::string& place, Stated& stated) {
  constexpr std::string_view always[] = {"zone", "clock", "outlet", "accuracy", "feeds"};
  constexpr std::string_view later[] = {"dates", "decimal"};
  line = bare(line);
  const std::size_t colon = line.find(':');
  if (colon == line.npos) return {};
  const std::string_view written = bare(line.substr(0, colon));
  std::string key(written);
  std::ranges::transform(key, key.begin(), tables::small_letter);
  const auto is = [&](std::string_view name) { return name == key; };
  std::string why;
  if (std::ranges::any_of(always, is) || std::ranges::any_of(later, is)) try {
      take(key, bare(line.substr(colon + 1)), stated);
    } catch (const Wrong& wrong) {
      why = wrong.why;
    }
  else
    why = misspelt(key);
  if (why.empty()) return {};
  if (std::ranges::find(always, written) != std::end(always))
    throw base::Error(base::Fault::input, fmt::format("{}: {}", place, why));
  return fmt::format("{}: was skipped: {}", place, why);
}

}  // namespace parajoule::energy

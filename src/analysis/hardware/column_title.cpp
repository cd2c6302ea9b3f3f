#include "analysis/hardware/column_title.h"

#include <algorithm>
#include <cctype>
#include <span>

#include "analysis/hardware/time_zone.h"
#include "base/tables/cells.h"
#include "base/tables/digits.h"
#include "base/tables/moment.h"

namespace parajoule::hardware {
namespace {

struct UnitWord {
  std::string_view word;
  double size;
};
constexpr UnitWord in_kwh[] = {{"wh", 1e-3}, {"kwh", 1}, {"mwh", 1e3}, {"gwh", 1e6}};
constexpr UnitWord in_grams[] = {
    {"mg", 1e-3}, {"g", 1},       {"gram", 1},     {"grams", 1},      {"kg", 1e3},
    {"t", 1e6},   {"tonne", 1e6}, {"tonnes", 1e6}, {"lb", 453.59237}, {"lbs", 453.59237}};
constexpr std::string_view cents[] = {"c", "ct",    "cts", "cent", "cents", "¢",   "c€",
                                      "p", "pence", "rp",  "ore",  "øre",   "öre", "snt"};

/// The zones that electricity markets name by their abbreviations.
struct MarketZone {
  std::string_view winter, summer, name;
  int winter_hours;
};
constexpr MarketZone market_zones[] = {{"gmt", "bst", "Europe/London", 0},
                                       {"wet", "west", "Europe/Lisbon", 0},
                                       {"cet", "cest", "Europe/Brussels", 1},
                                       {"eet", "eest", "Europe/Athens", 2}};

std::optional<double> size_of(std::string_view word, std::span<const UnitWord> units) {
  const auto unit = std::ranges::find(units, word, &UnitWord::word);
  return unit == units.end() ? std::nullopt : std::optional(unit->size);
}

/// A title's last unit of energy, and the words around it.
struct PerEnergy {
  std::string before;
  double kwh;
  std::string earlier;             ///< the word before that, as in `ct EUR/kWh`
  std::vector<std::string> after;  ///< as in `price_per_kwh (ct)`
};

std::optional<PerEnergy> per_energy(std::vector<std::string> words) {
  std::erase_if(words, [](const std::string& word) { return word.empty() || word == "per"; });
  for (auto word = words.end(); word - words.begin() > 1; --word)
    if (const auto kwh = size_of(word[-1], in_kwh))
      return PerEnergy{
          word[-2], *kwh, word - words.begin() > 2 ? word[-3] : "", {word, words.end()}};
  return {};
}

/// `1000 EUR/MWh`, `million t/GWh`.
bool has_factor(const PerEnergy& unit) {
  constexpr std::string_view factors[] = {"10",  "100",      "1000", "000",    "k",
                                          "tsd", "thousand", "mio",  "million"};
  return std::ranges::contains(factors, unit.earlier);
}

std::optional<std::string> currency_of(std::string word) {
  if (word == "€" || word == "euro" || word == "euros") return "EUR";
  if (word == "£") return "GBP";
  if (word == "price" || word == "currency") return "";
  if (word.size() > 3 || std::ranges::any_of(word, tables::is_digit)) return {};
  if (std::ranges::all_of(word, tables::is_letter))
    for (char& letter : word) letter = char(std::toupper(letter));
  return word;
}

/// The offset in `(UTC - 05:00)` or `(+01:00)`.
std::optional<std::string> offset_in(std::string title) {
  std::erase(title, ' ');
  constexpr std::string_view minus = "−";
  if (const std::size_t at = title.find(minus); at != title.npos)
    title.replace(at, minus.size(), "-");
  const std::size_t first = title.find_first_of("0123456789");
  if (first == 0 || first == title.npos) return {};
  const std::string offset = title.substr(first - 1, title.find_last_of("0123456789") - first + 2);
  return tables::zone_of(offset) ? std::optional(offset) : std::nullopt;
}

}  // namespace

std::optional<TariffUnit> carbon_unit_in(std::string_view title) {
  std::vector<std::string> words = tables::words_of(title);
  for (std::string& word : words)  // gCO₂eq, kg CO2-eq
    word.resize(word == "eq" || word == "e"
                    ? 0
                    : std::min({word.find("co2"), word.find("co₂"), word.size()}));
  const auto unit = per_energy(words);
  if (!unit) {
    // A carbon intensity without any unit is in grams per kWh, as Electricity Maps gives it.
    const auto other_mass = [](auto& word) { return size_of(word, in_grams).value_or(1) != 1; };
    const bool usual = std::ranges::contains(words, "intensity") &&
                       title.find_first_of("/%") == title.npos &&
                       std::ranges::none_of(words, other_mass);
    return usual ? std::optional(TariffUnit{}) : std::nullopt;
  }
  if (has_factor(*unit) || title.contains("Mg")) return {};  // tonnes, or milligrams
  auto grams = unit->before == "intensity" && unit->kwh == 1 ? 1 : size_of(unit->before, in_grams);
  for (const std::string& word : unit->after)
    if (const auto other = size_of(word, in_grams)) grams = other;
  return grams ? std::optional(TariffUnit{unit->kwh / *grams}) : std::nullopt;
}

std::optional<TariffUnit> price_unit_in(std::string_view title) {
  constexpr std::string_view of_tax[] = {"inc",  "incl", "inkl", "ex", "exc",
                                         "excl", "vat",  "tax",  "net"};
  std::vector<std::string> words = tables::words_of(title);
  std::erase_if(words, [&](const auto& word) { return std::ranges::contains(of_tax, word); });
  const auto unit = per_energy(words);
  if (!unit || has_factor(*unit)) return {};
  if (title.contains("GBp") || unit->before == "gbx") return TariffUnit{100 * unit->kwh, "GBP"};
  const auto is_cent = [](std::string_view word) { return std::ranges::contains(cents, word); };
  if (is_cent(unit->before) || std::ranges::any_of(unit->after, is_cent))
    return TariffUnit{100 * unit->kwh};
  const auto currency = currency_of(unit->before);
  // `ct EUR/kWh` is cents, but `CT $/MWh` is Connecticut; a single letter is a name.
  if (is_cent(unit->earlier) && unit->earlier.size() > 1) return {};
  return currency ? std::optional(TariffUnit{unit->kwh, *currency}) : std::nullopt;
}

std::optional<std::string> zone_in(std::string_view title) {
  const std::vector<std::string> words = tables::words_of(title);
  const auto has = [&](std::string_view word) { return std::ranges::contains(words, word); };
  // Older exports of ENTSO-E say `MTU (CET)`, but have summer time too.
  for (const MarketZone& zone : market_zones)
    if (has(zone.winter) && (has(zone.summer) || (has("mtu") && zone.winter != "gmt")))
      return std::string(zone.name);
  if (const std::size_t slash = title.rfind('/'); slash != title.npos) {
    const std::size_t begin = title.find_last_of(" ([", slash) + 1;
    std::string name(title.substr(begin, title.find_first_of(" )]", slash) - begin));
    if (TimeZone::is_listed(name)) return name;
  }
  const bool utc = std::ranges::any_of(words, [](const std::string& word) {
    return word.starts_with("gmt") || word.starts_with("utc") || word.ends_with("utc");
  });
  if (utc && std::ranges::none_of(title, tables::is_digit)) return "UTC";
  return utc || title.contains(':') ? offset_in(std::string(title)) : std::nullopt;
}

std::optional<double> offset_of_abbreviation(std::string_view text) {
  const std::vector<std::string> words = tables::words_of(text);
  if (words.size() != 1) return {};
  for (const MarketZone& zone : market_zones)
    if (words[0] == zone.winter || words[0] == zone.summer)
      return 3600.0 * (zone.winter_hours + int(words[0] == zone.summer));
  return {};
}

}  // namespace parajoule::hardware

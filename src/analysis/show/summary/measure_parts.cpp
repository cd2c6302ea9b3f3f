#include "analysis/show/summary/measure_parts.h"

#include <algorithm>
#include <span>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/summary/energy_text.h"
#include "metering/meter/source.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

constexpr std::size_t margin = 4;  // of what stands below a device
constexpr std::size_t most_regions = 50;
constexpr std::size_t enough = 72;  // columns of a terminal for all columns of the devices

std::string place_of(const run::Run& run, const run::Node& node, const std::string& device) {
  return run.nodes.size() > 1 ? fmt::format("{} on {}", device, node.machine.host) : device;
}

/// A row of the devices, and what it has beyond idleness, if that was metered.
struct Shown {
  ListedSource listed;
  const energy::SourceAccount* above;
};

/// What stands below a device: why it has no number or is in no total, and what is odd.
std::vector<std::string> below(const Shown& row, const terminal::EnergyUnit& unit) {
  const energy::SourceAccount& source = *row.listed.source;
  const energy::Description& description = source.description;
  std::vector<std::string> lines = {description.covers};
  if (description.label != energy::Label::measured && description.formula)
    lines.push_back(*description.formula);
  if (row.above && row.above->energy)
    lines.push_back(
        fmt::format("above idle {}", unit.text(*row.above->energy, row.above->uncertainty)));
  if (!row.listed.why_not_added.empty()) lines.push_back(row.listed.why_not_added);
  lines.insert(lines.end(), row.listed.remarks.begin(), row.listed.remarks.end());
  return lines;
}

/// Whether it is shown as a whole, with what it has over its parts.
bool stands_apart(const energy::NodeAccount& node, const energy::SourceAccount& source) {
  return std::ranges::any_of(node.wholes, [&](const energy::Whole& whole) {
    return &node.sources[whole.source] == &source;
  });
}

std::string watts(const std::optional<base::Watts>& power) {
  return power ? fmt::format("{:.1f} W", power->value) : "";
}

std::vector<std::string> wide_row(const std::string& place, const energy::SourceAccount& source,
                                  const terminal::EnergyUnit& unit) {
  std::string label(energy::name_of(source.description.label));
  if (!source.energy) return {place, std::move(label), "no number"};
  return {place,
          std::move(label),
          unit.text(*source.energy),
          unit.bare(source.uncertainty.resolution),
          unit.bare(source.uncertainty.bias),
          watts(source.mean_power),
          watts(source.peak_power)};
}

std::vector<std::string> narrow_row(const std::string& place, const energy::SourceAccount& source,
                                    const terminal::EnergyUnit& unit) {
  return {place, std::string(energy::name_of(source.description.label)),
          source.energy ? unit.text(*source.energy, source.uncertainty) : "no number"};
}

void add_below(std::string& text, const Shown& source, const terminal::EnergyUnit& unit,
               const TextOptions& options) {
  const std::size_t width = std::max<std::size_t>(options.columns, margin + 20) - margin;
  for (const std::string& line : below(source, unit))
    for (const std::string& part : terminal::wrapped(terminal::shown(line), width))
      text += terminal::dim(fmt::format("{:{}}{}\n", "", margin, part), options.look);
}

/// A number that somebody gave, what an energy in kWh is multiplied with, and what that is called.
struct Conversion {
  std::string_view what;
  std::string title;
  double factor;
  std::string_view unit;
  run::Job::Factor given;
};

std::vector<Conversion> wanted(const run::Conversions& conversions) {
  const double pue = conversions.pue.value_or(1);
  const std::string with = conversions.pue ? fmt::format(" and PUE {}", *conversions.pue) : "";
  std::vector<Conversion> all;
  if (conversions.pue)
    all.push_back({"energy_with_pue", fmt::format("with PUE {}", *conversions.pue), pue, "kWh",
                   &run::Conversions::pue});
  if (conversions.carbon)
    all.push_back({"carbon", fmt::format("CO2 at {:g} g per kWh{}", *conversions.carbon, with),
                   pue * *conversions.carbon, "g", &run::Conversions::carbon});
  if (conversions.price)
    all.push_back({"cost", fmt::format("cost at {:g} per kWh{}", *conversions.price, with),
                   pue * *conversions.price, "", &run::Conversions::price});
  return all;
}

template <energy::Label label>
void add_converted(const std::optional<energy::Total<label>>& total, const Conversion& conversion,
                   std::vector<Converted>& amounts) {
  if (!total) return;
  amounts.push_back({conversion.what, conversion.unit, label,
                     conversion.factor * base::kilowatt_hours(total->energy()),
                     conversion.factor * base::kilowatt_hours(total->uncertainty().whole())});
}

std::vector<Converted> converted(const energy::Totals& totals, const Conversion& conversion) {
  std::vector<Converted> amounts;
  add_converted(totals.measured, conversion, amounts);
  add_converted(totals.modelled, conversion, amounts);
  return amounts;
}

/// Returns "measured 2.47 ± 0.25 g; modelled 0.6 ± 0.3 g", or "none".
std::string amounts_text(const energy::Totals& totals, const Conversion& conversion) {
  std::vector<std::string> texts;
  for (const Converted& amount : converted(totals, conversion))
    texts.push_back(fmt::format("{} {}{}{}", energy::name_of(amount.label),
                                amount.what == "cost"
                                    ? cost_text(amount.value, amount.half_width)
                                    : terminal::rounded(amount.value, amount.half_width),
                                amount.unit.empty() ? "" : " ", amount.unit));
  return texts.empty() ? "none" : fmt::to_string(fmt::join(texts, "; "));
}

}  // namespace

std::string devices_text(const run::Run& run, const terminal::EnergyUnit& unit,
                         const TextOptions& options) {
  const bool wide = options.columns >= enough;
  std::vector<terminal::Table::Column> columns = {{.heading = "device", .most = wide ? 24U : 16U},
                                                  {.heading = "label"},
                                                  {.heading = "energy", .align = Align::right}};
  if (wide)
    for (const char* heading : {"± repeats", "± bias", "mean", "peak"})
      columns.push_back({.heading = heading, .align = Align::right});
  terminal::Table table(std::move(columns));
  std::vector<Shown> sources;
  for (const run::Node& node : run.nodes)
    for (const ListedSource& listed : listed_sources(node)) {
      const energy::SourceAccount& source = *listed.source;
      const auto i = std::size_t(&source - node.account.sources.data());
      if (stands_apart(node.account, source)) continue;
      const std::string place = place_of(run, node, source.description.device);
      table.add(wide ? wide_row(place, source, unit) : narrow_row(place, source, unit));
      sources.push_back({listed, node.above_idle ? &node.above_idle->sources[i] : nullptr});
    }
  if (sources.empty()) return {};
  std::istringstream rows(table.text(options.look));
  std::string text;
  std::string row;
  for (int heading = 0; heading < 2 && std::getline(rows, row); ++heading) text += row + "\n";
  for (std::size_t i = 0; std::getline(rows, row); ++i) {
    text += row + "\n";
    add_below(text, sources[i], unit, options);
  }
  return text;
}

std::string regions_text(const run::Run& run, const terminal::EnergyUnit& unit,
                         const TextOptions& options) {
  terminal::Table table({{.heading = "region", .most = options.columns >= enough ? 24U : 12U},
                         {.heading = "device", .most = 16},
                         {.heading = "label"},
                         {.heading = "energy", .align = Align::right},
                         {.heading = "time", .align = Align::right},
                         {.heading = "entered", .align = Align::right}});
  const std::size_t most = std::min(run.regions.size(), most_regions);
  for (const run::Region& region : std::span(run.regions).first(most)) {
    const std::string time = terminal::spoken(region.time);
    const std::string entered = std::to_string(region.entered);
    bool first = true;
    for (const run::RegionEnergy& energy : region.energies) {
      if (!energy.counts) continue;
      table.add({first ? region.name : "", energy.device,
                 std::string(energy::name_of(energy.label)),
                 energy.energy ? unit.text(*energy.energy, energy.uncertainty) : "no number",
                 first ? time : "", first ? entered : ""});
      first = false;
    }
    if (first) table.add({region.name, "none", "", "", time, entered});
  }
  if (run.regions.empty()) return "";
  std::string text = table.fitting(options.look, options.columns, 4);
  if (const std::size_t more = run.regions.size() - most)
    text += fmt::format("{} more region{} in the record and in the output of --json\n", more,
                        more == 1 ? " is" : "s are");
  return text;
}

std::vector<std::string> unmetered_parts(const run::Run& run) {
  std::vector<std::string> parts;
  for (const run::Unmetered& part : run.unmetered) parts.push_back(part.name);
  for (const run::Node& node : run.nodes)
    for (const energy::SourceAccount& source : node.account.sources) {
      // Another source of the device may have a number.
      const bool known = std::ranges::any_of(node.account.sources, [&](const auto& other) {
        return other.energy && other.description.device == source.description.device;
      });
      if (energy::energetic(source.description) && !known)
        parts.push_back(place_of(run, node, source.description.device));
    }
  return parts;
}

std::vector<std::string> unmetered_reasons(const run::Run& run) {
  std::vector<std::string> reasons = run.unmeasured;
  for (const run::Unmetered& part : run.unmetered)
    if (!part.has_no_meter) reasons.push_back(part.explanation);
  return reasons;
}

std::vector<Converted> amounts_of(const run::Run& run) {
  std::vector<Converted> all;
  for (const Conversion& conversion : wanted(run.conversions))
    all.append_range(converted(run.whole.totals, conversion));
  return all;
}

std::vector<Converted> amounts_of(const run::Job& job) {
  const energy::Totals totals = job.usage().totals;
  std::vector<Converted> all;
  for (const Conversion& conversion : wanted(job.conversions()))
    for (const energy::Label label : {energy::Label::measured, energy::Label::modelled}) {
      const auto total = run::total_of(totals, label);
      const auto amount = job.amount(conversion.given, label);
      if (!total || !amount) continue;
      const double relative =
          total->energy.value > 0 ? total->uncertainty.whole() / total->energy : 0;
      all.push_back({conversion.what, conversion.unit, label, *amount, *amount * relative});
    }
  return all;
}

std::vector<std::string> converted(const run::Run& run) {
  std::vector<std::string> lines;
  const auto add_lines = [&](const energy::Totals& totals, std::string_view scope) {
    for (const Conversion& conversion : wanted(run.conversions))
      lines.push_back(
          fmt::format("{}{}: {}", conversion.title, scope, amounts_text(totals, conversion)));
  };
  add_lines(run.whole.totals, "");
  // The meters of only some nodes would give a bill that is too low.
  const WholeNodes wholes = whole_nodes_of(run.accounts());
  if (wholes.metered > 0 && wholes.metered == run.nodes.size() && !run.sample)
    add_lines(wholes.totals, ", whole nodes");
  return lines;
}

}  // namespace parajoule::summary

#include "analysis/show/summary/energy_text.h"

#include <algorithm>
#include <sstream>

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;

std::string place_in_total(const run::Node& node, std::size_t place) {
  const energy::SourceAccount& source = node.account.sources[place];
  if (source.counts || !source.energy) return "";
  for (const run::Gpu& gpu : node.gpus)
    if (!gpu.counts() && !gpu.inseparable && std::ranges::count(gpu.sources, place) > 0)
      return gpu.user == run::GpuUser::others ? "not added: other programs used it"
                                              : "not added: it was idle";
  if (energy::is_whole(source.description.device_kind)) return "a separate total";
  if (source.description.device_kind == "sensor")
    return "not added, because another source may include it";
  return source.description.part_of
             ? fmt::format("part of {}, not added again", *source.description.part_of)
             : "not added, because another source includes it";
}

std::vector<std::string> below(const ListedSource& listed) {
  const energy::SourceAccount& source = *listed.source;
  std::vector<std::string> lines = {fmt::format("covers {}", source.description.covers)};
  if (source.description.label != energy::Label::measured && source.description.formula)
    lines.push_back(fmt::format("formula {}", *source.description.formula));
  lines.insert(lines.end(), listed.remarks.begin(), listed.remarks.end());
  return lines;
}

}  // namespace

std::string section(std::string_view title, const std::string& body, terminal::Look look) {
  if (body.empty()) return {};
  constexpr std::size_t columns = 78;
  return fmt::format("\n{}{}", terminal::rule_text(title, columns, look), body);
}

std::string indented(std::string_view text, std::size_t by) {
  std::string result;
  for (const std::string& line : terminal::wrapped(terminal::shown(text), most_columns - by)) {
    if (!result.empty()) result += std::string(by, ' ');
    result += line;
    result += '\n';
  }
  return result;
}

std::string command_text(std::string_view command) {
  constexpr std::size_t most = 400;  // four or five lines
  std::string begin = terminal::cut(command, most);
  if (begin == command) return begin;
  return fmt::format("{} ({} bytes in total; the record has all of it)", begin, command.size());
}

std::string energy_text(base::Joules energy, const energy::Uncertainty& uncertainty) {
  return fmt::format("{} Wh",
                     terminal::rounded(energy.value / 3600, uncertainty.whole().value / 3600));
}

std::vector<ListedSource> listed_sources(const run::Node& node) {
  std::vector<ListedSource> listed;
  const auto merit = [&](const energy::SourceAccount& source) {
    const auto place = std::size_t(&source - node.account.sources.data());
    const bool is_total =
        std::ranges::count(node.account.wholes, place, &energy::Whole::source) > 0;
    return std::pair(source.counts || is_total, source.energy.has_value());
  };
  for (std::size_t place = 0; place < node.account.sources.size(); ++place) {
    const energy::SourceAccount& source = node.account.sources[place];
    if (!energetic(source.description)) continue;
    auto same = std::ranges::find_if(listed, [&](const ListedSource& other) {
      return other.source->description.device == source.description.device &&
             other.source->description.label == source.description.label;
    });
    if (same == listed.end())
      same = listed.insert(same, {&source, place_in_total(node, place), {}});
    if (merit(source) > merit(*same->source))
      *same = {&source, place_in_total(node, place), same->remarks};
    for (const std::string& remark : source.remarks)
      if (std::ranges::count(same->remarks, remark) == 0) same->remarks.push_back(remark);
  }
  return listed;
}

std::string sources_text(const std::vector<run::Node>& nodes, terminal::Look look) {
  terminal::Table table({{}, {}, {.align = Align::right}, {.align = Align::right}, {}});
  std::vector<ListedSource> sources;
  for (std::size_t node = 0; node < nodes.size(); ++node)
    for (const ListedSource& listed : listed_sources(nodes[node])) {
      const energy::SourceAccount& source = *listed.source;
      const std::string place = nodes.size() > 1
                                    ? fmt::format("node {} {}", node, source.description.device)
                                    : source.description.device;
      table.add({place, std::string(energy::name_of(source.description.label)),
                 source.energy ? energy_text(*source.energy, source.uncertainty) : "no number",
                 source.mean_power ? fmt::format("{:.1f} W", source.mean_power->value) : "",
                 listed.why_not_added});
      sources.push_back(listed);
    }
  std::istringstream rows(table.text(look));
  std::string text;
  std::string row;
  for (std::size_t i = 0; std::getline(rows, row); ++i) {
    text += row;
    text += '\n';
    for (const std::string& line : below(sources[i]))
      text += indented(fmt::format("    {}", line), 6);
  }
  return text;
}

std::string cost_text(double amount, double uncertainty) {
  constexpr double smallest_coin = 0.01;
  return amount < smallest_coin ? terminal::money_text(amount)
                                : terminal::rounded(amount, uncertainty);
}

WholeNodes whole_nodes_of(const std::vector<energy::NodeAccount>& nodes) {
  WholeNodes all;
  for (const energy::NodeAccount& node : nodes) {
    const auto whole = std::ranges::find_if(node.sources, [](const energy::SourceAccount& source) {
      const std::string& kind = source.description.device_kind;
      return source.energy && (kind == "node" || kind == "outlet");
    });
    if (whole == node.sources.end()) continue;
    const energy::Description& is = whole->description;
    all.totals.add(is.label, *whole->energy, whole->uncertainty, energy::sensor_type(is));
    ++all.metered;
  }
  return all;
}

std::string wholes_text(const std::vector<energy::NodeAccount>& nodes, terminal::Look look) {
  terminal::Table table({{}, {.align = Align::right}, {.most = 60}});
  std::string remarks;
  for (std::size_t number = 0; number < nodes.size(); ++number) {
    const energy::NodeAccount& node = nodes[number];
    for (const energy::Whole& whole : node.wholes) {
      const energy::SourceAccount& source = node.sources[whole.source];
      const std::string place = nodes.size() > 1
                                    ? fmt::format("node {} {}", number, source.description.device)
                                    : source.description.device;
      table.add({place, energy_text(*source.energy, source.uncertainty),
                 source.description.brief_covers()});
      if (whole.remainder)
        table.add({"  remainder", energy_text(*whole.remainder, whole.uncertainty),
                   "beyond the measured parts"});
      for (const std::string& remark : whole.remarks)
        remarks += indented(fmt::format("{}: {}", place, remark));
    }
  }
  return table.text(look) + remarks;
}

std::string lines_text(const std::vector<std::string>& lines) {
  std::string text;
  for (const std::string& each : lines) text += indented(each);
  return text;
}

std::string study_text(const std::optional<energy::StudyAccount>& study, terminal::Look look) {
  if (!study) return {};
  terminal::Table table({{}, {.align = Align::right}});
  table.add({"run time", terminal::spoken(study->run_time)});
  table.add({"device hours", terminal::rounded(study->device_hours)});
  table.add({"samples per device hour", terminal::rounded(study->samples_per_device_hour)});
  table.add({"passes per device hour", terminal::rounded(study->passes_per_device_hour)});
  const auto add = [&](const std::optional<energy::StudyIntensity>& of, std::string_view label) {
    if (!of) return;
    table.add({fmt::format("kWh {}", label), terminal::rounded(of->kilowatt_hours)});
    table.add({fmt::format("kWh per device hour {}", label),
               terminal::rounded(of->kilowatt_hours_per_device_hour)});
    if (of->watt_hours_per_1000_samples)
      table.add({fmt::format("Wh per 1000 samples {}", label),
                 terminal::rounded(*of->watt_hours_per_1000_samples)});
  };
  add(study->measured, "measured");
  add(study->modelled, "modelled");
  return table.text(look);
}

}  // namespace parajoule::summary

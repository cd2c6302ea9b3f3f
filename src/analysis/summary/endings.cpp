#include "analysis/summary/endings.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/metrics/run_account.h"
#include "analysis/summary/loader_advice.h"
#include "analysis/summary/measure_parts.h"
#include "analysis/summary/quality.h"
#include "analysis/summary/saving_text.h"
#include "analysis/summary/summary.h"
#include "analysis/summary/training.h"
#include "analysis/summary/whole_training.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using terminal::Ending;
using Texts = std::vector<std::string>;

/// "12.3 ± 0.2 J measured" for each label that has a total; with the mean power, given a `time`.
Texts totals_texts(const energy::Totals& totals, const terminal::EnergyUnit& unit,
                   base::Seconds time = {}) {
  Texts texts;
  const auto add = [&]<energy::Label label>(const std::optional<energy::Total<label>>& total) {
    if (!total) return;
    texts.push_back(fmt::format("{} {}{}", unit.text(total->energy(), total->uncertainty()),
                                energy::name_of(label),
                                total->partial().empty() ? "" : " (partial)"));
    if (time > base::Seconds(0))
      texts.back() += fmt::format(", mean {:.1f} W", (total->energy() / time).value);
  };
  add(totals.measured);
  add(totals.modelled);
  add(totals.simulated);
  return texts;
}

std::string totals_line(const energy::Totals& totals, const terminal::EnergyUnit& unit) {
  return fmt::to_string(fmt::join(totals_texts(totals, unit), "; "));
}

void add_energy_rows(Ending& ending, const energy::Totals& totals, const terminal::EnergyUnit& unit,
                     base::Seconds time) {
  Texts texts = totals_texts(totals, unit, time);
  if (texts.empty())
    texts = {"none was measured or modelled"};
  else if (!totals.measured)
    texts.front() += "; no device measured";
  for (std::string& text : texts) ending.answer.push_back({"energy", std::move(text)});
}

void add_saving_rows(Ending& ending, const std::optional<measure::Proof>& proof) {
  for (const NamedLine& line : saving_lines(proof)) ending.answer.push_back({line.name, line.text});
}

/// The meters of whole nodes, which are in no total: the first one of each node, added up.
std::string wholes_line(const std::vector<energy::NodeAccount>& nodes,
                        const terminal::EnergyUnit& unit) {
  energy::Totals totals;
  std::size_t metered = 0;
  for (const energy::NodeAccount& node : nodes) {
    const auto whole = std::ranges::find_if(node.sources, [](const energy::SourceAccount& source) {
      const std::string& kind = source.description.device_kind;
      return source.energy && (kind == "node" || kind == "outlet");
    });
    if (whole == node.sources.end()) continue;
    const energy::Description& is = whole->description;
    totals.add(is.label, *whole->energy, whole->uncertainty, energy::sensor_type(is));
    ++metered;
  }
  if (metered == 0) return {};
  return fmt::format(
      "{}, not added above{}", totals_line(totals, unit),
      metered < nodes.size() ? fmt::format("; {} of {} nodes", metered, nodes.size()) : "");
}

std::string largest_shares(std::vector<store::Share> shares) {
  constexpr std::size_t most = 3;
  constexpr double visible = 0.005;
  std::ranges::stable_sort(shares, std::greater(), &store::Share::fraction);
  Texts texts;
  for (store::Share& share : shares) {
    std::ranges::replace(share.phase, '_', ' ');
    if (texts.size() < most && share.fraction >= visible)
      texts.push_back(fmt::format("{} {:.0f} %", share.phase, 100 * share.fraction));
  }
  return fmt::to_string(fmt::join(texts, ", "));
}

/// Whether a remark only says how a sensor works, which is no reason to doubt its number.
bool only_describes(std::string_view remark) {
  return remark.starts_with("updated every ") || remark.starts_with("averages over ") ||
         (remark.starts_with("energy counter / ") && remark.find(':') == remark.npos);
}

/// The remarks on the sensors, each once, with the devices that have it.
Texts sensor_warnings(const std::vector<energy::NodeAccount>& nodes) {
  std::map<std::string, Texts> devices;  // by remark
  for (const energy::NodeAccount& node : nodes) {
    for (const energy::SourceAccount& source : node.sources)
      for (const std::string& remark : source.remarks)
        if (energy::energetic(source.description) && !only_describes(remark))
          devices[remark].push_back(source.description.device);
    for (const energy::Whole& whole : node.wholes)
      for (const std::string& remark : whole.remarks)
        devices[remark].push_back(node.sources[whole.source].description.device);
  }
  Texts texts;
  for (const auto& [remark, names] : devices)
    texts.push_back(names.size() > 2 ? fmt::format("{} sensors: {}", names.size(), remark)
                                     : fmt::format("{}: {}", fmt::join(names, ", "), remark));
  return texts;
}

/// The names in the notes `unmetered`, shortened so that the usual ones fit one line.
std::string unmetered_line(const Texts& unmetered) {
  constexpr std::pair<std::string_view, std::string_view> shorter[] = {
      {"(if there are any)", "(if any)"}, {"losses of the power supply", "power supply"}};
  Texts names;
  for (const std::string& note : unmetered) names.push_back(note.substr(0, note.find(": ")));
  std::string line = fmt::to_string(fmt::join(names, ", "));
  for (const auto& [words, brief] : shorter)
    if (const std::size_t at = line.find(words); at != line.npos)
      line.replace(at, words.size(), brief);
  return line;
}

/// Adds the warnings of a record: its notes first, each once, then the remarks on its sensors.
void add_warnings(Ending& ending, const std::vector<store::Note>& notes,
                  const std::vector<energy::NodeAccount>& nodes) {
  Texts& warnings = ending.warnings;
  for (const store::Note& note : notes)
    if (note.severity != store::Severity::note && std::ranges::count(warnings, note.text) == 0)
      warnings.push_back(note.text);
  for (std::string& text : sensor_warnings(nodes)) warnings.push_back(std::move(text));
}

void make_room_for_warnings(Ending& ending) {
  constexpr std::size_t most_answers = 9;
  for (; ending.answer.size() > most_answers; ending.answer.pop_back())
    ending.extras.insert(ending.extras.begin(), ending.answer.back());
}

/// The work of a language model is counted in tokens.
double work_done(const metrics::StretchAccount& account) {
  return account.tokens.value_or(double(account.work.samples));
}
std::string_view work_unit(const metrics::StretchAccount& account) {
  return account.tokens ? "tokens" : "samples";
}

std::string work_per_second(const metrics::StretchAccount& account) {
  return terminal::rounded(work_done(account) / account.work.length().count());
}

std::string speed_line(const metrics::RunAccount& account) {
  if (account.whole.work.length() <= base::Seconds(0)) return {};
  std::string line =
      fmt::format("{} {}/s", work_per_second(account.whole), work_unit(account.whole));
  if (account.settled)
    line += fmt::format("; {} after step {}", work_per_second(*account.settled),
                        account.summary.settling_steps);
  return line;
}

std::string bad_samples_line(const metrics::BadSamples& bad) {
  Texts counts;
  for (const auto& [count, what] :
       {std::pair(bad.skipped, "left out"), std::pair(bad.replaced, "replaced"),
        std::pair(bad.mended, "repaired by the decoder")})
    if (count > 0) counts.push_back(fmt::format("{} {}", count, what));
  return counts.empty() ? "" : fmt::format("bad samples: {}", fmt::join(counts, ", "));
}

/// The regions that took longest, each with its energy on all nodes.
void add_region_rows(Ending& ending, const measure::Account& account,
                     const terminal::EnergyUnit& unit) {
  constexpr std::size_t most = 3, name_columns = 20;
  struct Sum {
    base::Seconds time{0};
    energy::Totals totals;
  };
  std::map<std::string, Sum> sums;
  for (const measure::Region& region : account.regions) {
    Sum& sum = sums[region.name];
    sum.time = std::max(sum.time, region.time);
    // As sensors of one type, whose biases add up: that never understates the uncertainty.
    for (const measure::RegionEnergy& part : region.energies)
      if (part.counts && part.energy)
        sum.totals.add(part.label, *part.energy, part.uncertainty, "");
  }
  std::vector<std::pair<std::string, Sum>> longest(sums.begin(), sums.end());
  std::ranges::stable_sort(longest, std::greater(),
                           [](const auto& each) { return each.second.time; });
  longest.resize(std::min(most, longest.size()));
  for (const auto& [name, sum] : longest) {
    const std::string energy = totals_line(sum.totals, unit);
    ending.extras.push_back(
        {"region", fmt::format("{}: {}{}{}", terminal::cut(name, name_columns),
                               terminal::spoken(sum.time), energy.empty() ? "" : ", ", energy)});
  }
  if (sums.size() > most)
    ending.extras.push_back(
        {"region", fmt::format("{} more: see the details", sums.size() - most)});
}

}  // namespace

Ending train_ending(const std::filesystem::path& file) {
  constexpr terminal::EnergyUnit watt_hours{"Wh", 3600};  // as in the progress line
  const store::Reader record(file);
  const metrics::RunAccount account = metrics::account_of(record);
  const store::Stretch& work = account.whole.work;
  const bool done = account.summary.standing == store::Standing::done;
  const std::string quality = quality_line(account.summary.scores);
  Ending ending{.title = "parajoule train",
                .unmetered = unmetered_line(account.unmetered),
                .details = show_command(file, record.run().id, store::records_folder(""))};
  ending.answer = {
      {"result", done && !quality.empty() ? quality : state_text(account)},
      {"time", work.devices == 0 ? terminal::spoken(work.length()) + "; this start took no step"
                                 : fmt::format("{} for {:.0f} {} on {} training rank{}",
                                               terminal::spoken(work.length()),
                                               work_done(account.whole), work_unit(account.whole),
                                               work.devices, work.devices == 1 ? "" : "s")},
      {"speed", speed_line(account)}};
  if (const GpuUse gpus = gpu_use_in(record); !gpus.text.empty())
    ending.answer.push_back({"device", gpus.text});
  add_energy_rows(ending, account.whole.totals, watt_hours, work.length());
  add_saving_rows(ending, measure::proof_in(record.rows<store::Setting>(), account.whole.nodes));
  if (const auto tokens = account.whole.tokens)
    ending.answer.push_back({"per token", energy_per_token(account.whole.totals, *tokens)});
  ending.answer.push_back({"time use", largest_shares(work.shares)});
  ending.answer.push_back({"advice", loader_advice(record, account.summary)});
  ending.extras.push_back({"whole nodes", wholes_line(account.whole.nodes, watt_hours)});
  if (const auto whole = whole_training(record))
    ending.extras.push_back(
        {"all starts",
         fmt::format("{}{}, {}", whole->missing ? "more than " : "",
                     terminal::spoken(whole->wall()), totals_line(whole->totals(), watt_hours))});
  ending.extras.push_back({"forecast", skill_line(account.summary.scores)});
  if (const Texts weights = checkpoint_of(record); !weights.empty()) {
    std::error_code unknown;
    const std::string near = std::filesystem::proximate(weights.front(), unknown);
    ending.extras.push_back(
        {"weights", unknown || near.starts_with("..") ? weights.front() : near, true});
  }
  if (const std::string bad = bad_samples_line(account.bad_samples); !bad.empty())
    ending.warnings.push_back(bad);
  add_warnings(ending, account.notes, account.whole.nodes);
  make_room_for_warnings(ending);
  return ending;
}

Ending measure_ending(const measure::Account& account, const Conversions& conversions,
                      const std::string& details) {
  constexpr std::size_t command_columns = 55;
  const terminal::EnergyUnit unit = unit_of(account);
  Ending ending{.title = "parajoule measure",
                .unmetered = unmetered_line(unmetered_parts(account)),
                .details = details};
  ending.answer = {{"result", fmt::format("{}: {}", status_text(account),
                                          terminal::cut(base::without_controls(account.run.command),
                                                        command_columns))},
                   {"time", times_text(account)}};
  add_energy_rows(ending, account.totals, unit, account.wall);
  add_saving_rows(ending, proof_of(account));
  std::vector<energy::NodeAccount> nodes;
  for (const measure::NodeEnergy& node : account.nodes) nodes.push_back(node.command);
  ending.extras.push_back({"whole nodes", wholes_line(nodes, unit)});
  if (account.above) ending.extras.push_back({"above idle", totals_line(*account.above, unit)});
  for (const std::string& line : converted(account, conversions))
    ending.extras.push_back({"in total", line});
  for (const NamedLine& line : job_lines(account)) ending.extras.push_back({line.name, line.text});
  add_training_rows(ending, account);
  ending.extras.push_back({"hint", saving_hint(account)});
  add_region_rows(ending, account, unit);
  if (int(account.nodes.size()) < account.expected_nodes)
    ending.warnings.push_back(fmt::format("only {} of {} nodes are counted", account.nodes.size(),
                                          account.expected_nodes));
  add_warnings(ending, account.notes, nodes);
  make_room_for_warnings(ending);
  return ending;
}

}  // namespace parajoule::summary

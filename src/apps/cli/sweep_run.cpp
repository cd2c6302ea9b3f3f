#include "apps/cli/sweep_run.h"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/run.h"
#include "apps/cli/sweep_ask.h"
#include "apps/cli/sweep_rest.h"
#include "base/text.h"
#include "metering/store/amend.h"
#include "metering/store/settings.h"
#include "parallel/methods/catalog.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/launch.h"
#include "runs/launch/run_folder.h"
#include "runs/terminal/live.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {
namespace {

constexpr std::string_view origin = "sweep";

void write(const std::filesystem::path& file, const std::map<std::string, std::string>& wanted) {
  store::Amendment amendment;
  const std::vector<store::Setting> stored = run::load_facts(file).settings;
  for (const auto& [key, value] : wanted)
    if (store::find(stored, key) != value)
      amendment.settings.push_back({.key = key, .value = value, .origin = std::string(origin)});
  if (!amendment.settings.empty()) store::amend(file, amendment);
}

}  // namespace

RunOutput::RunOutput(const study::Run& run)
    : file_(run.folder / "output", std::ios::binary | std::ios::app),
      line_(terminal::standard_output()) {}

terminal::Screen RunOutput::screen() {
  return {.write = [this](std::string_view text) { return show(text); },
          .warn =
              [this](std::string_view text) {
                last_warning_ = base::trimmed(text);
                show(text);
              },
          .columns = [] { return std::nullopt; },
          .now = terminal::standard_output().now};
}

bool RunOutput::show(std::string_view text) {
  file_ << text << std::flush;
  line_.show(base::trimmed(text));
  return true;
}

std::size_t parameter_servers_in(const study::Settings& settings) {
  const methods::Entry& method = methods::method(settings.at("method").value);
  std::map<std::string, base::Value> given;
  if (const auto servers = settings.find(fmt::format("{}.servers", method.name));
      servers != settings.end())
    given["servers"] = std::int64_t(std::stoll(servers->second.value));
  return std::size_t(method.traits({method.name, method.options, given}).parameter_servers);
}

std::int64_t ranks_in(const study::Settings& settings) {
  const auto ranks = settings.find("ranks");
  return ranks == settings.end() ? 1 : std::stoll(ranks->second.value);
}

std::int64_t ranks_of(const study::Run& run) { return ranks_in(run.settings); }

bool is_elastic(const study::Run& run) {
  const auto elastic = run.settings.find("elastic");
  return elastic != run.settings.end() && elastic->second.value == "true";
}

std::filesystem::path checkpoints_of(const study::Run& run) { return run.folder / "checkpoints"; }

launch::Command train_command(const study::Study& study, const study::Run& run) {
  launch::Command command{.words = {main_program(), "train"}};
  if (!study.resume) command.words.push_back("--fresh");
  std::vector<study::Assignment> set = run.set;
  set.push_back({"name", run.study});
  set.push_back({"records", run.folder.string()});
  set.push_back({"checkpoints", checkpoints_of(run).string()});
  for (const study::Assignment& said : set) command.words.push_back("--set=" + assignment(said));
  command.words.push_back((run.folder / "experiment.toml").string());
  return command;
}

Ran run_for(const study::Run& run, const launch::Command& command, launch::Signals& signals) {
  RunOutput output(run);
  terminal::Live live(output.screen());
  const base::Seconds begin = output.screen().now();
  const launch::Ended ended = launch::run_ranks(
      command, {.signals = signals, .live = live, .listening = [] { return true; }});
  Ran ran{.status = ended.exit.signal ? int(launch::rank_died) : ended.exit.code,
          .asked = ended.asked,
          .why = output.last_warning(),
          .took = output.screen().now() - begin};
  if (ended.exit.signal && !ended.asked)
    ran.why = fmt::format("{} was killed by signal {}", command.words[1], *ended.exit.signal);
  return ran;
}

void tidy(const study::Study& study, const study::Run& run) {
  std::vector<study::Assignment> without_seed = run.point.set;
  std::erase_if(without_seed, [](const study::Assignment& said) { return said.key == "seed"; });
  std::map<std::string, std::string> names = idle_settings(run);
  names["study"] = run.study;
  names["study.regime"] = fmt::format("{}", fmt::join(run.point.series, "; "));
  names["study.point"] = study::spoken(without_seed);
  names["study.repeat"] = fmt::format("{}", run.repeat);
  write(*run.record, names);
  forget_idle(run);
  if (!study.keep_checkpoints) launch::keep_only_final_weights(checkpoints_of(run));
}

RunCost cost_of(const std::filesystem::path& file) {
  const run::Run run = run::load_run(file);
  RunCost cost{.time = run.wall()};
  const energy::Totals& totals = run.whole.totals;
  if (totals.measured) cost.energy["measured"] = totals.measured->energy();
  if (totals.modelled) cost.energy["modelled"] = totals.modelled->energy();
  if (totals.simulated) cost.energy["simulated"] = totals.simulated->energy();
  return cost;
}

std::string cost_text(const RunCost& cost) {
  std::string text = terminal::spoken(cost.time);
  for (const auto& [label, energy] : cost.energy)
    text += fmt::format(", {} Wh {}", terminal::watt_hours(energy), label);
  return text;
}

std::optional<Left> left(const std::vector<Known>& runs) {
  const auto all_have = [&](const std::string& label) {
    return std::ranges::all_of(
        runs, [&](const Known& run) { return !run.cost || run.cost->energy.contains(label); });
  };
  constexpr std::array labels = {"measured", "modelled", "simulated"};
  const auto best = std::ranges::find_if(labels, all_have);
  const std::string label = best == labels.end() ? "" : *best;
  std::vector<study::Spent> spent;
  for (const Known& run : runs) {
    spent.push_back({.configuration = run.configuration, .beside = run.beside});
    if (!run.cost) continue;
    const auto energy = run.cost->energy.find(label);
    spent.back().cost =
        study::Cost{.time = run.cost->time,
                    .energy = energy == run.cost->energy.end() ? base::Joules{} : energy->second};
  }
  const auto cost = study::remaining(spent);
  if (!cost) return {};
  return Left{.cost = *cost, .label = label};
}

}  // namespace parajoule::cli

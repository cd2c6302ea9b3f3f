#include "analysis/show/report/find_predictions.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "analysis/predict/plan/kept.h"
#include "analysis/predict/plan/pilot.h"
#include "analysis/show/report/run_point.h"
#include "runs/experiment/keys.h"

namespace parajoule::report {
namespace {

// Which training a rehearsal was one of.

using Settings = experiment::Recorded;

/// A step of a training, and the rehearsals of it.
struct Rehearsed {
  std::vector<std::string> rehearsals;  ///< their ids
  RehearsedStep step;
};

struct Rehearsal {
  run::RunFacts facts;
  Settings settings;
};

/// Whether both did the same in a step, as far as their settings say it.
bool same_step(const Settings& rehearsal, const Settings& run) {
  const auto compresses = [](const Settings& settings) {
    return settings.contains("compression") && settings.at("compression") != "none";
  };
  if (compresses(rehearsal) != compresses(run)) return false;
  const auto has_groups = [](const Settings& settings) {
    return settings.contains("group_size") && settings.at("group_size") != "1";
  };
  if (has_groups(rehearsal) != has_groups(run)) return false;
  return std::ranges::none_of(rehearsal, [&](const auto& setting) {
    using experiment::Key;
    const Key* const key = experiment::key_of(setting.first, rehearsal);
    const auto own = run.find(setting.first);
    return key && key->effect == experiment::Effect::simulated &&
           (key->roles & (Key::step | Key::method)) != 0 && own != run.end() &&
           own->second != setting.second;
  });
}

/// Without a file of its own, a simulation has the default of each model option that it lacks.
bool has_model_options(const Rehearsal& simulated, const run::RunFacts& run) {
  const std::string options = run.configuration.model + ".";
  return simulated.facts.simulation->profile ||
         std::ranges::all_of(run.settings, [&](const store::Setting& row) {
           return !row.key.starts_with(options) || row.is_default() ||
                  simulated.settings.contains(row.key);
         });
}

/// A machine's file has its cores, and a record the processors, of which a core may have two.
bool same_machine(const Rehearsal& rehearsal, const run::RunFacts& run) {
  const std::set<int>& cores = rehearsal.facts.node_cpus;
  return rehearsal.facts.simulation->has_cpu_devices && !cores.empty() && !run.node_cpus.empty() &&
         std::ranges::all_of(run.node_cpus, [&](int cpus) {
           return cpus == *cores.begin() || cpus == 2 * *cores.begin();
         });
}

bool same_size(const run::Simulation& simulation, const plan::Pilot& run) {
  const double samples = double(run.nodes) * run.devices * double(run.batch);
  return std::min(simulation.ranks, simulation.ranks_per_node) == run.devices &&
         simulation.ranks == run.nodes * run.devices &&
         std::abs(simulation.prediction.samples_per_step - samples) < 0.5;
}

/// None if no rehearsal was one of this training, or if they differ.
std::optional<Rehearsed> rehearsed(const run::RunFacts& record, const std::vector<Rehearsal>& all) {
  const Settings settings = plan::settings_in(record);
  std::vector<const Rehearsal*> alike;
  for (const Rehearsal& each : all)
    if (same_step(each.settings, settings) && same_machine(each, record) &&
        has_model_options(each, record))
      alike.push_back(&each);
  if (alike.empty()) return {};
  const auto answer = plan::pilot_of(run::load_run(record.file));
  const auto* run = std::get_if<plan::Pilot>(&answer);
  if (!run) return {};
  std::erase_if(alike,
                [&](const Rehearsal* each) { return !same_size(*each->facts.simulation, *run); });
  if (alike.empty()) return {};
  const run::Simulation& first = *alike.front()->facts.simulation;
  const double simulated = first.prediction.step.time.count();
  Rehearsed found{.rehearsals = {},
                  .step = {.run = {record.header.name, record.header.id},
                           .machine = first.machine,
                           .simulated = simulated,
                           .measured = run->step.count(),
                           .difference_percent = 100 * (simulated / run->step.count() - 1)}};
  for (const Rehearsal* each : alike) {
    if (each->facts.simulation->prediction.step.time.count() != simulated) return {};
    found.rehearsals.push_back(each->facts.header.id);
  }
  return found;
}

/// Trainings whose rehearsals agree on the time of a step. A rehearsal is one of a training if it
/// had the same settings of model, method and batches, as many ranks and nodes, no slow devices,
/// and as many cores.
std::vector<Rehearsed> rehearsed(const ReportInput::Records& trainings,
                                 const ReportInput::Records& rehearsals) {
  std::vector<Rehearsal> all;
  for (const auto& path : by_start(rehearsals)) {
    const run::RunFacts facts = run::load_facts(path);
    if (!facts.simulation->has_slow_devices) all.push_back({facts, plan::settings_in(facts)});
  }
  std::vector<Rehearsed> found;
  if (all.empty()) return found;
  for (const auto& path : by_start(trainings))
    if (auto one = rehearsed(run::load_facts(path), all)) found.push_back(std::move(*one));
  return found;
}

// Predictions beside what was measured.

Predicted beside(const plan::Value& predicted, double measured, double unit) {
  return {.value = predicted.value / unit,
          .low = predicted.low / unit,
          .high = predicted.high / unit,
          .measured = measured / unit,
          .difference_percent = error_percent(predicted, measured),
          .held = predicted.covers(measured)};
}

}  // namespace

void find_predictions(ReportInput& input) {
  constexpr double minute = 60, kilowatt_hour = 3.6e6;
  const plan::Validation found = plan::validate(by_start(input.planned));
  for (const plan::Validated& run : found.runs) {
    PlannedRun row{.run = {run.name, run.id},
                   .minutes = beside(run.predicted.seconds, run.time.count(), minute)};
    if (run.energy) row.kwh = beside(run.predicted.joules, run.energy->value, kilowatt_hour);
    input.predictions.runs.push_back(std::move(row));
  }
  input.missing.insert(input.missing.end(), found.left_out.begin(), found.left_out.end());
  for (Rehearsed& each : rehearsed(input.trainings, input.rehearsals)) {
    for (const std::string& id : each.rehearsals)
      forget(record_name(id, input.rehearsals.at(id)), input.left_out);
    input.predictions.steps.push_back(std::move(each.step));
  }
}

}  // namespace parajoule::report

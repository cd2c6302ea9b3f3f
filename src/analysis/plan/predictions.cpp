#include "analysis/plan/predictions.h"

#include <algorithm>

#include <fmt/format.h>

#include "analysis/plan/kept.h"

namespace parajoule::plan {
namespace {

report::Predicted beside(const Value& predicted, double measured, double unit) {
  return {.value = predicted.value / unit,
          .low = predicted.low / unit,
          .high = predicted.high / unit,
          .measured = measured / unit,
          .difference_percent = error_percent(predicted, measured),
          .held = predicted.covers(measured)};
}

/// Takes a run off the list of what could not be used.
void forget(const std::string& id, metrics::ReportInput::Causes& causes) {
  const std::string beginning = fmt::format("run {} ", id);
  for (auto& [cause, runs] : causes)
    if (std::erase_if(runs, [&](const std::string& run) { return run.starts_with(beginning); }) >
            0 &&
        runs.empty()) {
      causes.erase(cause);
      return;
    }
}

}  // namespace

std::vector<std::filesystem::path> by_start(const metrics::ReportInput::Records& records) {
  std::vector<std::filesystem::path> paths;
  for (const auto& [id, path] : records) paths.push_back(path);
  std::ranges::sort(paths, {}, [](const auto& path) { return path.filename(); });
  return paths;
}

void add_predictions(metrics::ReportInput& input) {
  constexpr double minute = 60, kilowatt_hour = 3.6e6;
  const Validation found = validate(by_start(input.planned));
  for (const Validated& run : found.runs) {
    report::PlannedRun row{.run = fmt::format("{} ({})", run.name, run.id),
                           .minutes = beside(run.predicted.seconds, run.time.count(), minute)};
    if (run.energy) row.kwh = beside(run.predicted.joules, run.energy->value, kilowatt_hour);
    input.predictions.runs.push_back(std::move(row));
  }
  input.missing.insert(input.missing.end(), found.left_out.begin(), found.left_out.end());
  for (Rehearsed& each : rehearsed(input.trainings, input.rehearsals)) {
    for (const std::string& id : each.rehearsals) forget(id, input.left_out);
    input.predictions.steps.push_back(std::move(each.step));
  }
}

}  // namespace parajoule::plan

#pragma once

// What a page of results shows beside its runs: what they, or their steps, were predicted to take.

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "analysis/metrics/report_input.h"

namespace parajoule::plan {

/// Looks through the records of `input`, once it has them all. What it cannot use is listed there;
/// a rehearsal that it uses is no longer.
void add_predictions(metrics::ReportInput& input);

/// The oldest first: their names begin with the time.
std::vector<std::filesystem::path> by_start(const metrics::ReportInput::Records& records);

/// A step of a training, and the rehearsals of it.
struct Rehearsed {
  std::vector<std::string> rehearsals;  ///< their ids
  report::RehearsedStep step;
};

/// Trainings whose rehearsals agree on the time of a step. A rehearsal is one of a training if it
/// had the same settings of model, method and batches, as many ranks and nodes, no slow devices,
/// and as many cores.
std::vector<Rehearsed> rehearsed(const metrics::ReportInput::Records& trainings,
                                 const metrics::ReportInput::Records& rehearsals);

}  // namespace parajoule::plan

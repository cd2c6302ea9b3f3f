#pragma once

// What the files of `diagnose` share. Nothing outside this folder includes it.

#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/diagnose.h"

namespace parajoule::run {

/// Returns the remedy in the terms of the run's framework, with `detail` in place of its `{}`.
std::string remedy_for(std::string_view situation, const Run& run,
                       const std::string& detail = {});  // remedies.cpp

/// Returns the finding with this saving, and its share of the loop.
Finding costing(const Training& training, const Cost& cost, Finding finding);  // diagnose.cpp

inline std::string percent_text(double share) { return fmt::format("{:.0f} %", 100 * share); }

/// Adds the findings on a GPU's gaps, and what else a trace shows to the evidence of the others.
void add_trace_findings(const Run& run, double least,
                        std::vector<Finding>& findings);  // diagnose_trace.cpp

// diagnose_program.cpp, diagnose_lines.cpp and diagnose_loader.cpp have the rest. It needs
// `Training::conditions`.

inline const Conditions& conditions_of(const Run& run) { return *run.training->conditions; }

/// Whether the loop is long enough to be judged. A stall tells nothing of the steps.
inline bool has_long_loop(const Training& training) {
  const base::Seconds stalled =
      training.whole[Activity::stall].time / double(training.ranks.size());
  return training.loop() - stalled >= shortest_loop;
}

/// The compiler needs one more for dynamic shapes, and an evaluation needs both again.
inline constexpr int usual_compilations = 4;

/// Closing a gap saves no work, only the idle power. No meter resolves short gaps, so metered
/// devices get their power before the first step.
Cost at_idle_power(const Run& run, Cost cost);

/// Returns the findings that follow from a program's settings and memory.
std::vector<Finding> program_findings(const Run& run);

/// Returns those about single lines, apart from that of `name_costliest_line`.
std::vector<Finding> further_line_findings(const Run& run);

/// These make a finding about a phase more exact.
void explain_data_wait(const Run& run, Finding& finding);
void explain_evaluation(const Run& run, Finding& finding);
void explain_network(const Run& run, Finding& finding);
void name_costliest_line(const Run& run, Finding& finding);
/// Returns false, and leaves the finding as it is, if a DataLoader gives the batches.
bool explain_own_loader(const Run& run, Finding& finding);
/// Returns false, and leaves the finding as it is, unless restarts are most of the evaluations.
bool explain_evaluation_by_restarts(const Run& run, Finding& finding);

}  // namespace parajoule::run

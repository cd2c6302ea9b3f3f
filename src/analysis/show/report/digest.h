#pragma once

// What a report keeps of the analysis of each job. A study may have thousands.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/diagnose.h"
#include "analysis/show/report/terms.h"
#include "analysis/show/summary/measure_parts.h"

namespace parajoule::report {

/// The money and the grams of CO2 for a kWh of a job's devices, with the PUE.
struct Rates {
  std::optional<double> price = {}, carbon = {};
};

struct RunDigest {
  RunName run;
  std::optional<energy::Label> label = {};
  run::Cost total = {};
  double uncertainty = 0;                           ///< relative to the energy
  std::optional<run::Attribution> activities = {};  ///< none without training
  bool has_phases = false, is_pipeline = false;
  double steps = 0, samples = 0;  ///< 0 if unknown
  std::optional<run::Work> work = {};
  run::Scores scores = {};
  run::Cost in_steps = {};                       ///< `Training::step` times `steps`
  std::vector<run::Finding> findings = {};       ///< as in the terminal
  std::vector<run::Finding> candidates = {};     ///< These include the small ones.
  std::vector<summary::Converted> amounts = {};  ///< cost and CO2
  Rates rates = {};                              ///< the latest
  std::string incomplete = {};  ///< such as "interrupted" or "running"; empty for a whole run
  bool was_stopped = false;     ///< An incomplete run was told to end, and has not failed.

  std::string configuration = {};               ///< Its repeats have the same.
  bool first = true;                            ///< of its configuration
  std::shared_ptr<const run::Run> detail = {};  ///< only of the few runs that a page may draw

  /// The energy of a cost under the run's label; 0 without one.
  double joules(const run::Cost& cost) const { return label ? cost.energy(*label).value : 0; }
  double saved_joules(const run::Finding& finding) const {
    return joules(finding.saving.value_or(run::Cost{}));
  }
  /// Adds the findings of an earlier record of the job.
  void add_findings(const RunDigest& earlier);
};

/// The sums are those of `run.job`, and the findings those of its last record.
RunDigest digest_of(const run::Run& run);

/// The uncertainty of a run's measured or modelled total.
energy::Uncertainty uncertainty_of(const run::Run& run, energy::Label label);

}  // namespace parajoule::report

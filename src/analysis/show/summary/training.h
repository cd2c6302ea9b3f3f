#pragma once

// A run's training, GPUs and findings in the terminal, alike for `train` and `measure --torch`.

#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/summary/measure_text.h"

namespace parajoule::summary {

/// A row for each activity; empty without a training.
std::string activities_table(const run::Run& run, terminal::Look look, std::size_t columns);

/// The costliest lines of a program's loop; empty without stack samples.
std::string lines_table(const run::Run& run, terminal::Look look, std::size_t columns);

/// Each text is empty if it is not known.
struct TrainingLines {
  NamedLine work = {"training", ""}, speed = {"speed", ""};
  NamedLine per_work = {"per step", ""};  ///< It is named after the unit of the work.
  NamedLine utilisation = {"utilisation", ""}, slow_rank = {"slow rank", ""};
  NamedLine warm_up = {"warm-up", ""};
};
TrainingLines training_lines(const run::Run& run);

/// The job's GPUs, what slowed them, and the GPUs that do not count.
std::vector<NamedLine> gpu_lines(const run::Run& run);

/// The first finding with its remedy, and the next two.
struct WasteLines {
  NamedLine waste = {"waste", ""}, advice = {"advice", ""}, saving = {"could save", ""},
            others = {"more waste", ""};
  std::vector<NamedLine> others_with_advice = {};  ///< in place of `others`, where there is room
  NamedLine examined = {"examined", ""};           ///< only without findings
  NamedLine unjudged = {"not judged", ""}, modules = {"forward", ""}, start = {"start", ""};
};
WasteLines waste_lines(const run::Run& run);

/// Where the ranks were in the job's last hang; nothing without one.
std::vector<NamedLine> standstill_lines(const run::Run& run);

/// All findings with their evidence.
std::vector<NamedLine> finding_lines(const run::Run& run);

/// What is simulated and what is real; nothing for a real run.
std::vector<NamedLine> basis_lines(const run::Run& run);

}  // namespace parajoule::summary

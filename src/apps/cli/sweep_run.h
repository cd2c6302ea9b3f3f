#pragma once

// One run of a study: its commands, with a `parajoule train` of its own, and its record.

#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "runs/launch/process.h"
#include "runs/launch/signals.h"
#include "runs/study/remaining.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"
#include "runs/terminal/live.h"
#include "runs/terminal/progress.h"

namespace parajoule::cli {

/// `parajoule train` with all that the run is told. The run must have its folder.
launch::Command train_command(const study::Study& study, const study::Run& run);

std::size_t parameter_servers_in(const study::Settings& settings);
std::int64_t ranks_in(const study::Settings& settings);
std::int64_t ranks_of(const study::Run& run);
bool is_elastic(const study::Run& run);

/// What the training says: all of it in the run's file `output`, the last line in a terminal.
class RunOutput {
 public:
  explicit RunOutput(const study::Run& run);
  RunOutput(const RunOutput&) = delete;
  RunOutput& operator=(const RunOutput&) = delete;

  bool show(std::string_view text);
  terminal::Screen screen();
  const std::string& last_warning() const { return last_warning_; }

 private:
  std::ofstream file_;
  terminal::StatusLine line_;
  std::string last_warning_;
};

struct Ran {
  int status = 0;        ///< of exit_status.h
  bool asked = false;    ///< somebody asked for the end
  std::string why = {};  ///< the last words of a command that failed
  base::Seconds took{0};
};

/// Runs one of a run's commands to its end; all it says goes to `output` in the run's folder, and
/// its latest line to a terminal. A request to stop is handed on.
Ran run_for(const study::Run& run, const launch::Command& command, launch::Signals& signals);

/// The checkpoints of a run.
std::filesystem::path checkpoints_of(const study::Run& run);

/// Of a run that is done: writes into its record which study, regime, point and repeat it is of,
/// and what the machine drew before it, unless that stands there; removes what only an unfinished
/// run needs. Repeats are runs that are equal to the seed: what differs is the machine's doing.
void tidy(const study::Study& study, const study::Run& run);

struct RunCost {
  base::Seconds time{0};
  std::map<std::string, base::Joules> energy = {};  ///< by label
};
RunCost cost_of(const std::filesystem::path& record);
/// Its time, and its energy of each label.
std::string cost_text(const RunCost& cost);

/// What all runs that are still to come will take, and the label of its energy: the best one that
/// every run so far has; empty if there is none.
struct Left {
  study::Cost cost;
  std::string label;
};
struct Known {
  std::size_t configuration;
  std::optional<RunCost> cost;
  std::optional<base::Seconds> beside = {};  ///< what its command took longer
};
std::optional<Left> left(const std::vector<Known>& runs);

}  // namespace parajoule::cli

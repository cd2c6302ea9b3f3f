#pragma once

// The commands of one run of a study: a `parajoule train` of its own, and what comes before it.

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include "runs/launch/process.h"
#include "runs/launch/signals.h"
#include "runs/study/runs.h"
#include "runs/study/study.h"
#include "runs/terminal/live.h"

namespace parajoule::cli {

/// `parajoule train` with all that the run is told. The run must have its folder.
launch::Command train_command(const study::Study& study, const study::Run& run);

std::int64_t ranks_of(const study::Run& run);
bool is_elastic(const study::Run& run);

/// What the training says: all of it in the run's file `output`, the last line in a terminal.
class RunOutput {
 public:
  explicit RunOutput(const study::Run& run);
  ~RunOutput();
  RunOutput(const RunOutput&) = delete;
  RunOutput& operator=(const RunOutput&) = delete;

  bool show(std::string_view text);
  terminal::Screen screen();
  const std::string& last_warning() const { return last_warning_; }

 private:
  std::ofstream file_;
  std::optional<std::size_t> columns_;
  std::string last_warning_;
  bool drawn_ = false;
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

}  // namespace parajoule::cli

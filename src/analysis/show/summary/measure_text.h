#pragma once

// All that `parajoule runs show` says about a measured command.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/run/run.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// What the sign ± means, in full sentences: said once in every output.
extern const std::string_view uncertainty_defined;

struct TextOptions {
  std::string show_again;  ///< the command that prints it once more
  terminal::Look look;
  std::size_t columns;  ///< the width of the terminal
};

struct NamedLine {
  std::string name;
  std::string text;
};

/// Sets each text beside its name, in so many `columns`. Lines without a text are left out.
std::string named_lines_text(const std::vector<NamedLine>& lines, std::size_t columns);

std::string status_text(const run::Run& run);  ///< how the command ended
std::string times_text(const run::Run& run);   ///< wall and CPU time
/// The nodes, the power cap and Slurm's energy, as far as the job has them.
std::vector<NamedLine> job_lines(const run::Run& run);

std::string measure_text(const run::Run& run, const TextOptions& options);

}  // namespace parajoule::summary

#pragma once

// A study as a person sees it before it runs.

#include <string>

#include "runs/study/program.h"
#include "runs/study/study.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {

/// A line for each configuration with how many of its runs are done, what cannot be run and why,
/// and which earlier runs are not of the study any more.
std::string study_text(const study::Study& study, const study::Program& program,
                       terminal::Look look);

}  // namespace parajoule::cli

#pragma once

// What only a study's folder can tell: the verdicts of its findings about cases, and its tuning.

#include <filesystem>
#include <vector>

#include "analysis/show/report/page.h"

namespace parajoule::report {

/// The verdicts come first on the page, and in its answer.
void add_verdicts_and_tuning(const std::vector<std::filesystem::path>& study_files, Pages& pages);

}  // namespace parajoule::report

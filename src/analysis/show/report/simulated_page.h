#pragma once

// How a page of simulated runs differs from others. Its sections need not know of it.

#include "analysis/show/report/study_page.h"

namespace parajoule::report {

/// Adds the sections, and labels each of their tables and figures as simulated. Sections that would
/// only fit the simulator's formulas, or list hundreds of rows, are in the files for programs
/// alone.
void fill_simulated_page(const Request& request, Page& page);

}  // namespace parajoule::report

#pragma once

// A page for programs: docs/report.schema.json.

#include <iosfwd>

#include "analysis/report/page.h"

namespace parajoule::report {

void write_json(const Page& page, std::ostream& out);

}  // namespace parajoule::report

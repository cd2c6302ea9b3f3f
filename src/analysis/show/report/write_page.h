#pragma once

// A page into a folder: index.html, summary.md, report.json, tables/ID.csv, figures/ID.svg and
// .png.

#include <filesystem>
#include <string>

#include "analysis/show/report/page.h"

namespace parajoule::report {

/// To be called before the work for a page begins. Throws Error{environment} if none can be written
/// there.
void make_page_folder(const std::filesystem::path& folder);

/// Replaces what a former report left under the same names. Gives a line on what was left out, if
/// anything was. Throws Error{environment} that names the file that cannot be written.
std::string write_page(Pages pages, const std::filesystem::path& folder);

}  // namespace parajoule::report

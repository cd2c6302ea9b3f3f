#pragma once

// A page into a folder: index.html, summary.md, report.json, tables/ID.csv, figures/ID.svg and
// .png.

#include <filesystem>
#include <string>

#include "analysis/show/report/page.h"

namespace parajoule::report {

/// To be called before the work for a page begins. Throws as `check_page_folder`.
void make_page_folder(const std::filesystem::path& folder);

/// Replaces all files of a former page, and no others. Gives a line on what was left out, if
/// anything was. Throws Error{usage} that names a file of the user's which is in the way, and
/// Error{environment} that names a file that cannot be written.
std::string write_page(Pages pages, const std::filesystem::path& folder);

}  // namespace parajoule::report

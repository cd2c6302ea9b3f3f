#pragma once

// The one place that knows the folders of earlier releases' pages. Up to 0.5.0, they had no
// manifest, and kept the tables and figures of all pages before them.

#include <filesystem>

#include "analysis/show/report/page_folder.h"

namespace parajoule::report {

/// The files of the page in a folder without a manifest; none unless it has a report.json of ours.
/// They are those which that file names, and those of `wanted`, which pages before it may have
/// left.
PageFiles files_without_manifest(const std::filesystem::path& folder, const PageFiles& wanted);

}  // namespace parajoule::report

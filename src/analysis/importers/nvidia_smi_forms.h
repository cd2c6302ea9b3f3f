#pragma once

// What nvidia-smi prints without `--format=csv`, or without its header.

#include <optional>
#include <string_view>

#include "analysis/importers/aligned.h"
#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// The tables of `nvidia-smi -l` or the reports of `nvidia-smi -q -l` as with `--query-gpu`. None
/// with fewer than ten: jobs print one at their start and end, which says nothing about the time
/// between them.
std::optional<Separated> from_nvidia_smi_reports(std::string_view text);

/// A log of `--format=csv,noheader`. None unless a column has nvidia-smi's times, and exactly one
/// has changing values in W; those that stay the same are limits.
std::optional<OldFile> read_without_header(const Content& content);

}  // namespace parajoule::importers

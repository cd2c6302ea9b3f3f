#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// MLPerf Training's power log of a node (`:::MLLOG` lines with `power_reading`), and what SPEC's
/// PTDaemon writes for MLPerf Inference (`Time,11-30-2025 10:11:12.500,Watts,...,Mark,...`).
bool is_mlperf(std::string_view head);
OldFile read_mlperf(const Content& content);

}  // namespace parajoule::importers

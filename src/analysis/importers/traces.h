#pragma once

// Traces of PyTorch's profiler as runs (docs/import.md). A file is unpacked (trace_input), parsed
// (trace_events) and reduced (trace_rank). Then the ranks are matched (trace_collectives), and
// become the rows of a record (trace_run).

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/importers/formats.h"

namespace parajoule::importers {

/// Whether the file, packed or not, begins as a trace does. If it is damaged, its name decides.
bool is_trace(const std::filesystem::path& file);

/// Returns the traces in and below a folder. Throws Error{input} if there is none.
std::vector<std::filesystem::path> traces_in(const std::filesystem::path& folder);

/// Returns the logs of other tools in and below a folder.
std::vector<std::filesystem::path> logs_in(const std::filesystem::path& folder);

/// Returns the sum of the files' sizes. Throws Error{input} if they are past a limit.
std::int64_t size_of_traces(std::span<const std::filesystem::path> files);

/// Reads the files on all cores, and returns a run for each set of ranks that were traced together.
/// `progress` is told the bytes of the files that are read, by one thread at a time. `left_out` is
/// told each file that is not used, with the cause. Throws Error{input} if none can be read.
std::vector<Imported> read_traces(std::span<const std::filesystem::path> files,
                                  const std::function<void(std::int64_t)>& progress = {},
                                  const std::function<void(const std::string&)>& left_out = {});

/// Gives the run of a trace the readings that a meter's log has of its time. If the log has no
/// energy for it, changes nothing and returns why.
std::optional<std::string> add_meter_log(const OldRun& log, OldRun& trace);

}  // namespace parajoule::importers

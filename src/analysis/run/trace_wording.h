#pragma once

// The phrases about a trace that the terminal and the page share. Each is empty if it does not
// apply, and needs a run with a `trace` and a `training`.

#include <string>
#include <string_view>
#include <vector>

#include "analysis/run/run.h"

namespace parajoule::run {

/// This is the doubt about a training whose traced ranks share no collective.
inline constexpr std::string_view unrelated_traces =
    "has no collective that matches between its ranks, so their traces may be of different jobs; "
    "import each job by itself";

/// Returns a time of all ranks as its share of the loop.
double share_of_trace(const Run& run, base::Seconds time);
/// Returns the same as a mean for one step of one rank.
base::Seconds per_traced_step(const Run& run, base::Seconds time);

/// Returns "computing 36 %, only communicating 21 %, copying 1 %, idle 42 %".
std::string device_time_text(const Run& run);
/// Returns how much communication there is, and how much of it computing hides.
std::string overlap_text(const Run& run);
/// Returns how the matched collectives divide the waiting.
std::string lateness_text(const Run& run);
/// Returns the first few of `items` with their shares.
std::string trace_items_text(const Run& run, const std::vector<store::TraceItem>& items);

/// Returns what a GPU waits for in a `store::gap_kind`, and any other kind as it is.
std::string_view trace_kind_title(std::string_view kind);
/// Returns a kernel's name without its namespaces and parameters, or what an empty name stands for.
std::string trace_item_title(const store::TraceItem& item);

/// Returns what the trace cannot tell, and what was wrong with its files.
std::vector<std::string> trace_doubts(const Run& run);

}  // namespace parajoule::run

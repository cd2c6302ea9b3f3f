#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// `sacct -P` with JobID, ConsumedEnergyRaw and ElapsedRaw (or ConsumedEnergy and Elapsed), and as
/// many as there are of JobName, Start, AllocNodes, AllocTRES, NodeList, State. A run for each job.
bool is_sacct(std::string_view head);
/// Whether it is what sacct prints without `-P`, which cuts long cells short.
bool is_aligned_sacct(std::string_view head);
OldFile read_sacct(const Content& content);

}  // namespace parajoule::importers

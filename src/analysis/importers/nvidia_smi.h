#pragma once

#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// CSV of `nvidia-smi --query-gpu=timestamp,index,power.draw,... --format=csv -l 1`, with the units
/// in the cells or (`nounits`) in the head alone. Where the clock went back, the stretch is as long
/// as the one before; where it leapt, or nothing was read, there is a gap.
bool is_nvidia_smi(std::string_view head);
OldFile read_nvidia_smi(const Content& content);

/// The same of rows alone, whose columns `head` names.
OldFile read_nvidia_smi_as(const Content& content, std::string_view head);

}  // namespace parajoule::importers

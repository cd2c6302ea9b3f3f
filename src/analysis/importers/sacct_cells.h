#pragma once

// Times and counts as sacct writes them.

#include <optional>
#include <string>
#include <string_view>

#include "base/quantity.h"

namespace parajoule::importers {

/// `[DD-]HH:MM:SS`, `MM:SS.mmm`.
std::optional<base::Seconds> elapsed_in(std::string_view text);

/// The GPUs of `billing=8,gres/gpu=4,gres/gpu:a100=4,node=1`. Where Slurm keeps count of types
/// alone, there is no sum.
std::optional<int> gpus_in(std::string_view tres);

/// The number of nodes in digits, from the first of `AllocNodes` (where `2K` is 2048), `AllocTRES`
/// and `NodeList` that gives it; empty if none does.
std::string nodes_in(std::string_view count, std::string_view tres, std::string_view list);

}  // namespace parajoule::importers

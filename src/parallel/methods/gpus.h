#pragma once

// Which methods run over NCCL, under the rules of comm/gpu/nccl.h.

#include <string>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

/// One line with the reason and an alternative; empty if the method runs on GPUs.
std::string why_not_on_gpus(const Entry& method, const base::Settings& settings);

}  // namespace parajoule::methods

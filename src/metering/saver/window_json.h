#pragma once

// Windows as JSON, which is the same in messages and in records.

#include "base/json.h"
#include "metering/saving/window.h"

namespace parajoule::saving {
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Energy, measured, gpus, modelled)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(WindowPlan, depth, follows_switch, begins_round)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(NodeWindow, node, begin, settled, end, steps, settled_steps,
                                   energy, settled_energy, cut_off, interrupted, waits, limits,
                                   work, settled_work, cycle, burst, data_wait, noise, filled)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Window, lowered, nodes, depth, rests)
}  // namespace parajoule::saving

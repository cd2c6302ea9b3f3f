#pragma once

// The experiment files that earlier releases wrote themselves. Those of users have today's names.

#include <string_view>
#include <vector>

#include "runs/experiment/wishes.h"

namespace parajoule::experiment {

/// Returns the wishes of the file with `text` under today's keys, if `parajoule plan` wrote it.
std::vector<Wish> upgraded_wishes(std::vector<Wish> wishes, std::string_view text);

}  // namespace parajoule::experiment

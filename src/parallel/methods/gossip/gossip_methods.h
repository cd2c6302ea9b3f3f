#pragma once

// The catalog's rows of the methods in which ranks average with only some others.

#include <vector>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

std::vector<Entry> gossip_methods();

}  // namespace parajoule::methods

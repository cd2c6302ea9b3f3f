#pragma once

// The catalog's rows of the methods with a parameter server.

#include <vector>

#include "parallel/methods/catalog.h"

namespace parajoule::methods {

std::vector<Entry> served_methods();

}  // namespace parajoule::methods

#pragma once

#include <vector>

namespace parajoule::comm {

class Communicator;

/// The numbers of all its ranks: what `group` takes for one of the same ranks, whose messages never
/// meet those of this one.
std::vector<int> everyone(const Communicator& group);

}  // namespace parajoule::comm

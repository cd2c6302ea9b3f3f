#pragma once

// The files that a process has open, and leaving them behind.

#include <vector>

namespace parajoule::base {

/// The descriptors of this process, in order.
std::vector<int> open_files();

/// Leaves the terminal, the group of processes and the files of whoever started us, but for `kept`.
/// The caller was forked from a process without threads.
void detach(int kept);

}  // namespace parajoule::base

#pragma once

// How the nodes of a job find each other and go through the same windows. A node whose ranks or
// GPUs change closes its mailboxes, and then all begin again.

#include "metering/saver/node.h"

namespace parajoule::saver {

/// Leads or follows, in one group after the other, until the node throws.
[[noreturn]] void take_part(Node& node);

}  // namespace parajoule::saver

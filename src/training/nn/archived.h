#pragma once

// The values of a net in a checkpoint.

#include "base/archive.h"
#include "parallel/layout/layout.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// Stores weights and running statistics under their names, with their shapes, elements in the
/// order in which the layers see them, whatever the net's memory order.
void save(Net& net, base::Archive& archive);
/// The same without a copy: the entries show the memory to which the net is bound now. On a GPU,
/// reading them waits for it.
base::Archive lend(Net& net);
base::Archive lend_buffers(Net& net);
/// The running statistics and the frozen parameters.
base::Archive lend_untrained(Net& net);

/// Throws Error{input} that names the first difference in name, type or shape; nothing changes
/// then.
void load(Net& net, const base::Archive& archive);
void load_buffers(Net& net, const base::Archive& archive);

/// The stored weights as they lie in a replica's vector. Throws as `load`.
base::Archive::Entry flat_weights(const base::Archive& archive, const layout::Layout& layout,
                                  Order order, base::Element element);

}  // namespace parajoule::nn

#pragma once

// One rank's copy of a model, end to end in flat vectors, with the layers as views into them.

#include <span>
#include <string>

#include "base/vector.h"
#include "parallel/layout/layout.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// P parameters and S running statistics; the memory is the caller's and outlives the binding.
struct Replica {
  base::Vector weights = {};    ///< (P) float32 or float64
  base::Vector gradients = {};  ///< (P) like weights, or empty for a net that is only evaluated
  base::Vector buffers = {};    ///< (S) like weights
};

/// Takes the parameters that the patterns mean out of the net's layout and replicas, and with them
/// the running statistics of layers that no longer train. Throws as `layout::frozen_by`.
void freeze(Net& net, std::span<const std::string> patterns);
/// How those parameters and statistics lie in two vectors of their own. It has no blocks.
layout::Layout frozen_layout_of(Net& net);
/// The net takes the values that these vectors hold.
void bind_frozen(Net& net, base::Vector weights);
void bind_frozen_buffers(Net& net, base::Vector buffers);

/// How the parameters lie in a replica: in the order of the forward pass, so that the backward pass
/// finishes them from the end of the vector to its beginning; and the running statistics. Whole
/// numbers that a model counts with are no part of it.
layout::Layout layout_of(Net& net);

/// Moves the values of the net into `replica` and makes its parameters, their gradients and its
/// running statistics views of that memory. From here on the net computes in the element type of
/// the weights, and on their device, where its inputs must be too. A parameter of four dimensions
/// lies in the net's memory order.
void bind(Net& net, const Replica& replica);

/// The same without moving values: the net takes those that `replica` holds.
void bind_to_values(Net& net, const Replica& replica);
/// The same for the running statistics alone.
void bind_buffers(Net& net, base::Vector buffers);

/// `values` as a tensor of this shape, without a copy; the memory must outlive it. A shape of four
/// dimensions (B, C, H, W) lies as (B, H, W, C) in memory if the order says so.
at::Tensor view(base::Vector values, at::IntArrayRef shape, Order order = Order::contiguous);
/// The elements of a tensor without gaps, as they lie in memory.
base::Vector memory_of(const at::Tensor& dense);

}  // namespace parajoule::nn

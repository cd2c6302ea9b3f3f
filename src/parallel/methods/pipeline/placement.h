#pragma once

// Which blocks a pipeline's stages have, and what each rank then holds.

#include <string_view>
#include <vector>

#include "parallel/methods/split/sharded_blocks.h"

namespace parajoule::methods::pipeline {

/// The work of these blocks for one sample, in operations.
double work_of(const layout::Layout& model, base::Range blocks);

/// The elements that the backward pass of these blocks needs of one sample.
double kept_by(const layout::Layout& model, base::Range blocks);

/// The blocks of stages with these numbers of replicas. Without `cuts`, the stages are balanced.
/// Throws Error{usage} that names `method`.
std::vector<base::Range> cut(std::string_view method, const layout::Layout& model,
                             const std::vector<std::int64_t>& cuts,
                             const std::vector<int>& replicas);

/// The ranks that compute with a block's parameters, in ascending order.
std::vector<int> users_of(std::size_t block, const layout::Layout& model,
                          std::span<const Stage> stages);

/// The users of a block each own a slice of it.
Sharding sharding_of(const layout::Layout& model, std::span<const Stage> stages, int rank);

}  // namespace parajoule::methods::pipeline

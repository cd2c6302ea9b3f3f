#pragma once

// Directed graphs of ranks, for methods that push: each is a column-stochastic matrix P.

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "parallel/layout/topology.h"

namespace parajoule::layout {

/// Of one rank in one step. What it keeps and what it sends add up to 1.
struct Edges {
  double kept = 1;
  std::vector<Mixing::Neighbour> to = {};  ///< with the share that each gets
  std::vector<int> from = {};
};

/// In step k half goes to the rank 2^(k mod L) further on, L = floor(log2(ranks - 1)) + 1 (M.
/// Assran et al., arXiv:1811.10792).
Edges one_peer_exponential(int rank, int ranks, std::int64_t step);

/// None for "exponential", which changes from step to step; else those of the matrix in a file of
/// that path, written as for `read_mixing`: row i, column j is the share that rank j sends to rank
/// i. Throws Error{usage} for another word, and Error{input} unless no share is negative, each
/// column adds up to 1, each rank keeps something, and every rank reaches every other.
std::optional<Edges> fixed_edges(std::string_view topology, int rank, int ranks);

}  // namespace parajoule::layout

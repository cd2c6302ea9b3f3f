#pragma once

// Activations within a model-parallel group. They are a matrix with a row for each sample of the
// group. Outside of linear blocks a rank has the rows of its own samples; a strip takes the whole
// matrix and gives some of the columns.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "parallel/methods/blocks.h"

namespace parajoule::methods::hybrid {

/// `width` is the number of columns of the whole matrix. Results are valid until the next `begin`.
/// An empty argument counts as zeros.
class Activations {
 public:
  /// Activations have the element type and the place of `weights`.
  Activations(comm::Communicator& group, base::Vector weights)
      : group_(group), element_(weights.element()), place_(weights.place()) {}

  /// Collective. Begins a pass, and returns the samples of the whole group.
  Samples begin(Samples own);

  base::Vector own_rows(base::Vector whole, std::size_t width) const;
  base::Vector own_columns(base::Vector whole, std::size_t width);

  // These are collective.
  base::Vector all_gather_rows(base::Vector own, std::size_t width);
  base::Vector all_gather_columns(base::Vector own, std::size_t width);
  base::Vector reduce_scatter_rows(base::Vector whole, std::size_t width);
  base::Vector reduce_scatter_columns(base::Vector whole, std::size_t width);

 private:
  enum class Direction : std::uint8_t { into_strips, into_whole };

  base::Vector next_buffer(std::size_t count, base::Element element);
  /// Whole numbers that the host reads. They are valid until the next call.
  base::Vector next_list(std::size_t count);
  base::Vector next_matrix(std::size_t width);
  std::vector<std::size_t> row_lengths(std::size_t width) const;
  std::vector<std::size_t> strip_lengths(std::size_t width) const;
  base::Range strip_of(int rank, std::size_t width) const;
  /// Collectives cut a vector by rank, so `strips` has each rank's columns as a matrix of its own.
  void rearrange(base::Vector whole, base::Vector strips, Direction direction) const;

  comm::Communicator& group_;
  base::Element element_;
  base::Place place_;
  std::vector<std::int64_t> list_;
  std::vector<std::int64_t> samples_;
  std::vector<std::size_t> counts_;    ///< of each rank's samples
  std::vector<base::Vector> buffers_;  ///< in the order in which every pass needs them
  std::size_t used_ = 0;
};

}  // namespace parajoule::methods::hybrid

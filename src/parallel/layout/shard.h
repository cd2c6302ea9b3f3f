#pragma once

// The part of a model's parameters that one rank owns.

#include <cstddef>
#include <vector>

#include "parallel/layout/layout.h"

namespace parajoule::layout {

/// Part `index` of `count` elements in `parts` parts, longer ones first, as collectives cut them.
base::Range even_part(std::size_t count, int parts, int index);

/// Ranges of the whole model's vector, ascending and not empty. A rank stores them end to end.
struct Shard {
  std::vector<base::Range> ranges = {};

  std::size_t count() const;
  /// Appends a range; one that continues the last is joined with it.
  void add(base::Range range);
  /// The elements that are stored at `stored`.
  Shard operator[](base::Range stored) const;
};

/// A run of one parameter's elements in a shard.
struct Piece {
  std::size_t parameter;  ///< its index in the layout
  base::Range whole;      ///< in the whole model's vector
  base::Range stored;     ///< in the rank's vector
};
std::vector<Piece> pieces_of(const Layout& model, const Shard& shard);

/// The layout for the shard's optimizer: each piece is a flat parameter.
Layout layout_of(const Layout& model, const Shard& shard);

}  // namespace parajoule::layout

#pragma once

// Entries that show the elements of other entries in another order or type. They read only what is
// asked for.

#include <cstddef>
#include <vector>

#include "base/archive.h"

namespace parajoule::base {

/// The elements `range` of `entry`, placed from element `at` on.
struct Excerpt {
  Archive::Entry entry;
  Range range;
  std::size_t at = 0;
};

/// A vector of `count` elements from excerpts that do not overlap. Reading in a gap throws
/// Error{input}.
Archive::Entry assembled(Element element, std::size_t count, std::vector<Excerpt> excerpts);

/// These ranges of the elements, end to end.
Archive::Entry selected(const Archive::Entry& entry, const std::vector<Range>& ranges);

Archive::Entry transposed(const Archive::Entry& matrix);
Archive::Entry converted(const Archive::Entry& entry, Element element);

/// The elements of an entry of shape (N, C, H, W) in the order N, H, W, C, and back. The shape
/// stays, and so do entries with other dimensions.
Archive::Entry to_channels_last(const Archive::Entry& entry);
Archive::Entry from_channels_last(const Archive::Entry& entry);

}  // namespace parajoule::base

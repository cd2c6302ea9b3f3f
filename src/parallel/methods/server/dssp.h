#pragma once

// The controller of dynamic stale synchronous parallel.

#include <cstdint>

namespace parajoule::methods::dssp {

/// When a rank pushed last, and before that.
struct Times {
  double latest = 0, earlier = 0;  ///< seconds
};

/// Algorithm 2 of the paper: how many more steps of `quick` end nearest to a push of `slow`, at
/// most `most`.
std::int64_t extra_steps(const Times& quick, const Times& slow, std::int64_t most);

}  // namespace parajoule::methods::dssp

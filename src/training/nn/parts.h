#pragma once

// Work that is cut into as many parts as there are threads.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>

namespace parajoule::nn {

/// Calls act(0) ... act(parts - 1), each on a thread of its own where the build has OpenMP, whose
/// threads are those of libtorch. Nothing may be thrown out of `act`.
void in_parts(std::size_t parts, const std::function<void(std::size_t)>& act);

/// Cuts [0, count) into at most `threads` ranges that are not empty, and calls act(begin, end).
template <class Act>
void in_ranges(std::int64_t count, int threads, const Act& act) {
  const std::int64_t parts = std::min<std::int64_t>(count, threads);
  if (parts == 0) return;
  // OpenMP would end and start threads if their number changed.
  in_parts(std::size_t(parts == 1 ? 1 : threads), [&](std::size_t part) {
    const auto i = std::int64_t(part);
    if (i < parts) act(count * i / parts, count * (i + 1) / parts);
  });
}

}  // namespace parajoule::nn

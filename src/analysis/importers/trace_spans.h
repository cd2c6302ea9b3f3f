#pragma once

// Sets of moments in a trace.

#include <cstdint>
#include <vector>

#include "base/quantity.h"

namespace parajoule::importers::kineto {

using Time = std::int64_t;  ///< in nanoseconds

inline constexpr Time microsecond = 1000, millisecond = 1000 * microsecond;

inline base::Seconds seconds_of(Time time) { return base::Seconds(double(time) / 1e9); }

struct Span {
  Time begin = 0, end = 0;

  Time length() const { return end - begin; }
  bool contains(Time moment) const { return begin <= moment && moment < end; }
};

/// The spans are sorted, and do not overlap.
using Spans = std::vector<Span>;

/// Adds a span that begins no earlier than the last one.
void extend(Spans& spans, Span span);
Spans union_of(std::vector<Span> spans);
Spans without(const Spans& spans, const Spans& others);
/// Returns the parts of `spans` that lie within `limits`.
Spans within(const Spans& spans, Span limits);
/// Returns their length.
Time time_within(const Spans& spans, Span limits);

}  // namespace parajoule::importers::kineto

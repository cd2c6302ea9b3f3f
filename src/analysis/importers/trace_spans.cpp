#include "analysis/importers/trace_spans.h"

#include <algorithm>

namespace parajoule::importers::kineto {
namespace {

void each_part_within(const Spans& spans, Span limits, const auto& visit) {
  if (limits.length() <= 0) return;
  for (auto span = std::ranges::upper_bound(spans, limits.begin, {}, &Span::end);
       span != spans.end() && span->begin < limits.end; ++span)
    visit(Span{std::max(span->begin, limits.begin), std::min(span->end, limits.end)});
}

}  // namespace

void extend(Spans& spans, Span span) {
  if (span.length() <= 0) return;
  if (!spans.empty() && span.begin <= spans.back().end)
    spans.back().end = std::max(spans.back().end, span.end);
  else
    spans.push_back(span);
}

Spans union_of(std::vector<Span> spans) {
  std::ranges::sort(spans, {}, &Span::begin);
  Spans joined;
  for (const Span span : spans) extend(joined, span);
  return joined;
}

Spans without(const Spans& spans, const Spans& others) {
  Spans left;
  for (Span span : spans) {
    each_part_within(others, span, [&](Span other) {
      extend(left, {span.begin, other.begin});
      span.begin = other.end;
    });
    extend(left, span);
  }
  return left;
}

Spans within(const Spans& spans, Span limits) {
  Spans parts;
  each_part_within(spans, limits, [&](Span part) { parts.push_back(part); });
  return parts;
}

Time time_within(const Spans& spans, Span limits) {
  Time sum = 0;
  each_part_within(spans, limits, [&](Span part) { sum += part.length(); });
  return sum;
}

}  // namespace parajoule::importers::kineto

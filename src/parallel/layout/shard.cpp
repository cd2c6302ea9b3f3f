#include "parallel/layout/shard.h"

#include <algorithm>

namespace parajoule::layout {

base::Range even_part(std::size_t count, int parts, int index) {
  const auto begin = [&](std::size_t part) {
    return part * (count / std::size_t(parts)) + std::min(part, count % std::size_t(parts));
  };
  return {begin(std::size_t(index)), begin(std::size_t(index) + 1)};
}

std::size_t Shard::count() const {
  std::size_t count = 0;
  for (const base::Range range : ranges) count += range.size();
  return count;
}

void Shard::add(base::Range range) {
  if (range.size() == 0) return;
  if (!ranges.empty() && ranges.back().end == range.begin)
    ranges.back().end = range.end;
  else
    ranges.push_back(range);
}

Shard Shard::operator[](base::Range stored) const {
  Shard part;
  std::size_t at = 0;
  for (const base::Range range : ranges) {
    const auto in_model = [&](std::size_t index) {
      return range.begin + std::clamp(index, at, at + range.size()) - at;
    };
    part.add({in_model(stored.begin), in_model(stored.end)});
    at += range.size();
  }
  return part;
}

std::vector<Piece> pieces_of(const Layout& model, const Shard& shard) {
  std::vector<Piece> pieces;
  std::size_t parameter = 0, stored = 0;
  for (base::Range left : shard.ranges)
    while (left.size() > 0) {
      while (model.parameters.at(parameter).range.end <= left.begin) ++parameter;
      const base::Range run{left.begin, std::min(left.end, model.parameters[parameter].range.end)};
      pieces.push_back({parameter, run, {stored, stored + run.size()}});
      stored += run.size();
      left.begin = run.end;
    }
  return pieces;
}

Layout layout_of(const Layout& model, const Shard& shard) {
  Layout own;
  for (const Piece& piece : pieces_of(model, shard)) {
    Parameter& flat = own.parameters.emplace_back(model.parameters[piece.parameter]);
    flat.shape = {std::int64_t(piece.stored.size())};
    flat.range = piece.stored;
  }
  return own;
}

}  // namespace parajoule::layout

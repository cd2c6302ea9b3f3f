#include "base/archive_views.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "base/error.h"

namespace parajoule::base {
namespace {

/// `entry` is a sequence of matrices of this size.
Archive::Entry transposed(const Archive::Entry& entry, std::size_t rows, std::size_t columns) {
  if (rows == 1 || columns == 1) return entry;
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    const std::size_t width = bytes_of(entry.element);
    std::vector<std::byte> matrix(rows * columns * width), turned(matrix.size());
    while (!to.empty()) {
      const std::size_t within = offset % matrix.size();
      entry.read(offset - within, matrix);
      for (std::size_t row = 0; row < rows; ++row)
        for (std::size_t column = 0; column < columns; ++column)
          std::memcpy(&turned[(column * rows + row) * width],
                      &matrix[(row * columns + column) * width], width);
      const std::size_t bytes = std::min(to.size(), matrix.size() - within);
      std::memcpy(to.data(), &turned[within], bytes);
      to = to.subspan(bytes);
      offset += bytes;
    }
  };
  return {entry.element, entry.shape, {}, source};
}

}  // namespace

Archive::Entry assembled(Element element, std::size_t count, std::vector<Excerpt> excerpts) {
  std::ranges::sort(excerpts, {}, &Excerpt::at);
  const auto all = std::make_shared<const std::vector<Excerpt>>(std::move(excerpts));
  const auto source = [all, width = bytes_of(element)](std::size_t offset,
                                                       std::span<std::byte> to) {
    const auto end_of = [&](const Excerpt& one) { return (one.at + one.range.size()) * width; };
    while (!to.empty()) {
      const auto next = std::ranges::upper_bound(*all, offset, {}, end_of);
      if (next == all->end() || next->at * width > offset)
        throw Error(Fault::input, "checkpoint: its shards do not cover the model; it is damaged");
      const std::size_t bytes = std::min(to.size(), end_of(*next) - offset);
      next->entry.read(next->range.begin * width + offset - next->at * width, to.first(bytes));
      to = to.subspan(bytes);
      offset += bytes;
    }
  };
  return {element, {std::int64_t(count)}, {}, source};
}

Archive::Entry selected(const Archive::Entry& entry, const std::vector<Range>& ranges) {
  std::vector<Excerpt> excerpts;
  std::size_t count = 0;
  for (const Range range : ranges) {
    excerpts.push_back({entry, range, count});
    count += range.size();
  }
  return assembled(entry.element, count, std::move(excerpts));
}

Archive::Entry to_channels_last(const Archive::Entry& entry) {
  const auto& shape = entry.shape;
  if (shape.size() != 4) return entry;
  return transposed(entry, std::size_t(shape[1]), std::size_t(shape[2] * shape[3]));
}

Archive::Entry from_channels_last(const Archive::Entry& entry) {
  const auto& shape = entry.shape;
  if (shape.size() != 4) return entry;
  return transposed(entry, std::size_t(shape[2] * shape[3]), std::size_t(shape[1]));
}

}  // namespace parajoule::base

#include "base/archive_views.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "base/error.h"

namespace parajoule::base {
namespace {

/// `entry` is a sequence of matrices of this size. Of a large one, only the columns that are asked
/// for are read, a megabyte at a time.
Archive::Entry transposed(const Archive::Entry& entry, std::size_t rows, std::size_t columns) {
  if (rows == 1 || columns == 1) return entry;
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    const std::size_t width = bytes_of(entry.element), line = rows * width;
    const bool small = columns * line <= Archive::chunk_bytes;
    std::vector<std::byte> strip, turned;
    while (!to.empty()) {
      const std::size_t within = offset % (columns * line), first = small ? 0 : within / line;
      const std::size_t last = (within + std::min(to.size(), 4 * Archive::chunk_bytes) - 1) / line;
      const std::size_t count = small ? columns : std::min(last + 1, columns) - first;
      strip.resize(count * line);
      turned.resize(strip.size());
      if (count == columns) entry.read(offset - within, strip);
      for (std::size_t row = 0; row < rows; ++row) {
        const std::span piece = std::span(strip).subspan(row * count * width, count * width);
        if (count < columns) entry.read(offset - within + (row * columns + first) * width, piece);
        for (std::size_t column = 0; column < count; ++column)
          std::memcpy(&turned[column * line + row * width], &piece[column * width], width);
      }
      const std::size_t bytes = std::min(to.size(), (first + count) * line - within);
      std::memcpy(to.data(), &turned[within - first * line], bytes);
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

Archive::Entry transposed(const Archive::Entry& matrix) {
  Archive::Entry turned =
      transposed(matrix, std::size_t(matrix.shape.at(0)), std::size_t(matrix.shape.at(1)));
  std::ranges::reverse(turned.shape);
  return turned;
}

Archive::Entry converted(const Archive::Entry& entry, Element element) {
  if (entry.element == element) return entry;
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    const std::size_t width = bytes_of(element), stored_width = bytes_of(entry.element);
    std::vector<std::byte> stored;
    for (std::size_t done = 0; done < to.size(); done += Archive::chunk_bytes) {
      const std::size_t count = std::min(to.size() - done, Archive::chunk_bytes) / width;
      stored.resize(count * stored_width);
      entry.read((offset + done) / width * stored_width, stored);
      Vector(&to[done], count, element).cast({stored.data(), count, entry.element});
    }
  };
  return {element, entry.shape, {}, source};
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

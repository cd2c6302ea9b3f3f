#include "parallel/methods/split/activations.h"

#include <algorithm>
#include <numeric>

namespace parajoule::methods::hybrid {

base::Vector Activations::next_buffer(std::size_t count, base::Element element) {
  if (used_ == buffers_.size()) buffers_.push_back(group_.allocate(element, count));
  base::Vector& buffer = buffers_[used_++];
  // A communicator takes no memory back, so a buffer at least doubles.
  if (buffer.count() < count)
    buffer = group_.allocate(element, std::max(count, 2 * buffer.count()));
  return buffer[{0, count}];
}

base::Vector Activations::next_list(std::size_t count) {
  if (place_ != base::Place::device) return next_buffer(count, base::Element::int64);
  list_.resize(count);
  return base::Vector(std::span(list_));
}

base::Vector Activations::next_matrix(std::size_t width) {
  return next_buffer(samples_.size() * width, element_);
}

/// Simulated vectors have no elements; there, all batches have the same size.
Samples Activations::begin(Samples own) {
  used_ = 0;
  counts_.assign(std::size_t(group_.size()), own.size());
  const base::Vector counts = next_list(counts_.size());
  const bool real = counts.place() != base::Place::nowhere;
  counts.fill(double(own.size()));
  group_.all_gather(counts);
  if (real) std::ranges::copy(counts.as<std::int64_t>(), counts_.begin());
  samples_.resize(std::reduce(counts_.begin(), counts_.end()));
  const base::Vector numbers = next_list(samples_.size());
  if (real) std::ranges::copy(own, own_rows(numbers, 1).as<std::int64_t>().begin());
  group_.all_gather(numbers, counts_);
  if (real) std::ranges::copy(numbers.as<std::int64_t>(), samples_.begin());
  return samples_;
}

std::vector<std::size_t> Activations::row_lengths(std::size_t width) const {
  std::vector<std::size_t> lengths = counts_;
  for (std::size_t& length : lengths) length *= width;
  return lengths;
}

base::Range Activations::strip_of(int rank, std::size_t width) const {
  const base::Range columns = layout::even_part(width, group_.size(), rank);
  return {columns.begin * samples_.size(), columns.end * samples_.size()};
}

std::vector<std::size_t> Activations::strip_lengths(std::size_t width) const {
  std::vector<std::size_t> lengths(counts_.size());
  for (int rank = 0; rank < group_.size(); ++rank)
    lengths[std::size_t(rank)] = strip_of(rank, width).size();
  return lengths;
}

void Activations::rearrange(base::Vector whole, base::Vector strips, Direction direction) const {
  if (whole.empty()) return strips.fill(0);
  if (strips.place() == base::Place::nowhere) return strips.cast(whole);
  const std::size_t width = whole.count() / samples_.size();
  base::Range in_strips;
  for (int rank = 0; rank < group_.size(); ++rank) {
    const base::Range columns = layout::even_part(width, group_.size(), rank);
    for (std::size_t row = 0; row < whole.count(); row += width) {
      in_strips = {in_strips.end, in_strips.end + columns.size()};
      const base::Vector of_whole = whole[{row + columns.begin, row + columns.end}];
      if (direction == Direction::into_strips)
        strips[in_strips].cast(of_whole);
      else
        of_whole.copy(strips[in_strips]);
    }
  }
}

base::Vector Activations::own_rows(base::Vector whole, std::size_t width) const {
  const auto own = counts_.begin() + group_.rank();
  const std::size_t first = std::reduce(counts_.begin(), own);
  return whole[{first * width, (first + *own) * width}];
}

base::Vector Activations::own_columns(base::Vector whole, std::size_t width) {
  const base::Vector strips = next_matrix(width);
  rearrange(whole, strips, Direction::into_strips);
  return strips[strip_of(group_.rank(), width)];
}

base::Vector Activations::all_gather_rows(base::Vector own, std::size_t width) {
  const base::Vector whole = next_matrix(width);
  if (!own.empty()) own_rows(whole, width).cast(own);
  group_.all_gather(whole, row_lengths(width));
  return whole;
}

base::Vector Activations::all_gather_columns(base::Vector own, std::size_t width) {
  const base::Vector strips = next_matrix(width), whole = next_matrix(width);
  if (!own.empty()) strips[strip_of(group_.rank(), width)].cast(own);
  group_.all_gather(strips, strip_lengths(width));
  rearrange(whole, strips, Direction::into_whole);
  return whole;
}

base::Vector Activations::reduce_scatter_rows(base::Vector whole, std::size_t width) {
  const base::Vector sum = next_matrix(width);
  whole.empty() ? sum.fill(0) : sum.cast(whole);
  group_.reduce_scatter(sum, row_lengths(width));
  return own_rows(sum, width);
}

base::Vector Activations::reduce_scatter_columns(base::Vector whole, std::size_t width) {
  const base::Vector strips = next_matrix(width);
  rearrange(whole, strips, Direction::into_strips);
  group_.reduce_scatter(strips, strip_lengths(width));
  return strips[strip_of(group_.rank(), width)];
}

}  // namespace parajoule::methods::hybrid

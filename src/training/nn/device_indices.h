#pragma once

// Index tensors, with which one kernel reaches many ranges of a vector.

#include <cstddef>
#include <cstdint>
#include <utility>

#include "parallel/kernels/batched.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn::device_math {

/// The number `of(part)` for each part, on the device of `like`. The host does not wait: libtorch
/// reuses its pinned memory only after the copy.
template <class Of>
at::Tensor for_each_part(kernels::Parts parts, const at::Tensor& like, Of of) {
  const at::Tensor host =
      at::empty({std::ssize(parts)}, at::dtype(at::kLong).pinned_memory(like.is_cuda()));
  auto* next = host.data_ptr<std::int64_t>();
  for (const kernels::Part& part : parts) *next++ = std::int64_t(of(part));
  return host.to(like.device(), at::kLong, /*non_blocking=*/true);
}

/// A numbering of the elements in the range `first` of all parts, or of groups of `size` of them.
class Items {
 public:
  Items(kernels::Parts parts, const at::Tensor& like, std::size_t size = 1)
      : parts_(parts), size_(size) {
    std::size_t count = 0;
    const at::Tensor ends = for_each_part(
        parts, like, [&](const auto& part) { return count += part.first.size() / size; });
    numbers_ = at::arange(std::int64_t(count), ends.options());
    owners_ = at::bucketize(numbers_, ends, /*out_int32=*/true, /*right=*/true);
  }

  /// For item i of each part: the beginning of that part's `range`, plus i × `stride`.
  at::Tensor positions(base::Range kernels::Part::* range, std::size_t stride) const {
    std::size_t count = 0;
    const at::Tensor offsets = for_each_part(parts_, numbers_, [&](const auto& part) {
      return (part.*range).begin - stride * std::exchange(count, count + part.first.size() / size_);
    });
    return offsets.index_select(0, owners_).add_(numbers_, std::int64_t(stride));
  }

 private:
  kernels::Parts parts_;
  std::size_t size_;
  at::Tensor numbers_, owners_;
};

/// Ranges of a vector as the rows of a matrix. No range is empty or longer than `width`.
class PaddedRows {
 public:
  PaddedRows(const at::Tensor& begins, const at::Tensor& ends, std::size_t width)
      : index_(begins.unsqueeze(1) + at::arange(std::int64_t(width), begins.options())),
        padding_(index_ >= ends.unsqueeze(1)) {
    at::where_out(index_, padding_, begins.unsqueeze(1), index_);
  }

  /// (..., N) -> (..., rows, width), padded with zeros.
  at::Tensor read(const at::Tensor& x) const {
    return x.index_select(-1, index_.flatten())
        .unflatten(-1, index_.sizes())
        .masked_fill_(padding_, 0);
  }
  /// The padding repeats a row's first element, so the order of the writes does not matter.
  void write(const at::Tensor& x, const at::Tensor& rows) const {
    x.index_copy_(0, index_.flatten(), at::where(padding_, rows.narrow(1, 0, 1), rows).flatten());
  }
  /// The padding of `rows` becomes zero, so the order of the atomic additions does not matter.
  void add(const at::Tensor& x, const at::Tensor& rows, double factor) const {
    x.index_add_(0, index_.flatten(), rows.masked_fill_(padding_, 0).flatten(), factor);
  }

 private:
  at::Tensor index_, padding_;
};

}  // namespace parajoule::nn::device_math

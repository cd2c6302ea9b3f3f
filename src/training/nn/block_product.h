#pragma once

// Matrix products of blocks within larger arrays.

#include <cstdint>

namespace parajoule::nn {

/// Element (i, j) is data[i * down + j * across]. One of the strides is 1.
template <class T>
struct Strided {
  T* data;
  std::int64_t down, across = 1;

  Strided from(std::int64_t i, std::int64_t j) const {
    return {data + i * down + j * across, down, across};
  }
  Strided transposed() const { return {data, across, down}; }
  Strided<const T> read() const { return {data, down, across}; }
};

/// c (m, n) = a (m, k) b (k, n), where k > 0 and the rows of c are contiguous.
template <class T>
struct BlockProduct {
  std::int64_t m, n, k;
  Strided<const T> a, b;
  Strided<T> c;
  bool adds = false;

  BlockProduct rows(std::int64_t first, std::int64_t count) const {
    return {count, n, k, a.from(first, 0), b, c.from(first, 0), adds};
  }
  BlockProduct columns(std::int64_t first, std::int64_t count) const {
    return {m, count, k, a, b.from(0, first), c.from(0, first), adds};
  }
};

/// Multiplies with the library and the threads of `matrix_product`, beside which it is defined.
template <class T>
void multiply_by_blas(const BlockProduct<T>& product);

/// Multiplies on the calling thread; the rows of b must be contiguous. It is meant for a series of
/// small dense matrices: unlike BLAS it packs nothing, and it prefetches what lies behind a and b.
template <class T>
void multiply_small(const BlockProduct<T>& product);

/// The rows of `to` are contiguous.
template <class T>
void copy_block(Strided<const T> from, Strided<T> to, std::int64_t rows, std::int64_t columns);

}  // namespace parajoule::nn

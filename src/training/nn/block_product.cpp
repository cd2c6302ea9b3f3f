#include "training/nn/block_product.h"

#include <algorithm>

#include "training/nn/simd.h"

namespace parajoule::nn {
namespace {

using std::int64_t;

/// Computes `Vectors` registers in each row of c, `Rows` rows at a time. `Down` is a's stride, or
/// 0.
template <int Lanes, int Vectors, int Rows, int Down, class T>
PARAJOULE_INLINE inline void multiply_rows(const BlockProduct<T> p) {
  using V = simd::Vector<T, Lanes>;
  const int64_t down = Down > 0 ? Down : p.a.down, across = Down == 1 ? p.a.across : 1;
  constexpr bool prefetches = Vectors > 2 && Rows > 2;
  int64_t next_a = p.m * p.k, next_b = p.k * p.b.down;
  const int64_t b_step = p.b.down * Rows / std::max<int64_t>(1, p.m / Rows * Rows) + 1;
  int64_t row = 0;
  for (; row + Rows <= p.m; row += Rows) {
    V sums[Rows][Vectors];
    const T *a = p.a.data + row * down, *b = p.b.data;
    T* c = p.c.data + row * p.c.down;
#pragma GCC unroll 8
    for (int64_t i = 0; i < Rows; ++i)
#pragma GCC unroll 4
      for (int64_t j = 0; j < Vectors; ++j) {
        sums[i][j] = V{};
        if (prefetches) __builtin_prefetch(c + i * p.c.down + j * Lanes);
      }
    for (int64_t k = p.k; k > 0; --k, a += across, b += p.b.down) {
      if (prefetches) {
        simd::prefetch(p.a.data, next_a += Rows);
        simd::prefetch(p.b.data, next_b += b_step);
      }
      V right[Vectors];
#pragma GCC unroll 4
      for (int64_t j = 0; j < Vectors; ++j) simd::load(right[j], b + j * Lanes);
#pragma GCC unroll 8
      for (int64_t i = 0; i < Rows; ++i)
#pragma GCC unroll 4
        for (int64_t j = 0; j < Vectors; ++j) sums[i][j] += a[i * down] * right[j];
    }
#pragma GCC unroll 8
    for (int64_t i = 0; i < Rows; ++i, c += p.c.down)
#pragma GCC unroll 4
      for (int64_t j = 0; j < Vectors; ++j) simd::store(c + j * Lanes, sums[i][j], p.adds);
  }
  if constexpr (Rows > 1)
    if (row < p.m) multiply_rows<Lanes, Vectors, (Rows > 2 ? 2 : 1), Down>(p.rows(row, p.m - row));
}

template <int Lanes, int Vectors, int Rows, class T>
PARAJOULE_INLINE inline void multiply_panel(const BlockProduct<T>& whole, int64_t column) {
  const BlockProduct<T> p = whole.columns(column, Lanes * Vectors);
  // Constant strides shorten the instructions, which limit the narrow panels.
  if (p.a.down == 1) return multiply_rows<Lanes, Vectors, Rows, 1>(p);
  if constexpr (Lanes == 16 && Vectors == 1)
    if (p.a.down == Lanes) return multiply_rows<Lanes, Vectors, Rows, Lanes>(p);
  multiply_rows<Lanes, Vectors, Rows, 0>(p);
}

template <class T>
void transpose_four(Strided<const T> from, Strided<T> to) {
  simd::Vector<T, 4> v[4];
  for (int64_t j = 0; j < 4; ++j) simd::load(v[j], from.from(0, j).data);
  for (int round = 0; round < 2; ++round) {
    const auto a = v[0], b = v[1], c = v[2], d = v[3];
    v[0] = __builtin_shufflevector(a, c, 0, 4, 1, 5);
    v[1] = __builtin_shufflevector(a, c, 2, 6, 3, 7);
    v[2] = __builtin_shufflevector(b, d, 0, 4, 1, 5);
    v[3] = __builtin_shufflevector(b, d, 2, 6, 3, 7);
  }
  for (int64_t i = 0; i < 4; ++i) simd::store(to.from(i, 0).data, v[i]);
}

}  // namespace

template <class T>
void copy_block(Strided<const T> from, Strided<T> to, int64_t rows, int64_t columns) {
  if (from.across == 1) {
    for (int64_t i = 0; i < rows; ++i)
      std::copy_n(from.from(i, 0).data, columns, to.from(i, 0).data);
    return;
  }
  for (int64_t first = 0; first + 4 <= columns; first += 16)
    for (int64_t i = 0; i + 4 <= rows; i += 4)
      for (int64_t j = first; j + 4 <= std::min(first + 16, columns); j += 4)
        transpose_four(from.from(i, j), to.from(i, j));
  for (int64_t i = 0; i < rows; ++i)
    for (int64_t j = i < rows / 4 * 4 ? columns / 4 * 4 : 0; j < columns; ++j)
      *to.from(i, j).data = *from.from(i, j).data;
}

template <class T>
void multiply_small(const BlockProduct<T>& p) {
  simd::with_registers<T>([&]<int Lanes>(simd::Count<Lanes>) PARAJOULE_INLINE {
    int64_t at = 0;
    if constexpr (Lanes == 16) {  // AVX-512 also has twice as many registers
      for (; at + 64 <= p.n; at += 64) multiply_panel<Lanes, 4, 6>(p, at);
      for (; at + 48 <= p.n; at += 48) multiply_panel<Lanes, 3, 8>(p, at);
    }
    for (; at + int64_t{2} * Lanes <= p.n; at += int64_t{2} * Lanes)
      multiply_panel<Lanes, 2, (Lanes == 16 ? 8 : 6)>(p, at);
    simd::for_vectors<Lanes>(at, p.n, [&]<int N>(simd::Count<N>, int64_t column) PARAJOULE_INLINE {
      multiply_panel<N, 1, 8>(p, column);
    });
  });
}

template void multiply_small(const BlockProduct<float>&);
template void multiply_small(const BlockProduct<double>&);
template void copy_block(Strided<const float>, Strided<float>, int64_t, int64_t);
template void copy_block(Strided<const double>, Strided<double>, int64_t, int64_t);

}  // namespace parajoule::nn

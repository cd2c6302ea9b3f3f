#include "training/nn/token_loops.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

#include "training/nn/exponential.h"

namespace parajoule::nn::token_loops {
namespace {

/// A counter-based generator in 32 bits, which vector units multiply: the finaliser of Appleby's
/// MurmurHash3, with half of the key before each of its rounds.
[[gnu::always_inline]] inline std::uint32_t random_bits(std::uint64_t key, std::uint32_t index) {
  std::uint32_t x = index * 0x9e3779b9 + std::uint32_t(key);
  x = (x ^ x >> 16) * 0x85ebca6b + std::uint32_t(key >> 32);
  return (x ^ x >> 13) * 0xc2b2ae35;
}

template <class T>
[[gnu::always_inline]] inline void drop_of(const T* in, std::span<T> out, Mask mask) {
  const auto threshold = std::uint32_t(std::ldexp(mask.probability, 32));
  const T kept = T(1 / (1 - mask.probability));
  std::uint32_t index = 0;
  for (std::size_t i = 0; i < out.size(); ++i)
    out[i] = in[i] * (random_bits(mask.key, index++) < threshold ? 0 : kept);
}

template <class T>
[[gnu::always_inline]] inline void softmax_of(T* scores, Tile tile) {
  constexpr T never = -std::numeric_limits<T>::infinity();
  const std::size_t n = tile.queries;
  T* const end = scores + tile.keys * n;
  for (std::size_t i = 1; i < n; ++i) std::fill_n(end - (n - i) * n, i, never);
  std::array<T, Tile::most_queries> most{}, sum{};
  most.fill(never);
  for (const T* row = scores; row != end; row += n)
    for (std::size_t i = 0; i < n; ++i) most[i] = row[i] > most[i] ? row[i] : most[i];
  for (T* row = scores; row != end; row += n)
    for (std::size_t i = 0; i < n; ++i)
      sum[i] += row[i] = exp_below_zero((row[i] - most[i]) * T(tile.scale));
  for (std::size_t i = 0; i < n; ++i) sum[i] = 1 / sum[i];
  for (T* row = scores; row != end; row += n)
    for (std::size_t i = 0; i < n; ++i) row[i] *= sum[i];
}

template <class T>
[[gnu::always_inline]] inline void backward_of(const T* __restrict p, T* __restrict g, Tile tile) {
  const std::size_t n = tile.queries, end = tile.keys * n;
  std::array<T, Tile::most_queries> mean{};
  for (std::size_t row = 0; row != end; row += n)
    for (std::size_t i = 0; i < n; ++i) mean[i] += p[row + i] * g[row + i];
  for (std::size_t row = 0; row != end; row += n)
    for (std::size_t i = 0; i < n; ++i)
      g[row + i] = T(tile.scale) * p[row + i] * (g[row + i] - mean[i]);
}

}  // namespace

PARAJOULE_VECTORISED void drop(const float* in, std::span<float> out, Mask mask) {
  drop_of(in, out, mask);
}
void drop(const double* in, std::span<double> out, Mask mask) { drop_of(in, out, mask); }

PARAJOULE_VECTORISED void causal_softmax(float* scores, Tile tile) { softmax_of(scores, tile); }
void causal_softmax(double* scores, Tile tile) { softmax_of(scores, tile); }

PARAJOULE_VECTORISED void softmax_backward(const float* probabilities, float* gradient, Tile tile) {
  backward_of(probabilities, gradient, tile);
}
void softmax_backward(const double* probabilities, double* gradient, Tile tile) {
  backward_of(probabilities, gradient, tile);
}

}  // namespace parajoule::nn::token_loops

#pragma once

// The loops of dropout and of attention's softmax.

#include <cstddef>
#include <cstdint>
#include <span>

namespace parajoule::nn::token_loops {

/// Whether an element is dropped depends only on these and on its index.
struct Mask {
  std::uint64_t key;
  double probability;  ///< of being dropped; below 1
};

/// out = 0 where dropped, else in / (1 - probability). `out` may be `in`.
void drop(const float* in, std::span<float> out, Mask mask);
void drop(const double* in, std::span<double> out, Mask mask);

/// A matrix of scores with a row for each key and a column for each query, so that sums over keys
/// vectorise without reordering. The queries are at the positions of the last keys.
struct Tile {
  static constexpr std::size_t most_queries = 64;
  std::size_t keys;
  std::size_t queries;
  double scale;  ///< of the scores
};

/// Turns each column into softmax(scale scores) over the keys up to its query; later keys get 0.
void causal_softmax(float* scores, Tile tile);
void causal_softmax(double* scores, Tile tile);

/// Turns the gradient of the probabilities into that of the scores.
void softmax_backward(const float* probabilities, float* gradient, Tile tile);
void softmax_backward(const double* probabilities, double* gradient, Tile tile);

}  // namespace parajoule::nn::token_loops

#pragma once

// The loop of the activation that perceptrons over tokens have.

#include <cstddef>

namespace parajoule::nn {

/// Numbers that lie row by row.
struct Rows {
  std::size_t count = 0;
  std::size_t columns = 0;
};

/// y = GELU(x + bias), one bias a column, and x becomes the derivative there (Hendrycks and Gimpel
/// 2016, arXiv:1606.08415): with P the normal distribution and p its density
///   GELU(a) = a P(a)    GELU'(a) = P(a) + a p(a)
/// Both need the same exponential, so that a training step computes it once and keeps no more than
/// the derivative. Right to a few roundings of float32.
void gelu(float* x, const float* bias, float* y, Rows rows);

}  // namespace parajoule::nn

#pragma once

// The loop of the activation that perceptrons over tokens have.

#include <cstddef>
#include <cstdint>

namespace parajoule::nn {

enum class Gelu : std::uint8_t { exact, tanh };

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

/// The same with the paper's approximation P(a) = (1 + tanh(sqrt(2 / pi) (a + 0.044715 a^3))) / 2.
void tanh_gelu(float* x, const float* bias, float* y, Rows rows);

}  // namespace parajoule::nn

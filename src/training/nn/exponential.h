#pragma once

// Exponentials that the compiler can vectorise.

#include <bit>
#include <cmath>
#include <cstdint>
#include <numbers>

namespace parajoule::nn {

/// 2^v for v from -126 to 0: the whole part becomes the exponent, the Taylor series has the rest.
[[gnu::always_inline]] inline float power_of_two(float v) {
  constexpr float rounding = 0x1.8p23f;  // numbers of this size have no digits behind the point
  const float shifted = v + rounding;
  const float r = 0.6931471806f * (v - (shifted - rounding));
  const float series =
      1 + r * (1 + r * (1.f / 2 +
                        r * (1.f / 6 + r * (1.f / 24 + r * (1.f / 120 +
                                                            r * (1.f / 720 + r * (1.f / 5040)))))));
  const std::uint32_t exponent = std::bit_cast<std::uint32_t>(shifted) << 23;
  return series * std::bit_cast<float>(exponent + (127u << 23));
}

/// e^x for x <= 0. Results below 2^-64 are 0, so that their products do not become denormal
/// numbers, which are slow.
[[gnu::always_inline]] inline float exp_below_zero(float x) {
  const float v = x * std::numbers::log2e_v<float>, power = power_of_two(v < -65 ? -65 : v);
  return v < -64 ? 0 : power;
}
inline double exp_below_zero(double x) { return std::exp(x); }

}  // namespace parajoule::nn

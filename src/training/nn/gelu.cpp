#include "training/nn/gelu.h"

#include <bit>
#include <cmath>
#include <cstdint>

namespace parajoule::nn {
namespace {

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

/// P(-z) / exp(-z^2 / 2) for z >= 0: a polynomial in 1 / (1 + 0.38 z), fitted so that the largest
/// error of GELU and its derivative is 2e-8.
[[gnu::always_inline]] inline float tail(float z) {
  const float t = 1 / (1 + 0.38f * z);
  return 0.00088005049f +
         t * (0.13887960f +
              t * (0.22442625f + t * (-0.087877540f +
                                      t * (0.44730602f + t * (-0.27821008f + t * 0.054595682f)))));
}

}  // namespace

PARAJOULE_VECTORISED void gelu(float* x, const float* bias, float* y, Rows rows) {
  constexpr float half_log2_e = 0.7213475204f, density_at_0 = 0.3989422804f;
  for (std::size_t row = 0; row < rows.count; ++row) {
    float* const __restrict in = x + row * rows.columns;
    float* const __restrict out = y + row * rows.columns;
    for (std::size_t i = 0; i < rows.columns; ++i) {
      const float a = in[i] + bias[i];
      const float v = -half_log2_e * a * a;
      const float bell = power_of_two(v < -126 ? -126 : v);
      const float beyond = bell * tail(std::abs(a));
      const float p = a < 0 ? beyond : 1 - beyond;
      out[i] = a * p;
      in[i] = p + a * (density_at_0 * bell);
    }
  }
}

}  // namespace parajoule::nn

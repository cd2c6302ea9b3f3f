#include "training/nn/gelu.h"

#include <cmath>

#include "training/nn/exponential.h"

namespace parajoule::nn {
namespace {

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

// The logistic function s(2u) equals (1 + tanh u) / 2, and its derivative is s (1 - s).
PARAJOULE_VECTORISED void tanh_gelu(float* x, const float* bias, float* y, Rows rows) {
  constexpr float linear = 1.5957691216f, cubic = linear * 0.044715f;
  for (std::size_t row = 0; row < rows.count; ++row) {
    float* const __restrict in = x + row * rows.columns;
    float* const __restrict out = y + row * rows.columns;
    for (std::size_t i = 0; i < rows.columns; ++i) {
      const float a = in[i] + bias[i], square = a * a;
      const float e = exp_below_zero(-std::abs(a) * (linear + cubic * square));
      const float larger = 1 / (1 + e), smaller = e * larger;
      const float p = a < 0 ? smaller : larger;
      out[i] = a * p;
      in[i] = p + a * larger * smaller * (linear + 3 * cubic * square);
    }
  }
}

}  // namespace parajoule::nn

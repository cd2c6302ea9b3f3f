#include "training/nn/gelu.h"

#include <cmath>
#include <limits>
#include <numbers>
#include <vector>

#include <gtest/gtest.h>

namespace parajoule::nn {
namespace gelu_test {

TEST(Gelu, IsThatOfTheErrorFunctionToAFewRoundings) {
  const std::vector<float> bias = {0, 0.25f, -3};
  std::vector<float> x;
  for (int i = -60000; i < 60000; ++i) x.push_back(float(i) / 3000);
  const std::vector<float> before = x;
  std::vector<float> y(x.size());
  gelu(x.data(), bias.data(), y.data(), {.count = x.size() / 3, .columns = 3});
  for (std::size_t i = 0; i < x.size(); ++i) {
    const double a = before[i] + bias[i % 3];
    const double p = std::erfc(-a / std::numbers::sqrt2) / 2;
    const double density = std::exp(-a * a / 2) / std::sqrt(2 * std::numbers::pi);
    const double tolerance = 2.5e-7 * std::max(1.0, std::abs(a));
    ASSERT_NEAR(y[i], a * p, tolerance) << a;
    ASSERT_NEAR(x[i], p + a * density, tolerance) << a;
  }
}

TEST(Gelu, WhatIsNotANumberStaysNone) {
  const float bias = 0;
  float x = std::numeric_limits<float>::quiet_NaN(), y = 0;
  gelu(&x, &bias, &y, {1, 1});
  EXPECT_TRUE(std::isnan(x));
  EXPECT_TRUE(std::isnan(y));
}

}  // namespace gelu_test
}  // namespace parajoule::nn

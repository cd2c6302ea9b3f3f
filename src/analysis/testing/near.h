#pragma once

// For tests: a prediction against a line of numbers with six digits after the point.

#include <gtest/gtest.h>

#include "analysis/predict/plan/value.h"

namespace parajoule::plan {

inline void expect_near(const Value& value, const Value& expected) {
  const auto check = [](double number, double wanted) {
    EXPECT_NEAR(number, wanted, 5.1e-7 + 1e-10 * wanted);
  };
  check(value.value, expected.value);
  check(value.low, expected.low);
  check(value.high, expected.high);
}

}  // namespace parajoule::plan

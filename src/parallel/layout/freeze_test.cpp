#include "parallel/layout/freeze.h"

#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::layout {
namespace freeze_test {

/// A digit for each parameter, or the error.
std::string frozen(const std::vector<std::string>& patterns) try {
  const std::vector<std::string> names{"h.1.weight", "h.1.bias", "h.10.weight", "fc.weight",
                                       "fc.bias"};
  std::string digits;
  for (const bool one : frozen_by(patterns, names)) digits += one ? '1' : '0';
  return digits;
} catch (const base::Error& error) {
  EXPECT_EQ(error.fault, base::Fault::usage);
  return error.what();
}

TEST(Freeze, PatternsMeanParametersAndModules) {
  EXPECT_EQ(frozen({}), "00000");
  EXPECT_EQ(frozen({"h.1"}), "11000");
  EXPECT_EQ(frozen({"h.[0-9]?"}), "00100");
  EXPECT_EQ(frozen({"h.[0-10]"}), "11100");
  EXPECT_EQ(frozen({"[gh].[2-11].w*"}), "00100");
  EXPECT_EQ(frozen({"*", "!fc"}), "11100");
  EXPECT_EQ(frozen({"*", "!*.bias", "fc"}), "10111");
}

TEST(Freeze, EveryRangeMeansNumbers) {
  const std::vector<std::string> patterns{"layer[2-10].[0-12]"},
      names{"layer1.0.bias", "layer3.0.bias", "layer3.5.bias", "layer10.12.bias", "layer3.13.bias"};
  EXPECT_EQ(frozen_by(patterns, names), (std::vector{false, true, true, true, false}));
}

TEST(Freeze, MistakesAreNamed) {
  EXPECT_EQ(frozen({"*", "!fc.bais"}),
            "freeze: 'fc.bais' matches no parameter or module; did you mean 'fc.bias'?");
  EXPECT_EQ(frozen({"backbone"}),
            "freeze: 'backbone' matches no parameter or module; known: h, fc");
  const std::string rest = R"( parameter is frozen; ["*", "!fc"] trains only the last layer)";
  EXPECT_EQ(frozen({"!fc", "*"}), "freeze: every" + rest);
  EXPECT_EQ(frozen({"!fc"}), "freeze: no" + rest);
}

}  // namespace freeze_test
}  // namespace parajoule::layout

#include "base/nearest.h"

#include <array>

#include <gtest/gtest.h>

namespace parajoule::base {
namespace nearest_test {

constexpr std::array<std::string_view, 4> names{"period", "momentum", "topology", "ring"};

TEST(Nearest, FindsWhatWasMeant) {
  EXPECT_EQ(nearest("peroid", names), "period");
  EXPECT_EQ(nearest("momentun", names), "momentum");
  EXPECT_EQ(nearest("rong", names), "ring");
  EXPECT_EQ(nearest("ring", names), "ring");
  EXPECT_EQ(nearest("rnig", names), "ring");
}

TEST(Nearest, OverlooksCapitalsHyphensAndUnderscores) {
  constexpr std::array<std::string_view, 6> all{"resnet20", "resnet50",      "local_sgd",
                                                "pipe_sgd", "fashion_mnist", "post_local_sgd"};
  EXPECT_EQ(nearest("ResNet50", all), "resnet50");
  EXPECT_EQ(nearest("LocalSGD", all), "local_sgd");
  EXPECT_EQ(nearest("fashion-mnist", all), "fashion_mnist");
  EXPECT_EQ(nearest("POST-LOCAL-SGD", all), "post_local_sgd");
}

TEST(Nearest, PrefersASynonymThatIsAmongTheNames) {
  constexpr std::array<std::string_view, 4> all{"cpu", "cuda", "float16", "bfloat16"};
  EXPECT_EQ(nearest("gpu", all), "cuda");
  EXPECT_EQ(nearest("BF16", all), "bfloat16");
  EXPECT_EQ(nearest("fp16", all), "float16");
  EXPECT_EQ(nearest("fp32", all), std::nullopt);
}

TEST(Nearest, IsSilentWhenNothingIsNear) {
  EXPECT_EQ(nearest("elephant", names), std::nullopt);
  EXPECT_EQ(nearest("", {}), std::nullopt);
}

TEST(Nearest, TakesTheFirstOfEqualOnes) {
  constexpr std::array<std::string_view, 2> twins{"cat", "car"};
  EXPECT_EQ(nearest("caz", twins), "cat");
}

TEST(Hint, AsksOrLists) {
  EXPECT_EQ(hint("peroid", names), "; did you mean 'period'?");
  EXPECT_EQ(hint("elephant", names), "; known: period, momentum, topology, ring");
  EXPECT_EQ(hint("x", {}), "; there are none");
}

}  // namespace nearest_test
}  // namespace parajoule::base

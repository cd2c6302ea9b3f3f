#include "training/data/following.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "training/data/fingerprint.h"
#include "training/data/loader.h"

namespace parajoule::data {
namespace following_test {

using testing::ElementsAre;

/// One variable in two cells; state i holds its step and -step. Step 3 is missing.
std::unique_ptr<weather::Series> made_up(float factor = 1) {
  weather::Times times{
      .interval = {.span = std::chrono::hours(6)}, .steps = {0, 1, 2, 4, 5, 6, 7}, .times = {}};
  std::vector<float> states;
  for (const std::int64_t step : times.steps) {
    times.times.emplace_back(std::chrono::hours(6 * step));
    states.insert(states.end(), {factor * float(step), float(-step)});
  }
  weather::Grid grid{.variables = {{.name = "t", .unit = "K"}},
                     .latitudes = {0},
                     .longitudes = {0, 180},
                     .mask = {1, 1},
                     .climatology = {0, 0}};
  return weather::series_of(std::move(grid), std::move(times), std::move(states));
}

TEST(Following, OtherStatesHaveAnotherFingerprint) {
  const auto print = [](float factor) { return fingerprint_of(Following(made_up(factor), 1)); };
  EXPECT_EQ(change_between(print(1), print(1)), Change::none);
  EXPECT_EQ(change_between(print(1), print(2)), Change::replaced);
}

TEST(Following, ASampleIsAStateAndThoseAfterIt) {
  const Following set(made_up(), 2);
  ASSERT_EQ(set.size(), 3);  // from the steps 0, 4 and 5
  EXPECT_EQ(set.outputs(), 1);
  EXPECT_EQ(set.target().shape, (Shape{2, 1, 2}));
  std::vector<float> now(2), next(4);
  set.fill(1, View::evaluation(), {.input = now, .target = base::Vector(std::span(next))});
  EXPECT_THAT(now, ElementsAre(4, -4));
  EXPECT_THAT(next, ElementsAre(5, -5, 6, -6));
}

TEST(Following, IsLoadedInBatchesOfFields) {
  const Following set(made_up(), 1);
  ASSERT_EQ(set.size(), 5);
  Loader loader(set, evaluation_pass(5, 3, 0, 1), {.threads = 2});
  const auto first = loader.take();
  EXPECT_EQ(first.target.element, base::Element::float32);
  EXPECT_THAT(first.inputs, ElementsAre(0, 0, 1, -1, 4, -4));
  EXPECT_THAT(first.targets.as<float>(), ElementsAre(1, -1, 2, -2, 5, -5));
  EXPECT_THAT(loader.take().targets.as<float>(), ElementsAre(6, -6, 7, -7));
}

}  // namespace following_test
}  // namespace parajoule::data

#include "runs/study/questions.h"

#include <gtest/gtest.h>

namespace parajoule::study {
namespace questions_test {

// An axis `seed` has seeds like the key `seeds`; a seed that is none has to be refused.
TEST(Questions, AreOneForPointsThatDifferByTheirSeed) {
  const std::vector<Point> points = {
      {.set = {{"ranks", "1"}, {"seed", "0"}}, .series = {}},
      {.set = {{"ranks", "1"}, {"seed", "17"}}, .series = {}},
      {.set = {{"ranks", "0"}, {"seed", "0"}}, .series = {}, .refused = "no ranks"},
      {.set = {{"ranks", "2"}, {"seed", "17"}}, .series = {}},
      {.set = {{"ranks", "1"}, {"seed", "-1"}}, .series = {}}};
  const Questions questions(points);
  ASSERT_EQ(questions.open(), (std::vector{&points[0], &points[3], &points[4]}));
  const Settings one = {{"ranks", {"1"}}, {"seed", {"0"}}}, two = {{"ranks", {"2"}}};
  const auto all = questions.all({{.settings = one}, {.settings = two}, {.refused = "negative"}});
  ASSERT_EQ(all.size(), points.size());
  EXPECT_EQ(all[0].settings.at("seed").value, "0");
  EXPECT_EQ(all[1].settings.at("seed").value, "17");
  EXPECT_EQ(all[1].settings.at("ranks").value, "1");
  EXPECT_EQ(all[2], Examined{});
  EXPECT_EQ(all[3].settings.at("ranks").value, "2");
  EXPECT_EQ(all[4].refused, "negative");
}

}  // namespace questions_test
}  // namespace parajoule::study

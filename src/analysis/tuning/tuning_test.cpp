#include "analysis/tuning/tuning.h"

#include <cmath>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::tuning::tuning_test {

study::Study study_with(const std::string& more) {
  return study::study_in(
      "experiment = 'x.toml'\nseeds = [0, 1000]\nset.slow.factor = 4\n"
      "cases = {a = {}, b = {learning_rate = 3}, c = {train = false}}\n" +
          more,
      "s.toml");
}

TEST(Tuning, ChoosesByTheTargetAndThenByTheScore) {
  EXPECT_EQ(best_value({{"a", HUGE_VAL}, {"b", 12}, {"c", 13}}), "b");
  EXPECT_EQ(best_value({{"a", 11, 9}, {"b", 12, 8}, {"c", 13}}), "b");
  EXPECT_EQ(best_value({{"a", 11}, {"b"}}), std::nullopt);
}

TEST(Tuning, TrialsAndVariationsBelongToNoSeries) {
  std::vector<std::string> seen;
  for (const study::Point& point : study::points_of(study_with(
           "tuning.learning_rate = [1, 2]\n"
           "findings = [{case = 'c', equal = 'time', value = 1, assumed = ['slow.factor']}]")))
    if (point.series.empty()) seen.push_back(point.roles.at(0) + ": " + study::spoken(point.set));
  EXPECT_THAT(seen, testing::ElementsAre("tuning; a: learning_rate 1, seed 1001",
                                         "tuning; a: learning_rate 2, seed 1001",
                                         "case c; slow.factor halved: slow.factor 2",
                                         "case c; slow.factor doubled: slow.factor 8"));
}

TEST(Tuning, WrongTablesAndFindingsAreRefused) {
  const std::map<std::string, std::string> refusals = {
      {"tuning = {x = [1], y = [1]}", "exactly one key"},
      {"tuning.slow.factor = [1]", "already in [set]"},
      {"tuning.seed = [1]", "already set by seeds"},
      {"findings = [{case = 'a', less = 'time', than = 'd'}]", "'d' is not in [cases]"},
      {"findings = [{case = 'a', less = 'time', than = 'a'}]", "with itself"},
      {"findings = [{case = 'a', less = 'time', to = 'b'}]", "needs `less` with `than`"},
      {"findings = [{case = 'a', equal = 'error', to = 'c'}]", "needs cases that train"},
      {"findings = [{case = 'a', less = 'time', than = 'b', ratio = [3, 2]}]", "or a range"},
      {"findings = [{case = 'a', equal = 'time', to = 'b', assumed = ['x']}]", "needs a number"},
      {"findings = [{case = 'a', equal = 'time', to = 'b'}]\naxes.ranks = [1]", "no axes"}};
  for (const auto& refusal : refusals)
    EXPECT_THAT([&] { study_with(refusal.first); },
                testing::ThrowsMessage<base::Error>(testing::HasSubstr(refusal.second)));
}

}  // namespace parajoule::tuning::tuning_test

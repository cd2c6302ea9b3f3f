#include "metering/measure/sharing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::measure::sharing_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// Ranks with one step of 4 samples and 40 tokens each, after `count_once`.
struct Counted {
  explicit Counted(const std::vector<lines::Facts>& facts, const PerStep& given = {}) {
    std::vector<store::Step> steps(facts.size());
    for (const lines::Facts& own : facts) {
      const int rank = steps[ranks.size()].rank = int(ranks.size());
      steps[ranks.size()].samples = 4;
      ranks.push_back({.process = rank, .rank = rank, .node = 0, .tokens = 40, .facts = own});
    }
    const measure::Counted counted = count_once(ranks, given);
    warnings = counted.warnings;
    for (store::Step& step : steps)
      if (counted.without_samples.contains(step.rank)) step.samples = 0;
    for (const store::Step& step : steps) samples.push_back(step.samples);
    for (const TrainingRank& rank : ranks) tokens.push_back(rank.tokens);
  }

  std::vector<TrainingRank> ranks;
  std::vector<std::int64_t> samples, tokens;
  std::vector<std::string> warnings;
};

TEST(Sharing, DependsOnWhatTravelsAndOnTheInputs) {
  struct Case {
    const char *kind, *inputs;
    int samples, tokens;  // 0: unknown
  };
  for (const auto& [kind, inputs, samples, tokens] : {Case{"sums", "a b c", 4, 40},
                                                      {"sums", "x b", 4, 40},
                                                      {"sums", "a b x", 0, 0},
                                                      {"sums", "", 0, 0},
                                                      {"sequence", "a x y", 4, 80},
                                                      {"sequence", "a b c", 4, 0},
                                                      {"features", "x", 8, 80},
                                                      {"loaded", "x", 0, 80},
                                                      {"features", "a", 4, 40},
                                                      {"activations", "x y z", 0, 80}}) {
    SCOPED_TRACE(std::string(kind) + " of " + inputs);
    const Counted found({{{"inputs", "a b c"}, {kind, "g"}}, {{"inputs", inputs}, {kind, "g"}}});
    EXPECT_EQ(found.samples[0] + found.samples[1], samples);
    EXPECT_EQ(found.tokens[0] + found.tokens[1], tokens);
    EXPECT_EQ(int(found.warnings.size()), (samples == 0) + (tokens == 0));
  }
}

TEST(Sharing, JoinsARingThroughItsNeighbours) {
  const Counted found({{{"inputs", "a"}, {"sequence", "03 01"}},
                       {{"inputs", "b"}, {"sequence", "01 12"}},
                       {{"inputs", "c"}, {"sequence", "12 23"}},
                       {{"inputs", "d"}, {"sequence", "23 03"}}});
  EXPECT_THAT(found.samples, ElementsAre(4, 0, 0, 0));
  EXPECT_THAT(found.tokens, testing::Each(40));
}

TEST(Sharing, NumbersTheStagesOfAPipeline) {
  const Counted found({{{"follows", "1"}}, {{"follows", "2"}}, {}});
  EXPECT_THAT(found.tokens, ElementsAre(0, 0, 40));
  for (const TrainingRank& rank : found.ranks) EXPECT_EQ(rank.stage, 2 - rank.rank);
  const Counted circle({{{"follows", "1"}}, {{"follows", "0"}}, {{"follows", "2"}}});
  EXPECT_THAT(circle.samples, testing::Each(0));
}

TEST(Sharing, LeavesWhatTheUserHasGiven) {
  const std::vector<lines::Facts> open(2, lines::Facts{{"sums", "g"}});
  const Counted found(open, {.samples = 8});
  EXPECT_THAT(found.samples, ElementsAre(4, 4));
  EXPECT_THAT(found.warnings, ElementsAre(HasSubstr("--tokens-per-step")));
  EXPECT_THAT(Counted(open, {.samples = 8, .tokens = 80}).warnings, IsEmpty());
}

}  // namespace parajoule::measure::sharing_test

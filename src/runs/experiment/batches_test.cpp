#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "runs/testing/made_up_experiment.h"

namespace parajoule::experiment {
namespace batches_test {

using testing::HasSubstr;

std::string refusal(const std::string& file, int ranks) {
  try {
    made_up::made(file, {.ranks = ranks});
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    return error.what();
  }
  return "";
}

TEST(Batches, OneGivesTheOther) {
  for (int ranks = 1; ranks < 9; ++ranks) {
    const std::string local = "local_batch_size = 7\n";
    const std::string global = fmt::format("global_batch_size = {}\n", 7 * ranks);
    for (const std::string& file : {local, global, local + global}) {
      const Experiment experiment = made_up::made(file, {.ranks = ranks});
      EXPECT_EQ(experiment.local_batch_size, 7);
      EXPECT_EQ(experiment.global_batch_size, 7 * ranks);
    }
  }
}

TEST(Batches, NeitherMeansTheUsualLocalOne) {
  EXPECT_EQ(made_up::made("ranks = 3").local_batch_size, 64);
  EXPECT_EQ(made_up::made("ranks = 3").global_batch_size, 192);
}

TEST(Batches, AGlobalOneThatRanksDoNotDivideNamesItsNeighbours) {
  const std::string line = refusal("global_batch_size = 100", 3);
  EXPECT_THAT(line, HasSubstr("global_batch_size = 100"));
  EXPECT_THAT(line, HasSubstr("3 training ranks"));
  EXPECT_THAT(line, HasSubstr("99 or 102"));
}

TEST(Batches, AGlobalOneOfLessThanASampleForEachRankSaysHowManyThereMustBe) {
  EXPECT_THAT(refusal("global_batch_size = 64", 1024), HasSubstr("use global_batch_size = 1024"));
}

TEST(Batches, TwoThatDisagreeAreRefused) {
  const std::string line = refusal("local_batch_size = 10\nglobal_batch_size = 40", 2);
  EXPECT_THAT(line, HasSubstr("global_batch_size = 40"));
  EXPECT_THAT(line, HasSubstr("local_batch_size = 10"));
}

}  // namespace batches_test
}  // namespace parajoule::experiment

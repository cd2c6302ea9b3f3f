// The figures of docs/plan.md: what predictions from the small ones among published runs say of the
// others.

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "bench/prediction_tasks.h"
#include "where/PARAJOULE_SOURCE.h"

namespace {
namespace predictions_test {

using namespace parajoule;

// The expected errors are those of an implementation in Python by other hands.
TEST(Predictions, OfPublishedRunsAreAsNearAsDocumented) {
  const std::string a100 = "ResNet-50, 1 and 2 nodes give 4 to 64";
  const std::string power = "ResNet-50, batches 256 and 64 give 11 others";
  const std::string bert = "BERT, 1 node and the next give up to 64";
  const std::string smallest = "V100 and P100, caps with the smallest batch";
  const std::string boards = "V100 and P100, batch x power cap";
  const std::vector<bench::Summary> expected = {
      {a100, "time", 5, 1.73, 4.92},       {a100, "energy", 5, 0.61, 1.42},
      {power, "power", 11, 1.30, 3.44},    {bert, "time", 84, 1.79, 11.22},
      {smallest, "time", 72, 2.77, 13.94}, {smallest, "energy", 72, 4.15, 11.00},
      {boards, "time", 337, 2.21, 8.08},   {boards, "energy", 337, 2.78, 7.26}};
  const auto all = bench::summaries(bench::told_of_published_runs(PARAJOULE_SOURCE "/published"));
  for (const bench::Summary& wanted : expected) {
    SCOPED_TRACE(wanted.task + ", " + wanted.kind);
    const auto found = std::ranges::find_if(all, [&](const bench::Summary& one) {
      return one.task == wanted.task && one.kind == wanted.kind;
    });
    ASSERT_NE(found, all.end());
    EXPECT_EQ(found->runs, wanted.runs);
    EXPECT_NEAR(found->median, wanted.median, 0.0051);
    EXPECT_NEAR(found->nine_in_ten, wanted.nine_in_ten, 0.0051);
  }
}

// Intervals that hold for every run are too wide, unless the network is unknown or the runs are
// few.
TEST(Predictions, HaveIntervalsAsWideAsTheirErrors) {
  const auto all = bench::summaries(bench::told_of_published_runs(PARAJOULE_SOURCE "/published"));
  ASSERT_EQ(all.size(), 15U);
  for (const bench::Summary& one : all) {
    const bool may_cover_all = one.runs < 20 || one.task == "BERT, one number above 1";
    EXPECT_GE(one.covered, 90) << one.task << ", " << one.kind;
    EXPECT_LE(one.covered, may_cover_all ? 100 : 99) << one.task << ", " << one.kind;
  }
}

}  // namespace predictions_test
}  // namespace

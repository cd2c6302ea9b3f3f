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
      {a100, "time", 5, 1.73, 4.92, 100},        {a100, "energy", 5, 0.61, 1.42, 100},
      {power, "power", 11, 1.30, 3.44, 100},     {bert, "time", 84, 1.79, 11.22, 98.8},
      {smallest, "time", 72, 2.77, 13.94, 93.1}, {smallest, "energy", 72, 4.15, 11.00, 95.8},
      {boards, "time", 337, 2.21, 8.08, 99.4},   {boards, "energy", 337, 2.78, 7.26, 99.1}};
  const auto found = bench::summaries(bench::told_of_published_runs(PARAJOULE_SOURCE "/published"));
  ASSERT_EQ(found.size(), expected.size());
  for (std::size_t i = 0; i < found.size(); ++i) {
    SCOPED_TRACE(expected[i].task + ", " + expected[i].kind);
    EXPECT_EQ(found[i].task, expected[i].task);
    EXPECT_EQ(found[i].kind, expected[i].kind);
    EXPECT_EQ(found[i].runs, expected[i].runs);
    EXPECT_NEAR(found[i].median, expected[i].median, 0.0051);
    EXPECT_NEAR(found[i].nine_in_ten, expected[i].nine_in_ten, 0.0051);
    EXPECT_NEAR(found[i].covered, expected[i].covered, 0.051);
  }
}

}  // namespace predictions_test
}  // namespace

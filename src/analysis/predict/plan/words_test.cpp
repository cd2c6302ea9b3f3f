#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/plan/request.h"
#include "analysis/predict/plan/value.h"
#include "base/error.h"

namespace {
namespace words_test {

using namespace parajoule;
using plan::counts_in;
using plan::time_in;
using testing::ElementsAre;

TEST(Words, OfTimesHaveAUnit) {
  EXPECT_EQ(time_in("--deadline", "12h").count(), 43200);
  EXPECT_EQ(time_in("--deadline", "1.5 d").count(), 129600);
  EXPECT_EQ(time_in("--deadline", "90min").count(), 5400);
  EXPECT_EQ(time_in("--deadline", "1h30min").count(), 5400);
  EXPECT_EQ(time_in("--deadline", "3 hours").count(), 10800);
  EXPECT_EQ(time_in("--deadline", "1000000s").count(), 1e6);
  for (const char* wrong : {"", "12", "1h30", "-1h", "0s", "12x", "h", "nan h"})
    EXPECT_THROW(time_in("--deadline", wrong), base::Error) << wrong;
}

TEST(Words, OfTimesMayBeThoseOfSlurm) {
  EXPECT_EQ(time_in("--deadline", "48:00:00").count(), 172800);
  EXPECT_EQ(time_in("--deadline", "1-02:03:04").count(), 93784);
  for (const char* wrong : {"12:00", "1-12", "0:00:00", "1:60:00", "-1:00:00", "1:00:00:00"})
    EXPECT_THROW(time_in("--deadline", wrong), base::Error) << wrong;
}

TEST(Words, OfNodesAreDoublingsOrAList) {
  EXPECT_THAT(counts_in("--nodes", "1..64"), ElementsAre(1, 2, 4, 8, 16, 32, 64));
  EXPECT_THAT(counts_in("--nodes", "3..20"), ElementsAre(3, 6, 12));
  EXPECT_THAT(counts_in("--nodes", "1, 3,6"), ElementsAre(1, 3, 6));
  EXPECT_THAT(counts_in("--nodes", "4,1,4"), ElementsAre(1, 4)) << "each once";
  for (const char* wrong : {"", "0", "8..4", "1..", "1,,2", "two", "1e3", "9999999999"})
    EXPECT_THROW(counts_in("--nodes", wrong), base::Error) << wrong;
}

TEST(Words, OfCapsAreWatts) {
  EXPECT_THAT(plan::watts_in("--caps", "300 W,250,300"), ElementsAre(250, 300));
  EXPECT_THROW(plan::watts_in("--caps", "low"), base::Error);
}

TEST(Intervals, HaveOneUnitWhereTheyCan) {
  EXPECT_EQ(plan::time_text(plan::Value{2866.5, 2619.4, 4005.4}), "48 min (44 - 67)");
  EXPECT_EQ(plan::time_text(plan::Value{4500, 4200, 5760}), "75 min (70 min - 1.6 h)");
  EXPECT_EQ(plan::time_text(plan::Value{10665.6, 9755.5, 13658.7}), "3.0 h (2.7 - 3.8)");
  EXPECT_EQ(plan::energy_text(plan::Value{1.0660e8, 1.0036e8, 1.2420e8},
                              plan::unit_of(base::Joules{1e8})),
            "29.6 kWh (27.9 - 34.5)");
  EXPECT_EQ(terminal::three_digits(0.28973), "0.290");
  EXPECT_EQ(terminal::three_digits(1234.5), "1234");
  EXPECT_EQ(terminal::three_digits(-0.0512), "-0.0512");
}

TEST(Limits, AreNotRounded) {
  for (const char* time : {"12 h", "72 min", "2.7 h", "2 h 44 min", "1 h 40 min", "45 s", "48 h"})
    EXPECT_EQ(terminal::exact_time(time_in("--deadline", time)), time);
  EXPECT_EQ(terminal::exact_time(base::Seconds(93784)), "26 h 3 min 4 s");
}

}  // namespace words_test
}  // namespace

#include <gtest/gtest.h>

#include "metering/store/record.h"
#include "metering/testing/test_record.h"
#include "training/train/recorder.h"

namespace parajoule::train::stage_passes_test {

using base::Seconds;

TEST(StagePasses, CountsAllPassesAndKeepsOnlyTheFirst) {
  Seconds now(100);
  StagePasses passes(1, now);
  std::vector<store::Setting> rows;
  for (int step = 0; step < 600; ++step) {
    std::vector<Phases::Interval> intervals;
    // Stage 1 has two blocks, and stage 3 has one.
    for (const auto& [phase, stage] : {std::pair{Phase::forward, 1},
                                       {Phase::forward, 1},
                                       {Phase::forward, 3},
                                       {Phase::backward, 3},
                                       {Phase::backward, 1},
                                       {Phase::backward, 1}}) {
      const Seconds begin = now;
      now += Seconds(phase == Phase::forward ? 1 : 2);
      intervals.push_back({phase, begin, now, Phases::Part{stage, 7, 5}});
    }
    passes.add(intervals, rows);
    ASSERT_FALSE(rows.empty());
  }
  passes.flush(rows);
  EXPECT_LT(rows.size(), 40U);
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  for (const store::Setting& row : rows) record.add(row);
  record.finish(store::State::done);
  const store::Reader reader(record.path());
  EXPECT_EQ(store::work_in(reader, 1, 1).samples, 3000);
  EXPECT_EQ(store::work_in(reader, 1, 1).backward.count(), 2400);
  EXPECT_EQ(store::work_in(reader, 1, 3).forward.count(), 600);
  const auto first = store::passes_in(reader, 1);
  ASSERT_EQ(first.size(), StagePasses::most_passes);
  EXPECT_EQ(first.back().action, "1B7");
  EXPECT_EQ(first.back().begin.count(), 2246);
  EXPECT_EQ(first.back().end.count(), 2250);
}

TEST(StagePasses, WritesNothingWithoutStages) {
  StagePasses passes(0, Seconds(0));
  std::vector<store::Setting> rows;
  passes.add({{Phase::forward, Seconds(0), Seconds(1)}}, rows);
  passes.flush(rows);
  EXPECT_TRUE(rows.empty());
}

}  // namespace parajoule::train::stage_passes_test

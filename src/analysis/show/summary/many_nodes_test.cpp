#include "analysis/show/summary/many_nodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/summary/live_view.h"
#include "analysis/show/summary/run_text.h"
#include "analysis/show/summary/runs_list.h"
#include "analysis/testing/made_up_nodes.h"
#include "metering/store/folder.h"
#include "metering/testing/test_record.h"

namespace parajoule::summary {
namespace many_nodes_test {

using testing::ContainsRegex;
using testing::HasSubstr;

class ManyNodes : public testing::Test {
 protected:
  std::filesystem::path write(const std::vector<run::MadeUpPart>& parts) const {
    for (const run::MadeUpPart& part : parts) part.write(folder_.path());
    const auto long_ago = std::chrono::file_clock::now() - std::chrono::hours(1);
    for (const auto& file : std::filesystem::directory_iterator(folder_.path()))
      std::filesystem::last_write_time(file.path(), long_ago);
    return store::find_record(folder_.path(), "last");
  }

  static std::string listed(const std::filesystem::path& record) {
    return list_text(run::select_runs(record.parent_path(), {}, {}, run::SumDetail::totals),
                     terminal::Look::plain, 100);
  }

  store::TemporaryFolder folder_;
};

TEST_F(ManyNodes, AreShownByTheirSpreadAndOutliers) {
  auto parts = run::made_up_nodes(40);
  for (run::MadeUpPart& part : parts) part.keeps_sum = true;
  parts[23].stints[0].waited_share = 0.01;
  parts[31].watts = 150;
  const auto record = write(parts);
  const std::string text = run_text(record, terminal::Look::plain, 100);
  EXPECT_LE(std::ranges::count(text, '\n'), 100);
  EXPECT_THAT(text, HasSubstr("30 steps on 40 ranks, 9600 samples"));
  EXPECT_THAT(text, ContainsRegex("mean power of a node, measured +100 W +100 W +150 W"));
  EXPECT_THAT(text, ContainsRegex("slowest +rank 23 on node23 \\(990"));
  EXPECT_THAT(text, HasSubstr("1 over 10 % from the median 100 W: node31 (150 W)"));
  EXPECT_THAT(text, HasSubstr("estimated from"));
  const run::LiveRun live = run::load_live_run(record);
  const std::string view = LiveView{live.run, live.recent}.screen(terminal::Look::plain, 100, 1000);
  EXPECT_THAT(view, ContainsRegex("power +4.05 kW"));
  EXPECT_THAT(view, ContainsRegex("speed +1.00 steps/s, 320 samples/s"));
  EXPECT_THAT(view, HasSubstr("rank 23 on node23"));
}

TEST_F(ManyNodes, ManyAttemptsFitTheSameLines) {
  auto parts = run::made_up_nodes(17);
  for (run::MadeUpPart& part : parts) {
    part.stints[0].steps = 3;
    while (part.stints.size() < 60) part.stints.emplace_back(part.stints.back()).begin += 10;
    part.end = 620;
  }
  const std::string text = run_text(write(parts), terminal::Look::plain, 100);
  EXPECT_LE(std::ranges::count(text, '\n'), 100);
  EXPECT_THAT(text, HasSubstr("60, all included here"));
}

TEST_F(ManyNodes, ATotalThatLacksSomeSaysSoEverywhere) {
  auto parts = run::made_up_nodes(3);
  parts.pop_back();
  const auto record = write(parts);
  EXPECT_THAT(listed(record), HasSubstr(">3.33"));
  EXPECT_THAT(listed(record), HasSubstr("abcdefgh: the energy lacks 1 of 3 nodes"));
  EXPECT_THAT(run_text(record, terminal::Look::plain, 100), HasSubstr("measured, partial"));
  const run::LiveRun live = run::load_live_run(record);
  EXPECT_THAT((LiveView{live.run, live.recent}.line()), HasSubstr("without 1 of 3 nodes"));
}

TEST_F(ManyNodes, AJobThatDiedElsewhereIsListedAsSilent) {
  auto parts = run::made_up_nodes(2);
  for (run::MadeUpPart& part : parts) part.status.reset();
  EXPECT_THAT(listed(write(parts)), HasSubstr(" silent "));
}

}  // namespace many_nodes_test
}  // namespace parajoule::summary

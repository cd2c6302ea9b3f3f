// A pipeline with known times and powers, in everything that reads its record.
#include "metering/store/stages.h"

#include <array>
#include <fstream>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "analysis/show/exports/timeline.h"
#include "analysis/show/report/reported_run.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/summary/run_text.h"
#include "base/error.h"
#include "metering/store/notes.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::report::stages_test {

using base::Seconds;
using testing::HasSubstr;

/// Ten steps take 10 s each. Ranks 0 and 1 hold stage 0 on a node of 100 W, and work for 2 and 4 s.
/// Rank 2 holds stages 1 and 2 on a node of 200 W, and works for 8 s.
class RecordedStages : public testing::Test {
 protected:
  static void add_rank(store::Record& record, int rank) {
    record.add(
        store::Setting{fmt::format("rank.{}.node", rank), fmt::to_string(rank / 2), "found"});
    record.add(store::stamped(store::peak_memory_note(900 - rank), Seconds(100), rank));
    for (int step = 0; step < 10; ++step) {
      const Seconds at(10 * step), pass((1 << rank) + (step % 2 == 0 ? 0.01 : -0.01)),
          end = at + Seconds(10);
      record.add(store::Phase{rank, "forward", at, at + pass});
      record.add(store::Phase{rank, "backward", at + pass, at + 2 * pass});
      record.add(store::Phase{rank, "exposed_communication", at + 2 * pass, end});
      record.add(store::Step{rank, step, end, rank == 2 ? 6 : 0, 1, 0, end - at - 2 * pass});
    }
  }

  store::Reader written(const std::vector<store::Setting>& changes = {}) const {
    store::Record record(store::options_in(folder));
    for (const int node : {0, 1}) {
      store::Example example;
      example.node.node = example.package.node = example.package.source = node;
      record.add(example.node);
      record.add(example.package);
      for (int at = 0; at <= 100; ++at)
        record.add(std::vector<store::Reading>{{node, Seconds(at), 100.0 * (node + 1) * at}});
    }
    for (const int rank : {0, 1, 2}) add_rank(record, rank);
    record.add(store::stages_setting(
        std::vector<store::Stage>{{{0, 1}, {0, 1}}, {{2, 2}, {2, 2}}, {{3, 5}, {2, 2}}}));
    record.add(store::work_setting(0, 0, {Seconds(10), Seconds(10), 30}));
    record.add(store::work_setting(1, 0, {Seconds(20), Seconds(20), 30}));
    record.add(store::work_setting(2, 1, {Seconds(10), Seconds(20), 60}));
    record.add(store::work_setting(2, 2, {Seconds(30), Seconds(20), 60}));
    for (const store::Setting& change : changes) record.add(change);
    record.finish(store::State::done);
    return store::Reader(record.path());
  }

  ReportedRun reported(const std::vector<store::Setting>& changes = {}) const {
    return reported_run(written(changes).path());
  }

  store::TemporaryFolder folder;
};

TEST_F(RecordedStages, HaveTheirOwnTimeAndTheEnergyOfTheirNodes) {
  const ReportedRun run = reported();
  EXPECT_EQ(run.point.devices, 3);
  EXPECT_EQ(run.point.samples, 60);
  std::vector<double> found;
  for (const run::Stage& stage : run.ranks.front().stages.stages)
    found.insert(found.end(),
                 {stage.forward.count(), stage.backward.count(), stage.bubble.count(),
                  stage.peak_bytes.value_or(0), stage.energy.value, stage.bubble_energy.value});
  const std::vector<double> wanted = {15, 15, 70, 900, 10000, 7000,  //
                                      10, 20, 10, 898, 8000,  2000,  //
                                      30, 20, 10, 898, 12000, 2000};
  EXPECT_THAT(found, testing::Pointwise(testing::DoubleNear(1e-6), wanted));
}

TEST_F(RecordedStages, OnlyReplicasAreComparedAndByTheirOwnSamples) {
  const auto slow = [](const ReportedRun& run) {
    return slow_ranks(std::array{&run.ranks.front(), &run.ranks.front()}, 1);  // as repeats
  };
  EXPECT_THAT(slow(reported()), testing::ElementsAre(testing::Field(&SlowRank::rank, 1)));
  EXPECT_TRUE(slow(reported({store::work_setting(0, 0, {.samples = 20}),
                             store::work_setting(1, 0, {.samples = 40})}))
                  .empty());
}

TEST_F(RecordedStages, AReportHasTheBubbleBesideARunWithoutOne) {
  Request request{.points = {}};
  for (const ReportedRun& run : {reported({store::stages_setting({})}), reported()}) {
    request.digests.push_back(run.digest);
    request.ranks.push_back(run.ranks.front());
    request.points.push_back(run.rows.at(0));
  }
  Page page;
  add_uses(request, page);
  add_stages(request, page);
  const auto& uses = std::get<Table>(page.sections.at(0).parts.at(0));
  EXPECT_EQ(uses.columns.back().csv, "pipeline_bubble_percent");
  EXPECT_EQ(uses.rows.at(0).at(uses.columns.size() - 1).text, "0.0");
  EXPECT_EQ(uses.rows.at(1).back().text, "36.7");
  EXPECT_EQ(std::get<Table>(page.sections.at(1).parts.at(0)).rows.size(), 3U);
}

TEST_F(RecordedStages, TheSummaryHasTheWaitingInThePipeline) {
  const std::string text = summary::run_text(written().path(), terminal::Look::plain, 100);
  EXPECT_THAT(text, testing::ContainsRegex("waiting in the pipeline +53.3 s +53.33 %"));
  EXPECT_THAT(text, HasSubstr("37 % of the measured energy"));
  EXPECT_THAT(text, HasSubstr("Ranks on one node share its meters"));
}

TEST_F(RecordedStages, TheTimelineHasMicrobatches) {
  const std::array passes{store::MicrobatchPass{"1F3", Seconds(1), Seconds(3)}};
  exports::write_timeline(written({store::passes_setting(2, passes)}), folder.path() / "t.json");
  std::string text;
  std::getline(std::ifstream(folder.path() / "t.json"), text, '\0');
  EXPECT_THAT(text, HasSubstr(R"("name":"1F3","pid":2,"tid":2,"ts":1000000,"dur":2000000)"));
  EXPECT_THAT(text, HasSubstr("pipeline bubble"));
}

TEST_F(RecordedStages, ADamagedSettingIsAnError) {
  const store::Reader record = written({store::Setting{"stages", "[1]", "found"}});
  EXPECT_THROW(store::stages_in(record), base::Error);
}

}  // namespace parajoule::report::stages_test

#include <gmock/gmock.h>

#include "analysis/run/diagnose.h"
#include "analysis/run/loading.h"
#include "analysis/testing/made_up_nodes.h"
#include "analysis/testing/made_up_program.h"
#include "metering/store/folder.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::standstill_test {

using base::Seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Ranks = std::vector<measure::TrainingRank>;

const std::string in_backward = "waits backward t.py:30:main 0/0=8 -";
const std::string in_own_code = "stands - t.py:28:main,t.py:14:read_shard 0/0=7 -";

/// Their last steps end at 100 s.
Ranks ranks_with(const std::vector<std::string>& reports) {
  Ranks ranks;
  for (const std::string& report : reports)
    ranks.push_back({.process = int(ranks.size()),
                     .rank = int(ranks.size()),
                     .node = 0,
                     .ranks = int(reports.size()),
                     .facts = {{"standstill", report}},
                     .stepped = energy::Span{Seconds(1), Seconds(100)}});
  return ranks;
}

Standstill standstill_of(const Ranks& ranks, double seconds = 60) {
  return load_standstill(ranks, Run{}, {Seconds(100), Seconds(100 + seconds)}, Seconds(30));
}

std::vector<int> culprits_of(const std::vector<std::string>& reports) {
  return standstill_of(ranks_with(reports)).culprits;
}

/// Each digit of `trail` is the line of a collective.
std::string waiting_after(const std::string& trail, const std::string& operation, int count = 8) {
  std::vector<std::string> frames;
  for (const char line : trail) frames.push_back(fmt::format("t.py:{}:f", line));
  return fmt::format("waits {} {} 0/0={} {}", operation, frames.back(), count,
                     fmt::join(frames, ","));
}

TEST(Standstill, NamesTheRankThatHasNotComeAndGroupsTheOthers) {
  EXPECT_THAT(standstill_sentences(
                  standstill_of(ranks_with({in_backward, in_own_code, in_backward, in_backward}))),
              ElementsAre("the others wait for rank 1", "rank 1 stands at t.py:14 read_shard",
                          "ranks 0, 2-3 wait in backward at t.py:30 main"));
}

TEST(Standstill, NamesNoRankThatNobodyWaitsFor) {
  const std::string in_pair = "waits all_reduce t.py:30:main 0/0=7,1/0=5 -";
  EXPECT_THAT(culprits_of({in_pair, in_pair, in_own_code}), IsEmpty());
  EXPECT_THAT(culprits_of({in_pair, "stands - t.py:9:f 0/0=7,1/0=4 -", in_own_code}),
              ElementsAre(1));
  EXPECT_THAT(culprits_of({in_pair, in_pair, "-"}), IsEmpty());
}

TEST(Standstill, NamesNoRankThatWaitsInACallThatIsNotSeen) {
  EXPECT_THAT(culprits_of({in_backward, "stands - t.py:20:main 0/0=8 -", in_own_code}),
              ElementsAre(2));
  EXPECT_THAT(culprits_of({in_backward, "stands - t.py:20:main 0/0=7,1/1=3 -",
                           "stands - t.py:14:f 0/0=7,1/1=2 -"}),
              ElementsAre(2));
}

TEST(Standstill, NamesNoRankWhoseHostOnlyWaitsForItsGpu) {
  const std::string reads_loss = "gpu - t.py:33:main 0/0=8 -", ahead = "gpu - t.py:25:f 0/0=12 -";
  EXPECT_THAT(culprits_of({reads_loss, ahead, ahead}), IsEmpty());
  EXPECT_THAT(culprits_of({reads_loss, ahead, in_own_code}), ElementsAre(2));
}

TEST(Standstill, BlamesNoEvaluationOrCheckpointNorARankBesideIt) {
  for (const char* report : {"pauses checkpoint t.py:50:save 0/0=7 -", "runs - t.py:9:f 0/0=7 -"}) {
    const Standstill standstill = standstill_of(ranks_with({report, in_own_code, in_backward}));
    EXPECT_THAT(standstill.culprits, IsEmpty());
    EXPECT_THAT(standstill_sentences(standstill).front(), HasSubstr("may be long"));
  }
}

TEST(Standstill, NamesASilentRankOnlyIfItHadTimeAndMeansToReport) {
  Ranks ranks = ranks_with({in_backward, "-", in_backward});
  EXPECT_THAT(standstill_of(ranks).culprits, ElementsAre(1));
  EXPECT_THAT(standstill_of(ranks, 5).culprits, IsEmpty());
  ranks[1].stepped->end = Seconds(20);
  EXPECT_THAT(standstill_of(ranks).culprits, IsEmpty()) << "its record ends long before";
  EXPECT_THAT(culprits_of({in_backward, "-", in_own_code}), ElementsAre(2));
  EXPECT_THAT(culprits_of({in_backward, "-", "-"}), IsEmpty());
  EXPECT_THAT(standstill_sentences(standstill_of(ranks_with({"-", "waits nonsense"}))), IsEmpty());
}

TEST(Standstill, NamesARankThatHasEnded) {
  Ranks ranks = ranks_with({in_backward, "-"});
  ranks[1].ended = Seconds(101);
  EXPECT_THAT(standstill_sentences(standstill_of(ranks, 8)),
              ElementsAre("the others wait for rank 1", "rank 1 has ended", testing::_));
}

TEST(Standstill, NamesTheRanksThatSkippedACollectiveEvenIfTheyAreMost) {
  const std::string keeps = waiting_after("123123123", "all_reduce");
  const std::string at_two = waiting_after("12312312", "barrier");
  const std::string skips = waiting_after("12312313", "broadcast");
  EXPECT_EQ(culprit_text(standstill_of(ranks_with({at_two, skips}))), "rank 1 skipped t.py:2");
  EXPECT_THAT(culprits_of({skips, at_two, skips}), ElementsAre(0, 2));
  EXPECT_THAT(culprits_of({keeps, waiting_after("123123131", "barrier")}), ElementsAre(1))
      << "its next calls were matched with the wrong ones";
  EXPECT_THAT(culprits_of({waiting_after("1212121", "backward"), waiting_after("1212122", "x")}),
              ElementsAre(1));
}

TEST(Standstill, WithoutAHabitOnlyALoneRankIsNamed) {
  const std::string usual = waiting_after("1111", "backward");
  const std::string once = waiting_after("1115", "barrier");
  EXPECT_THAT(culprits_of({usual, once}), IsEmpty());
  EXPECT_THAT(culprits_of({usual, once, once}), ElementsAre(0));
  EXPECT_THAT(culprits_of({usual, usual, once}), ElementsAre(2));
  EXPECT_THAT(culprits_of({usual, usual, once, once}), IsEmpty());
  EXPECT_THAT(culprits_of({waiting_after("1114", "barrier"), once, once}), IsEmpty())
      << "rank 0 often calls a barrier from a line of its own";
}

TEST(Standstill, NamesNoRankIfTheNetworkStopsInACollective) {
  const std::string behind = waiting_after("121212", "broadcast");
  EXPECT_THAT(culprits_of({behind, behind, behind}), IsEmpty());
  EXPECT_THAT(culprits_of({waiting_after("1212121", "barrier", 9), behind, behind}), IsEmpty());
}

TEST(Standstill, InAPipelineNamesTheOnlyRankThatDoesNotWait) {
  const std::string receives = "waits recv t.py:30:main 0/0=3 -";
  Ranks ranks = ranks_with({receives, in_own_code, receives});
  EXPECT_THAT(standstill_of(ranks).culprits, ElementsAre(1));
  ranks[0].ranks = 4;
  EXPECT_THAT(standstill_of(ranks).culprits, IsEmpty()) << "a rank is not recorded";
  EXPECT_THAT(standstill_sentences(standstill_of(ranks)),
              testing::Contains("rank 3 reports nothing"));
  EXPECT_THAT(culprits_of({receives, in_own_code, "stands - t.py:3:f 0/0=7 -"}), IsEmpty());
}

TEST(Standstill, IsFoundOnAnyOfManyNodesWhileItLastsAndAfterAShortOne) {
  for (const auto& [nodes, end] : {std::pair(3, 50), {3, 90}, {20, 50}, {20, 90}}) {
    const store::TemporaryFolder folder;
    const int culprit = nodes - 2;
    for (MadeUpPart part : made_up_nodes(nodes)) {
      part.end = end;
      part.keeps_sum = true;
      part.status = end > 70 ? std::nullopt : std::optional(137);
      part.settings.push_back({"process.0.seen.standstill",
                               part.part.node == culprit ? in_own_code : in_backward, "found"});
      part.write(folder.path());
    }
    const auto file = store::find_record(folder.path(), "last");
    for (const run::Run& run : {load_run(file, Basis::sampled), load_live_run(file).run}) {
      const std::vector<Finding> findings = job_findings(run);
      ASSERT_EQ(findings.size(), 1);
      EXPECT_EQ(findings[0].title, fmt::format("stall, rank {} at t.py:14", culprit));
      EXPECT_EQ(run.training->standstill->places.back().ranks.size(), nodes - 1);
    }
  }
}

TEST(Standstill, CountsBehindAStatusOfZeroOnlyIfARankHasDied) {
  for (const bool has_exited : {false, true}) {
    const store::TemporaryFolder folder;
    for (MadeUpPart part : made_up_nodes(3)) {
      part.end = 90;
      part.status = 0;
      part.settings.push_back(
          {"process.0.seen.standstill", part.part.node == 1 ? in_own_code : in_backward, "found"});
      if (has_exited) part.settings.push_back({"process.0.seen.exited", "1", "found"});
      part.write(folder.path());
    }
    const run::Run run = load_run(store::find_record(folder.path(), "last"));
    EXPECT_EQ(run.training->standstill.has_value(), !has_exited);
    EXPECT_EQ(job_findings(run).size(), has_exited ? 0U : 1U);
  }
}

TEST(Standstill, ThatIsShortAndEndsTheJobGetsNoAdviceOnBatches) {
  for (const char* phase : {"backward", "exposed_communication"}) {
    const MadeUpProgram program{.steps = 40,
                                .ranks = 2,
                                .gpu_utilisation = 0.95,
                                .last_phases = {{phase, 20}},
                                .status = 137};
    const store::TemporaryFolder folder;
    const std::vector<Finding> findings = diagnose(load_run(program.write(folder.path())));
    ASSERT_EQ(findings.size(), 1);
    EXPECT_EQ(findings[0].cause, "stall");
    EXPECT_NEAR(findings[0].saving->time.count(), 20, 0.1);
  }
}

TEST(Standstill, MakesNoLoopLongEnoughToJudgeItsBatches) {
  const MadeUpProgram program{.step = {{"forward", 0.005}, {"backward", 0.01}},
                              .steps = 10,
                              .samples = 1,
                              .last_phases = {{"forward", 20}},
                              .status = 137};
  const store::TemporaryFolder folder;
  EXPECT_THAT(diagnose(load_run(program.write(folder.path()))),
              ElementsAre(testing::Field(&Finding::cause, "stall")));
}

}  // namespace parajoule::run::standstill_test

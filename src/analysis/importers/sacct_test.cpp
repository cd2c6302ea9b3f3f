// Lines as `sacct -P` writes them. What they mean is told by Slurm's source: src/stepmgr/stepmgr.c
// adds the energy of all steps to that of the job, unless PrologFlags=Contain gives it a step
// `extern`; src/common/slurm_protocol_api.c writes two digits behind the point.

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/readers.h"
#include "analysis/importers/sacct_energy.h"
#include "analysis/testing/made_up_file.h"

namespace parajoule::importers {
namespace sacct_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;
using testing::SizeIs;

TEST(Sacct, HasARunForEachJob) {
  const OldFile file = read_text(
      "JobID|JobName|Start|Elapsed|AllocNodes|AllocTRES|NodeList|State|ConsumedEnergy\n"
      "17|train|2025-11-30T10:11:12|1-00:00:10|2|billing=8,gres/gpu=8,node=2|n[1-2]|COMPLETED|"
      "1.25M\n"
      "17.batch|batch|2025-11-30T10:11:12|1-00:00:10|1|||COMPLETED|0.60M\n"
      "18|idle|2025-11-30T10:11:12|00:00:10|1||n1|COMPLETED|0\n"
      "19|steps|2025-11-30T10:11:12|00:01:40|1||n1|COMPLETED|\n"
      "19.0|steps|2025-11-30T10:11:12|00:01:40|1|||COMPLETED|5K\n"
      "20|odd|2025-11-30T10:11:12|00:01:40|1||n1|COMPLETED|many\n"
      "21|short\n",
      "jobs.txt", 3600);
  ASSERT_THAT(file.runs, SizeIs(3));
  const OldRun& run = file.runs[0];
  EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 0), Pair(86410, 1.25e6)));
  EXPECT_EQ(run.started_utc, "2025-11-30T09:11:12.000Z");
  EXPECT_EQ(setting_of(run, "devices"), "8");
  EXPECT_EQ(setting_of(run, "devices_per_node"), "4");
  EXPECT_THAT(run.sources[0].covers, HasSubstr("2 whole node(s)"));
  EXPECT_THAT(gaps_of(file.runs[1], 0), SizeIs(2));  // Slurm says 0 where nothing counts
  EXPECT_TRUE(std::isnan(theirs_of(file.runs[1])));
  EXPECT_EQ(theirs_of(file.runs[2]), 5000);
  EXPECT_THAT(file.runs[2].notes[0].text, HasSubstr("the job's own line has no energy"));
  ASSERT_THAT(file.bad, SizeIs(2));
  EXPECT_EQ(file.bad[0].what, "'many' is not an energy");
  EXPECT_EQ(file.bad[1].line, 8u);
}

TEST(Sacct, TakesSlurmsMarkForNoNumber) {
  const OldFile file = read_text(
      "JobID|ElapsedRaw|ConsumedEnergyRaw\n1|10|18446744073709551614\n2|10|4294967294\n3|10|7\n");
  EXPECT_TRUE(std::isnan(theirs_of(file.runs[0])));
  EXPECT_TRUE(std::isnan(theirs_of(file.runs[1])));
  EXPECT_EQ(theirs_of(file.runs[2]), 7);
}

constexpr const char* head = "JobID|JobName|Start|ElapsedRaw|AllocNodes|State|ConsumedEnergyRaw\n";

/// The energy of a job and Slurm's own number for it.
std::pair<double, double> energies_of(const std::string& lines) {
  const OldFile file = read_text(head + lines);
  return {values_of(file.runs.at(0), 0).back().second, theirs_of(file.runs.at(0))};
}

/// One node of 1 kW for 100 s: the script and the step that it starts both have all of it.
TEST(Sacct, CountsANodeOnceThoughTheScriptAndItsStepRanOnIt) {
  const auto [ours, theirs] = energies_of(
      "17|train|2025-11-30T10:11:12|100|1|COMPLETED|199000\n"
      "17.batch|batch|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
      "17.0|python|2025-11-30T10:11:13|99|1|COMPLETED|99000\n");
  EXPECT_NEAR(ours, 100'000, 1e-6);
  EXPECT_EQ(theirs, 199'000);
}

/// Two nodes of 1 kW: 10 s the script alone, then 90 s a step on both.
TEST(Sacct, CountsTheScriptsNodeOnceWhereStepsHaveMore) {
  const auto [ours, theirs] = energies_of(
      "17|train|2025-11-30T10:11:12|100|2|COMPLETED|280000\n"
      "17.batch|batch|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
      "17.0|python|2025-11-30T10:11:22|90|2|COMPLETED|180000\n");
  EXPECT_NEAR(ours, 190'000, 1e-6);
  EXPECT_EQ(theirs, 280'000);
}

TEST(Sacct, AddsStepsThatRanOneAfterTheOther) {
  EXPECT_EQ(energies_of("17|train|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
                        "17.0|a|2025-11-30T10:11:12|50|1|COMPLETED|50000\n"
                        "17.1|b|2025-11-30T10:12:02|50|1|COMPLETED|50000\n")
                .first,
            100'000);
}

TEST(Sacct, BelievesTheJobsLineWhereAStepStandsForTheWholeJob) {
  EXPECT_EQ(energies_of("17|train|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
                        "17.batch|batch|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
                        "17.extern|extern|2025-11-30T10:11:12|100|1|COMPLETED|100000\n")
                .first,
            100'000);
}

TEST(Sacct, TakesAListThatWasAppendedAgainOnce) {
  const std::string lines =
      "17|train|2025-11-30T10:11:12|100|1|COMPLETED|199000\n"
      "17.batch|batch|2025-11-30T10:11:12|100|1|COMPLETED|100000\n"
      "17.0|python|2025-11-30T10:11:13|99|1|COMPLETED|99000\n";
  EXPECT_NEAR(energies_of(lines + head + lines).first, 100'000, 1e-6);
}

/// The second lines of a job are its steps `17.0`, by a second later, by their name, by their
/// length.
TEST(Sacct, KnowsAStepThatASpreadsheetHasGivenTheNumberOfItsJob) {
  for (const char* step : {"17,python,2025-11-30T10:11:13,99", "17,python,2025-11-30T10:11:12,100",
                           "17,train,2025-11-30T10:11:12,99"}) {
    const std::string lines = std::string("17,train,2025-11-30T10:11:12,100,1,COMPLETED,199000\n") +
                              "17.batch,batch,2025-11-30T10:11:12,100,1,COMPLETED,100000\n" + step +
                              ",1,COMPLETED,99000\n";
    const OldFile file = read_text(
        "JobID,JobName,Start,ElapsedRaw,AllocNodes,State,ConsumedEnergyRaw\n" + lines + lines);
    ASSERT_THAT(file.runs, SizeIs(1)) << step;
    const OldRun& run = file.runs[0];
    EXPECT_EQ(run.name, "train");
    ASSERT_THAT(values_of(run, 0), SizeIs(2)) << step;
    EXPECT_EQ(values_of(run, 0)[1].first, 100);
    EXPECT_NEAR(values_of(run, 0)[1].second, 100'000, 1e-6) << step;
    EXPECT_EQ(theirs_of(run), 199'000);
  }
}

/// `sacct -D`: an hour at 1 kW, requeued, then a minute.
TEST(Sacct, HasAllTriesOfARequeuedJobAsOneRun) {
  const OldFile file = read_text(std::string(head) +
                                 "17|train|2025-11-30T10:00:00|3600|1|REQUEUED|3600000\n"
                                 "17|train|2025-11-30T12:00:00|60|1|COMPLETED|60000\n"
                                 "17|train|2025-11-30T12:00:00|60|1|COMPLETED|60000\n");  // again
  ASSERT_THAT(file.runs, SizeIs(1));
  const OldRun& run = file.runs[0];
  EXPECT_EQ(run.started_utc, "2025-11-30T10:00:00.000Z");
  EXPECT_EQ(run.state, store::State::done);
  EXPECT_THAT(values_of(run, 0),
              ElementsAre(Pair(0, 0), Pair(3600, 3.6e6), Pair(3600, 3.6e6), Pair(3660, 3.66e6)));
  EXPECT_EQ(theirs_of(run), 3.66e6);
  EXPECT_THAT(run.notes[0].text, HasSubstr("2 tries of a requeued job"));
}

TEST(Sacct, SaysThatEarlierTriesAreMissing) {
  const OldRun run = read_text("JobID|ElapsedRaw|Restarts|ConsumedEnergyRaw\n1|10|2|7\n").runs[0];
  EXPECT_THAT(run.notes[0].text, HasSubstr("`sacct -D` lists all"));
}

TEST(Sacct, KeepsTheStateOfAJobAndLeavesOutWhatGoesOn) {
  const OldFile file = read_text(std::string(head) +
                                 "1|a|2025-11-30T10:00:00|60|1|COMPLETED|1\n"
                                 "2|a|2025-11-30T10:00:00|60|1|OUT_OF_MEMORY|1\n"
                                 "3|a|2025-11-30T10:00:00|60|1|CANCELLED by 1000|1\n"
                                 "4|a|2025-11-30T10:00:00|60|1|RUNNING|0\n"
                                 "5|a|Unknown|0|1|PENDING|0\n");
  ASSERT_THAT(file.runs, SizeIs(3));
  EXPECT_EQ(file.runs[0].state, store::State::done);
  EXPECT_EQ(file.runs[1].state, store::State::failed);
  EXPECT_EQ(file.runs[1].why, "Slurm says OUT_OF_MEMORY");
  EXPECT_EQ(file.runs[2].state, store::State::stopped);
  ASSERT_THAT(file.bad, SizeIs(3));
  EXPECT_EQ(file.bad[0].what, "job 4 skipped: it is RUNNING; import it after its end");
  EXPECT_THAT(file.bad[2].what, HasSubstr("lists no steps of jobs"));
}

TEST(Sacct, CountsGpusOfATypeWhereSlurmKeepsNoSum) {
  const OldRun run = read_text(
                         "JobID|ElapsedRaw|AllocTRES|ConsumedEnergyRaw\n"
                         "1|10|cpu=8,gres/gpu:a100=3,gres/gpu:h100=1,gres/gpumem=4G,node=1|7\n")
                         .runs[0];
  EXPECT_EQ(setting_of(run, "devices"), "4");
}

TEST(Sacct, TellsJobsOfClustersApartThatHaveOneNumber) {
  const OldFile file = read_text(
      "Cluster|JobID|Start|ElapsedRaw|ConsumedEnergyRaw\n"
      "east|17|2025-11-30T10:00:00|10|7000\nwest|17|2025-11-30T12:00:00|10|5000\n");
  ASSERT_THAT(file.runs, SizeIs(2));
  EXPECT_EQ(theirs_of(file.runs[0]), 7000);
  EXPECT_EQ(setting_of(file.runs[0], "slurm.job_id"), "17 on east");
  EXPECT_EQ(setting_of(file.runs[1], "slurm.job_id"), "17 on west");
}

TEST(Sacct, TakesJobsThatHaveTheirRawNumberAlone) {
  EXPECT_EQ(theirs_of(read_text("JobIDRaw|ElapsedRaw|ConsumedEnergyRaw\n901|10|7000\n").runs[0]),
            7000);
}

TEST(SlurmEnergy, IsAsExactAsItIsWritten) {
  const std::tuple<const char*, double, double> written[] = {
      {"1234", 1234, 1}, {"1.50M", 1.5e6, 1e4}, {"92.31M", 92.31e6, 1e4}, {"5K", 5000, 10}};
  for (const auto& [text, joules, step] : written) {
    const auto energy = slurm_energy(text);
    ASSERT_TRUE(energy) << text;
    EXPECT_DOUBLE_EQ(energy->energy.value, joules) << text;
    EXPECT_DOUBLE_EQ(energy->step.value, step) << text;
  }
  for (const char* text : {"", "many", "-5", "1.5X"}) EXPECT_FALSE(slurm_energy(text)) << text;
}

TEST(Sacct, DoesNotBelieveMoreThanNodesCanTake) {
  const OldFile file = read_text(
      "JobID|ElapsedRaw|NNodes|ConsumedEnergyRaw\n1|3600|1|4294000000\n2|3600|100|4294000000\n");
  EXPECT_THAT(values_of(file.runs.at(0), 0), SizeIs(0));
  EXPECT_THAT(file.bad.at(0).what, HasSubstr("more than the nodes of 1 can take"));
  EXPECT_EQ(theirs_of(file.runs.at(1)), 4294e6);
}

TEST(Sacct, NamesJobsThatSharedANode) {
  const OldFile file = read_text(
      "JobID|Start|ElapsedRaw|NodeList|ConsumedEnergyRaw\n"
      "1|2025-11-30T10:00:00|600|fat1,r[1-2]n[01,08-10]|9000\n"
      "2|2025-11-30T10:05:00|60|r2n09|900\n"
      "3|2025-11-30T10:07:00|60|r2n09|900\n"
      "4|2025-11-30T10:05:00|60|r2n07|900\n"
      "5|2025-11-30T10:10:00|60|fat1|900\n");
  std::vector<std::string> others;
  others.reserve(file.runs.size());
  for (const OldRun& run : file.runs) others.push_back(setting_of(run, "slurm.shared_with"));
  EXPECT_THAT(others, ElementsAre("2", "1", "1", "", ""));
}

TEST(Sacct, HasOneRunForTheComponentsOfAHeterogeneousJob) {
  const std::string names = "JobID|State|ElapsedRaw|NNodes|AllocTRES|ConsumedEnergyRaw\n";
  const std::string first = "8+0|COMPLETED|100|2|cpu=8|3000\n";
  const std::string second = "8+1|FAILED|90|1|gres/gpu=4|7000\n";
  const OldFile file = read_text(names + second + "9|COMPLETED|10|1||5\n" + first);
  ASSERT_THAT(file.runs, SizeIs(2));
  const OldRun& run = file.runs[0];
  EXPECT_EQ(theirs_of(run), 10'000);
  EXPECT_THAT(values_of(run, 0).back(), Pair(100, 3000));
  EXPECT_THAT(values_of(run, 1).back(), Pair(90, 7000));
  EXPECT_EQ(run.state, store::State::failed);
  EXPECT_EQ(setting_of(run, "slurm.job_id"), "8+0");
  EXPECT_EQ(setting_of(run, "slurm.nodes"), "3");
  EXPECT_EQ(setting_of(run, "devices"), "4");
  EXPECT_EQ(setting_of(run, "import.doubt"), "");
  for (const std::string& part : {first, second, first + "8+1|COMPLETED|90|1||0\n"})
    EXPECT_THAT(setting_of(read_text(names + part).runs.at(0), "import.doubt"),
                HasSubstr("part of a heterogeneous job"));
}

TEST(Sacct, TakesTheTimeFromStartToEndWithoutElapsed) {
  const OldFile file =
      read_text("JobID|Start|End|ConsumedEnergy|\n5|2025-11-30T23:50:00|2025-12-01T00:20:00|2M|\n");
  EXPECT_THAT(values_of(file.runs.at(0), 0).back(), Pair(1800, 2e6));
  EXPECT_THAT(file.bad.at(0).what, HasSubstr("End - Start is used"));
}

/// Nodes of 1 kW for 100 s; two steps have half of them each.
TEST(Sacct, FindsTheNumberOfNodesInAnyColumn) {
  const auto ours = [](const std::string& name, const std::vector<std::string>& cells, int nodes) {
    const auto line = [](const std::string& id, const std::string& cell, int metered) {
      return id + "|2025-11-30T10:00:00|100|" + cell + "|" + std::to_string(metered) + "00000\n";
    };
    const OldFile file =
        read_text("JobID|Start|ElapsedRaw|" + name + "|ConsumedEnergyRaw\n" +
                  line("7", cells[0], nodes + 1) + line("7.batch", "", 1) +
                  line("7.0", cells[1], nodes / 2) + line("7.1", cells[2], nodes / 2));
    return values_of(file.runs.at(0), 0).back().second;
  };
  EXPECT_DOUBLE_EQ(ours("AllocTRES", {"cpu=4,node=4", "cpu=2,node=2", "cpu=2,node=2"}, 4), 4e5);
  EXPECT_DOUBLE_EQ(ours("NodeList", {"n[1-3],m", "n[1-2]", "n3,m"}, 4), 4e5);
  EXPECT_DOUBLE_EQ(ours("NNodes", {"2K", "1K", "1K"}, 2048), 2048e5);
}

/// Four nodes of 1 kW: a step on all for 90 s, and the script for 100 s.
TEST(Sacct, TakesTheStrongestStepWithoutNumbersOfNodes) {
  const OldFile file = read_text(
      "JobID|ElapsedRaw|ConsumedEnergyRaw\n7|100|460000\n7.batch|100|100000\n7.0|90|360000\n");
  EXPECT_NEAR(values_of(file.runs.at(0), 0).back().second, 370'000, 1e-6);
  EXPECT_THAT(file.runs.at(0).notes.at(0).text, HasSubstr("without AllocNodes"));
}

/// Lists of two months from `sacct -T`: the first made after the job's end, or before it.
TEST(Sacct, CountsAJobOnceThatListsHaveCutInTwo) {
  for (const char* first : {"3600|1|COMPLETED|7200000\n", "3599|1|RUNNING|0\n"}) {
    const OldFile file = read_text(std::string(head) + "7|a|2025-10-31T23:00:00|" + first + head +
                                   "7|a|2025-11-01T00:00:00|3600|1|COMPLETED|7200000\n");
    EXPECT_THAT(values_of(file.runs.at(0), 0), ElementsAre(Pair(0, 0), Pair(7200, 7.2e6)));
  }
}

TEST(Sacct, WarnsOfATryThatWasNotMetered) {
  const OldFile file = read_text(std::string(head) +
                                 "7|a|2025-11-30T10:00:00|600|1|NODE_FAIL|0\n"
                                 "7|a|2025-11-30T12:00:00|60|1|COMPLETED|60000\n");
  EXPECT_THAT(setting_of(file.runs.at(0), "import.doubt"), HasSubstr("600 s of its 660 s"));
}

TEST(Sacct, SaysWhatItCannotRead) {
  const std::string names = "JobID|Start|ElapsedRaw|ConsumedEnergyRaw\n";
  EXPECT_EQ(read_text(names + "1|2025-02-30T10:00:00|60|900\n").bad.at(0).what,
            "'2025-02-30T10:00:00' is not a time, so the start is unknown");
  EXPECT_THAT(refusal_of(names + "1|None|0|0\n"),
              HasSubstr("job 1 skipped: its elapsed time is 0"));
  EXPECT_THAT(refusal_of(names + "1||60|300.000\n"), HasSubstr("may be 300000 or 300.000"));
  EXPECT_THAT(refusal_of("JobID ConsumedEnergy\n----- --------------\n1.ba+         59.16K\n"),
              HasSubstr("run sacct -DP"));
}

}  // namespace sacct_test
}  // namespace parajoule::importers

// The parts of a job are one run, whatever their clocks say and whenever they arrive.

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include "analysis/run/recent.h"
#include "analysis/run/saving_claim.h"
#include "analysis/run/wording.h"
#include "analysis/testing/made_up_days.h"
#include "analysis/testing/made_up_nodes.h"
#include "base/error.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/measure/requeue.h"
#include "metering/store/contents.h"
#include "metering/store/database.h"
#include "metering/store/folder.h"
#include "metering/testing/test_record.h"

namespace parajoule::run {
namespace several_nodes_test {

using base::Seconds;
using std::filesystem::path;
using testing::Contains;
using testing::ElementsAre;
using testing::Field;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class SeveralNodes : public testing::Test {
 protected:
  /// All files get the same time, so that none is silent however long this takes.
  std::vector<path> write(const std::vector<MadeUpPart>& parts) const {
    std::vector<path> files;
    for (const MadeUpPart& part : parts) files.push_back(part.write(folder_.path()));
    const auto now = std::chrono::file_clock::now();
    for (const path& file : files) std::filesystem::last_write_time(file, now);
    return files;
  }
  path record(const char* id = "abcdefgh") const { return store::find_record(folder_.path(), id); }

  static auto has_warning(const char* text) {
    return Contains(Field(&store::Note::text, HasSubstr(text)));
  }

  store::TemporaryFolder folder_;
};

TEST_F(SeveralNodes, AClockThatIsAheadAddsNoAttempt) {
  auto parts = made_up_nodes(3);
  for (MadeUpPart& part : parts) {
    part.stints.emplace_back(part.stints.front()).begin = 45;
    part.end = 80;
  }
  parts[1].clock_ahead = 180;
  write(parts);
  const run::Run run = load_run(record());
  EXPECT_THAT(run.job.attempts,
              ElementsAre(Field(&Attempt::steps, 30), Field(&Attempt::steps, 30)));
  EXPECT_NEAR(run.wall().count(), 80, 1e-3);
  EXPECT_EQ(run.header.started_utc, "2026-01-01T00:00:00.000Z");
  EXPECT_THAT(run.notes, has_warning("the clock of node1 is 180 s ahead"));
}

TEST_F(SeveralNodes, RanksThatDoNotKeepInStepKeepTheirClocks) {
  auto parts = made_up_nodes(2);
  parts[1].stints = {{1, 2, 20, 20}};
  write(parts);
  EXPECT_THAT(load_run(record()).notes, testing::Not(has_warning("clock")));
}

TEST_F(SeveralNodes, AClockThatIsAheadHidesNoNodeFromTheLiveView) {
  for (const bool has_steps : {true, false}) {
    auto parts = made_up_nodes(3);
    for (MadeUpPart& part : parts) {
      part.part.id = has_steps ? "stepping" : "stepless";
      part.status.reset();
      if (!has_steps) part.stints.clear();
    }
    parts[2].clock_ahead = 180;
    write(parts);
    const LiveRun live = load_live_run(record(parts[0].part.id.c_str()));
    EXPECT_NEAR(live.recent.last_second.measured.value, 300, 1e-6) << has_steps;
  }
}

TEST_F(SeveralNodes, AJobThatReplacedADeadNodeIsDone) {
  auto parts = made_up_nodes(2);
  parts[0].stints.push_back({0, 2, 70, 30});
  parts[0].end = 110;
  parts[1].status.reset();
  parts[1].end = 41;
  parts.push_back({.part = {"abcdefgh", 2}, .begin = 60, .end = 110, .stints = {{1, 2, 70, 30}}});
  const auto files = write(parts);
  for (const path& file : {record(), *measure::merge(files, folder_.path() / "merged")}) {
    const run::Run run = load_run(file);
    EXPECT_EQ(run.standing, store::Standing::done);
    EXPECT_EQ(run.command.status, 0);
    EXPECT_THAT(run.job.attempts, SizeIs(2));
    EXPECT_NEAR(run.cost().measured.value, 100 * (110 + 41 + 50), 1e-6);
    EXPECT_EQ(run.missing_nodes, "");
  }
  std::filesystem::remove(files[1]);
  EXPECT_EQ(load_run(record()).missing_nodes, "the nodes of 1 of 2 ranks");
}

TEST_F(SeveralNodes, AContainerThatStartsAgainOnItsMachineIsAFurtherNode) {
  auto parts = made_up_nodes(2);
  parts[0].stints.push_back({0, 2, 70, 30});
  parts[0].end = 110;
  parts[1].status = 1;
  parts.push_back({.part = {"abcdefgh", 2},
                   .host = "node1",
                   .begin = 65,
                   .end = 110,
                   .stints = {{1, 2, 70, 30}}});
  write(parts);
  const run::Run run = load_run(record());
  EXPECT_EQ(run.standing, store::Standing::done);
  EXPECT_NEAR(run.cost().measured.value, 100 * (110 + 60 + 45), 1e-6);
}

TEST_F(SeveralNodes, AJobWhoseNodeDiedAtTheEndIsKilled) {
  auto parts = made_up_nodes(2);
  parts[0].status.reset();
  set_written(write(parts)[0], -std::chrono::hours(1));
  measure::add_settings(record(), {{"pue", "1.5", "command line"}});
  const run::Run run = load_run(record());
  EXPECT_EQ(run.standing, store::Standing::killed);
  EXPECT_THAT(run.notes, has_warning("the record of node0 breaks off"));
  EXPECT_EQ(run.conversions.pue, 1.5);
}

TEST_F(SeveralNodes, AFileThatArrivesAfterAMergeIsRead) {
  const auto parts = made_up_nodes(3);
  const path merged = *measure::merge(write({parts[0], parts[1]}), folder_.path());
  const run::Run lacking = load_run(record());
  EXPECT_EQ(lacking.missing_nodes, "1 of 3 nodes");
  EXPECT_THAT(lacking.whole.totals.measured->partial(),
              ElementsAre(testing::StartsWith("1 of 3 nodes")));
  write({parts[2]});
  EXPECT_THAT(load_run(record()).nodes, SizeIs(3));
  ASSERT_EQ(measure::merge(measure::parts_to_read(record()), folder_.path()), merged);
  EXPECT_THAT(load_run(store::Reader(merged)).nodes, SizeIs(3));
  EXPECT_FALSE(measure::merge(store::parts_in(folder_.path(), "abcdefgh"), folder_.path()));
}

TEST_F(SeveralNodes, AMergeRefusesARunOfAnotherTime) {
  auto parts = made_up_nodes(2);
  parts.push_back({.part = {"stranger", 2}, .clock_ahead = -3e7});
  EXPECT_THAT([&] { measure::merge(write(parts), folder_.path()); },
              testing::ThrowsMessage<base::Error>(HasSubstr("stranger.2.db' is of another time")));
}

TEST_F(SeveralNodes, MoreNodesThanOpenFilesAreAllRead) {
  const auto files = write(made_up_nodes(40));
  const auto open_files = std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  rlimit usual{};
  getrlimit(RLIMIT_NOFILE, &usual);
  const rlimit few{rlim_t(open_files) + 20, usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
  EXPECT_NO_THROW({
    EXPECT_NEAR(load_run(record()).cost().measured.value, 40 * 6000, 1e-6);
    EXPECT_TRUE(measure::merge(files, folder_.path()));
  });
  setrlimit(RLIMIT_NOFILE, &usual);
}

TEST_F(SeveralNodes, ARunThatWentOnBesideThisOneIsNoEarlierAttempt) {
  const auto continuing = [](const char* id, const char* earlier, const char* at) {
    return MadeUpPart{
        .part = {id, 0},
        .host = id,
        .settings =
            measure::EarlierRun{earlier, fmt::format("{} {}.0.db", at, earlier)}.settings()};
  };
  const auto files = write({{.part = {"firstrun", 0}},
                            continuing("nextrun", "firstrun", "59"),
                            continuing("besideit", "nextrun", "1")});
  EXPECT_THAT(load_job(record("nextrun")).job.records, SizeIs(2));
  const run::Run run = load_job(record("besideit"));
  EXPECT_THAT(run.job.records,
              ElementsAre(Field(&JobRecord::id, "firstrun"), Field(&JobRecord::id, "besideit")));
  EXPECT_THAT(warnings_about(run), Contains(HasSubstr("nextrun went on beside this one")));
  const path merged = *measure::merge(std::span(files).subspan(1), folder_.path());
  EXPECT_EQ(load_facts(merged).configuration.continues, "firstrun");
}

TEST_F(SeveralNodes, AJobSaysWhichNodesAnEarlierAttemptLacks) {
  write({made_up_nodes(3)[0],
         {.part = {"laterrun", 0},
          .settings = {{std::string(measure::continues_key), "abcdefgh", "found"}}}});
  const run::Run run = load_job(record("laterrun"));
  EXPECT_THAT(run.job.usage().totals.measured->partial(), SizeIs(1));
  EXPECT_THAT(warnings_about(run),
              Contains("the job's total lacks 2 of 3 nodes of the run abcdefgh"));
}

TEST_F(SeveralNodes, ASampleOfManyHasTheCountsOfAllAndTheirSlowestRank) {
  auto parts = made_up_nodes(40);
  for (MadeUpPart& part : parts) {
    part.keeps_sum = part.part.node % 2 == 0;
    part.watts += part.part.node;
  }
  parts[23].stints[0].waited_share = 0.01;
  write(parts);
  const run::Run all = load_run(record()), sampled = load_run(record(), Basis::sampled);
  ASSERT_TRUE(sampled.sample);
  EXPECT_LE(sampled.training->ranks.size(), 16U);
  EXPECT_THAT(sampled.nodes, SizeIs(40));
  EXPECT_THAT(sampled.paces, SizeIs(40));
  EXPECT_EQ(sampled.training->rank_count(), 40U);
  EXPECT_EQ(sampled.training->samples, all.training->samples);
  EXPECT_NEAR(sampled.cost().measured.value, all.cost().measured.value, 1e-6);
  EXPECT_NEAR(sampled.whole.totals.measured->uncertainty().bias.value,
              all.whole.totals.measured->uncertainty().bias.value, 1e-6);
  EXPECT_NEAR(sampled.training->whole.total().measured.value, all.cost().measured.value, 1e-6);
  EXPECT_NEAR(sampled.training->sample()->measured / all.training->sample()->measured, 1, 1e-6);
  EXPECT_THAT(sampled.training->slow_ranks, ElementsAre(Field(&SlowRank::rank, 23)));
  const Cost window = sampled.training->ranks[0].timeline[9].total();
  EXPECT_NEAR((window.measured / window.time).value, 100, 1e-6);
  EXPECT_THAT(warnings_about(sampled), IsEmpty());
}

TEST_F(SeveralNodes, AListOfManyNeedsOnlyTheirSumsAndSurvivesDamagedOnes) {
  auto parts = made_up_nodes(20);
  for (MadeUpPart& part : parts) part.keeps_sum = true;
  const auto files = write(parts);
  const auto change = [](const path& file, const char* sql) {
    store::Database(file, {store::Database::Access::write}).run(sql);
  };
  for (const path& file : std::span(files).subspan(1)) change(file, "DELETE FROM reading");
  change(files[0], "UPDATE node_sum SET data = substr(data, 1, 200)");
  EXPECT_NEAR(load_totals(record(), Basis::sampled).cost().measured.value, 20 * 6000, 1e-6);
  std::ofstream(files[7]) << "damaged";
  EXPECT_EQ(load_totals(record(), Basis::sampled).missing_nodes, "1 of 20 nodes");
}

TEST_F(SeveralNodes, AFileOfAnotherRunUnderTheirNameIsLeftOut) {
  for (const int count : {3, 20}) {
    const char* id = count == 3 ? "fewnodes" : "manynode";
    auto parts = made_up_nodes(count);
    for (MadeUpPart& part : parts) part.part = {id, part.part.node + 1};
    parts.push_back({.part = {"stranger", 0}, .host = "node1", .clock_ahead = -3e7});
    std::filesystem::rename(write(parts).back(), folder_.path() / fmt::format("{}.0.db", id));
    const run::Run run = load_run(record(id), Basis::sampled);
    EXPECT_EQ(run.header.id, id);
    EXPECT_EQ(run.missing_nodes, "");
    EXPECT_NEAR(run.cost().measured.value, count * 6000, 1e-6);
    EXPECT_THAT(run.notes, has_warning("is left out, because it is of the run stranger"));
  }
}

TEST_F(SeveralNodes, ASampleOfManyHasTheSavingOfAll) {
  auto parts = made_up_nodes(40);
  std::string lowered_gpus;
  for (MadeUpPart& part : parts) {
    part.keeps_sum = true;
    part.gpus = 2;
    part.settings.push_back({std::string(saver::allowed_key), "5", "command line"});
    lowered_gpus += part.host + "-0,";
  }
  std::vector<store::Setting>& leader = parts[14].settings;
  leader.push_back({fmt::format("{}all", saver::gpus_key), lowered_gpus + "none", "found"});
  for (int number = 0; number < 30; ++number) {
    saving::Round round;
    for (const int half : {0, 1}) {
      const double begin = number + 0.5 * half, joules = 90 + 10 * half + std::sin(begin);
      const saving::Energy energy{joules, joules / 2, 0};
      const saving::NodeWindow node{"b00t", begin,  begin, begin + 0.5, 5,      5,
                                    energy, energy, 0.1,   0.1,         {0, 0}, {200}};
      round.push_back({half == 0, std::vector(parts.size(), node)});
    }
    leader.push_back(saver::round_setting(number, round));
  }
  write(parts);
  const run::Run sampled = load_run(record(), Basis::sampled);
  ASSERT_TRUE(sampled.sample);
  const saver::Proof proof = saving_proof(sampled).value();
  EXPECT_NEAR(proof.measured_joules, 40 * 2 * 6000, 1e-6);
  EXPECT_EQ(saved_text(proof), saved_text(saving_proof(load_run(record())).value()));
  int devices = 0;
  each_node_in_detail(sampled, [&](const Node& node) { devices += int(node.series.size()); });
  EXPECT_EQ(devices, 40 * 3);
}

TEST_F(SeveralNodes, AWriterRenewsItsSum) {
  MadeUpDays job({.record = {.folder = folder_.path(),
                             .name = "llama",
                             .version = PARAJOULE_VERSION,
                             .command = "torchrun train.py",
                             .summarise = node_sum_data},
                  .gpus = 2,
                  .nodes = 20,
                  .hertz = 1});
  const auto stored = [&] {
    EXPECT_TRUE(store::read_node_sum(job.record().path()));
    return load_node_sum(job.record().path());
  };
  for (const double seconds : {30, 150}) {
    job.train(seconds);
    job.record().write();
    EXPECT_EQ(stored().part.standing, store::Standing::running);
    EXPECT_EQ(stored().ranks.at(1).steps, job.steps());
  }
  job.finish(3);
  EXPECT_EQ(stored().part.standing, store::Standing::failed);
  EXPECT_NEAR(stored().node.account.totals.measured->energy().value / job.joules(), 1, 1e-4);
}

}  // namespace several_nodes_test
}  // namespace parajoule::run

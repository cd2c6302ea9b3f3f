#include "metering/measure/roll_call.h"

#include <atomic>
#include <fstream>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/testing/test_record.h"

namespace parajoule::measure {
namespace roll_call_test {

using std::filesystem::path;

class RollCall : public testing::Test {
 protected:
  /// The file's time is in the future, so it counts as being written however long the test takes.
  path finished_part(const store::Record::Options::Part& part,
                     const std::vector<store::Setting>& settings) const {
    store::Record::Options options = store::options_in(folder_);
    options.kind = store::Kind::measure;
    options.part = part;
    store::Record record(options);
    record.add(store::Node{0, fmt::to_string(part.node), "host", 1, 1});
    for (const store::Setting& setting : settings) record.add(setting);
    record.finish(store::State::done);
    set_time(record.path(), std::chrono::hours(1));
    return record.path();
  }

  path part_of_srun(int node, int nodes) const {
    const std::string count = fmt::to_string(nodes);
    return finished_part(
        {"abcdefgh", node},
        {{"tasks", "1", "found"}, {"tasks_of_job", count, "found"}, {"nodes", count, "found"}});
  }

  Launch join(int least_nodes = 20) const {
    return join_launch(folder_.path(), "llama", least_nodes,
                       [] { return EarlierRun{"previous", "7 previous.0.db"}; });
  }

  static void set_time(const path& file, std::chrono::hours later) {
    std::filesystem::last_write_time(file, std::chrono::file_clock::now() + later);
  }
  void set_all_times(std::chrono::hours later) const {
    for (const auto& file : std::filesystem::recursive_directory_iterator(folder_.path()))
      set_time(file.path(), later);
  }

  store::TemporaryFolder folder_;
};

TEST_F(RollCall, OfNodesThatEndTogetherOneTells) {
  constexpr int nodes = 8;
  std::vector<path> parts;
  for (int node = 0; node < nodes; ++node) parts.push_back(part_of_srun(node, nodes));
  std::atomic<int> summaries = 0;
  {
    std::vector<std::jthread> threads;
    for (const path& part : parts)
      threads.emplace_back([&summaries, &part] { summaries += end_node(part).record ? 1 : 0; });
  }
  EXPECT_EQ(summaries, 1);
  EXPECT_THAT(folder_.names(), testing::ElementsAre(testing::EndsWith("-mlp-abcdefgh.db")));
}

TEST_F(RollCall, APartThatAnotherNodeIsJustMakingHasNotEnded) {
  std::ofstream(folder_.path() / "abcdefgh.1.db") << "";
  set_all_times(std::chrono::hours(1));
  const NodeEnding ending = end_node(part_of_srun(0, 2));
  EXPECT_FALSE(ending.record);
  EXPECT_THAT(ending.message, testing::HasSubstr("1 of 2 tasks"));
}

TEST_F(RollCall, ANodeThatWasTakenForDeadDoesNotTellAgain) {
  const path silent = part_of_srun(0, 2);
  set_time(silent, std::chrono::hours(-1));
  EXPECT_TRUE(end_node(part_of_srun(1, 2)).record);
  const NodeEnding ending = end_node(silent);
  EXPECT_FALSE(ending.record);
  EXPECT_THAT(ending.message, testing::HasSubstr("runs show abcdefgh"));
}

TEST_F(RollCall, TheLastNodeTellsAlsoIfAnotherHasOnlyJustDied) {
  const path dead = part_of_srun(0, 2), last = part_of_srun(1, 2);
  for (const path& part : {dead, last}) set_time(part, std::chrono::hours(0));
  std::filesystem::last_write_time(dead, std::chrono::file_clock::now() - std::chrono::seconds(1));
  EXPECT_TRUE(end_node(last).record);
  EXPECT_GT(*store::last_written(last) - *store::last_written(dead), store::longest_write_pause);
}

TEST_F(RollCall, NodesJoinTheRunThatIsBeingWritten) {
  const Launch first = join();
  std::set<int> numbers = {first.part.node};
  for (int node = 1; node < 20; ++node) {
    set_all_times(std::chrono::hours(1));
    const Launch later = join();
    EXPECT_EQ(later.part.id, first.part.id);
    EXPECT_EQ(later.continues.value().id, "previous");
    EXPECT_EQ(later.continues.value().continued_at, "7 previous.0.db");
    EXPECT_TRUE(numbers.insert(later.part.node).second);
  }
}

TEST_F(RollCall, ALaunchAfterADeadOrFinishedRunBeginsAnother) {
  const Launch dead = join();
  set_all_times(std::chrono::hours(-1));
  const Launch next = join();
  EXPECT_NE(next.part.id, dead.part.id);
  EXPECT_TRUE(
      end_node(finished_part(next.part, {{std::string(roll_key), next.roll, "record"}})).record);
  EXPECT_THAT(join().part.id, testing::AllOf(testing::Ne(dead.part.id), testing::Ne(next.part.id)));
}

TEST_F(RollCall, ALaunchRightAfterAKillBeginsAnotherRun) {
  const Launch killed = join(1);
  set_all_times(std::chrono::hours(-1));
  std::filesystem::last_write_time(finished_part(killed.part, {}),
                                   std::chrono::file_clock::now() - std::chrono::seconds(2));
  EXPECT_NE(join(1).part.id, killed.part.id);
}

TEST_F(RollCall, ARunTakesNoNodeOnceOneHasEndedWell) {
  for (const std::string status : {"1", "0"}) {
    const Launch first = join(), slow = join();
    ASSERT_EQ(first.part.id, slow.part.id);
    finished_part(slow.part, {});
    end_node(finished_part(
        first.part, {{std::string(roll_key), first.roll, "record"}, {"status", status, "found"}}));
    EXPECT_EQ(join().part.id == first.part.id, status == "1");
  }
}

}  // namespace roll_call_test
}  // namespace parajoule::measure

#include "training/train/checkpoint.h"

#include <cerrno>
#include <fstream>
#include <mutex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/seed.h"
#include "parallel/comm/solo.h"
#include "parallel/comm/threads.h"
#include "training/testing/failing_disk.h"
#include "training/train/weights.h"

namespace parajoule::train {
namespace checkpoint_test {

namespace fs = std::filesystem;
using base::Archive;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class CheckpointFolder : public testing::Test {
 protected:
  CheckpointFolder() {
    std::string pattern = fs::temp_directory_path() / "checkpoints-XXXXXX";
    folder_ = ::mkdtemp(pattern.data());
  }
  ~CheckpointFolder() override {
    failing_disk::heal();
    fs::remove_all(folder_);
  }

  std::vector<std::string> names(const fs::path& below = {}) const {
    std::vector<std::string> names;
    for (const auto& entry : fs::directory_iterator(folder_ / below)) {
      names.push_back(entry.path().filename());
    }
    return names;
  }

  fs::path folder_;
};

Archive state(std::int64_t number, std::string_view whose) {
  std::vector<float> weights(500);
  base::Stream random{std::uint64_t(number), std::uint64_t(whose.size())};
  for (float& weight : weights) weight = float(random.normal());
  Archive archive;
  archive.put("whose", whose);
  archive.put("number", number);
  archive.put("weights", base::Vector(std::span(weights)));
  return archive;
}

Archive own_state(std::int64_t number, int rank) {
  return state(number, "rank " + std::string(std::size_t(rank), '|'));
}

Checkpoint of_one(std::int64_t number) {
  return {.number = number, .shared = state(number, "all"), .own = {}};
}

Checkpoint of_many(std::int64_t number, int rank) {
  return {.number = number, .shared = state(number, "all"), .own = own_state(number, rank)};
}

void flip_a_bit(const fs::path& file) {
  std::fstream bytes(file, std::ios::binary | std::ios::in | std::ios::out);
  const auto middle = std::streamoff(fs::file_size(file) / 2);
  bytes.seekg(middle);
  const char right = char(bytes.get());
  bytes.seekp(middle).put(char(right ^ 1));
}

TEST_F(CheckpointFolder, IsMadeAndEmptyAtFirst) {
  comm::Solo world;
  Checkpoints checkpoints(folder_ / "a" / "b", world);
  EXPECT_FALSE(checkpoints.restore());
  EXPECT_TRUE(fs::is_directory(folder_ / "a" / "b"));
}

TEST_F(CheckpointFolder, CannotBeAFile) {
  std::ofstream(folder_ / "file") << "x";
  comm::Solo world;
  try {
    Checkpoints(folder_ / "file" / "checkpoints", world);
    FAIL() << "made";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::environment);
    EXPECT_THAT(error.what(), HasSubstr("checkpoints"));
  }
}

TEST_F(CheckpointFolder, GivesBackTheNewestAndKeepsTwo) {
  comm::Solo world;
  {
    Checkpoints checkpoints(folder_, world);
    // 9 and 10: numbers, not words, decide what is newest.
    for (std::int64_t number : {0, 8, 9, 10}) checkpoints.save(of_one(number));
  }
  EXPECT_THAT(names(), UnorderedElementsAre("9.ckpt", "10.ckpt"));
  Checkpoints checkpoints(folder_, world);
  const auto restored = checkpoints.restore();
  ASSERT_TRUE(restored);
  EXPECT_EQ(restored->checkpoint.number, 10);
  EXPECT_EQ(restored->checkpoint.shared.entries(), state(10, "all").entries());
  EXPECT_FALSE(restored->checkpoint.own);
  EXPECT_EQ(restored->ranks_with_own, 0);
  EXPECT_THAT(restored->skipped, IsEmpty());
}

TEST_F(CheckpointFolder, GivesEachRankItsOwn) {
  comm::Threads(3).run([&](comm::Communicator& world) {
    Checkpoints checkpoints(folder_, world);
    for (std::int64_t number : {1, 2, 3}) checkpoints.save(of_many(number, world.rank()));
  });
  EXPECT_THAT(names(),
              UnorderedElementsAre("2.ckpt", "2.rank0.ckpt", "2.rank1.ckpt", "2.rank2.ckpt",
                                   "3.ckpt", "3.rank0.ckpt", "3.rank1.ckpt", "3.rank2.ckpt"));
  for (int ranks : {1, 3, 5}) {
    comm::Threads(ranks).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_, world);
      const auto restored = checkpoints.restore();
      ASSERT_TRUE(restored);
      EXPECT_EQ(restored->checkpoint.number, 3);
      EXPECT_EQ(restored->checkpoint.shared.entries(), state(3, "all").entries());
      EXPECT_EQ(restored->ranks_with_own, 3);
      ASSERT_EQ(restored->checkpoint.own.has_value(), ranks == 3);
      if (!restored->checkpoint.own) return;
      EXPECT_EQ(restored->checkpoint.own->entries(), own_state(3, world.rank()).entries());
    });
  }
}

TEST_F(CheckpointFolder, PassesOverADamagedSetAndSaysSo) {
  for (const std::string damaged : {"3.ckpt", "3.rank1.ckpt"}) {
    comm::Threads(2).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_, world);
      for (std::int64_t number : {2, 3}) checkpoints.save(of_many(number, world.rank()));
    });
    flip_a_bit(folder_ / damaged);
    comm::Threads(2).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_, world);
      const auto restored = checkpoints.restore();
      ASSERT_TRUE(restored);
      EXPECT_EQ(restored->checkpoint.number, 2);
      if (world.rank() == 0) {
        EXPECT_THAT(restored->skipped,
                    ElementsAre(AllOf(HasSubstr(damaged), HasSubstr("is damaged"))));
      }
      checkpoints.save(of_many(3, world.rank()));
      EXPECT_EQ(checkpoints.restore()->checkpoint.number, 3);
    });
    EXPECT_TRUE(fs::exists(folder_ / "3.ckpt.broken"));
    fs::remove_all(folder_);
  }
}

/// Three hosts with a folder each, which have saved the checkpoints 1 to 3 as ranks 0 to 2.
class OwnFolders : public CheckpointFolder {
 protected:
  OwnFolders() {
    on("abc", [](Checkpoints& checkpoints, int rank) {
      for (std::int64_t number : {1, 2, 3}) checkpoints.save(of_many(number, rank));
    });
  }

  /// `hosts` has a letter for each rank.
  void on(std::string_view hosts, const std::function<void(Checkpoints&, int)>& body) const {
    comm::Threads(int(hosts.size())).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_ / hosts.substr(std::size_t(world.rank()), 1), world);
      body(checkpoints, world.rank());
    });
  }

  /// Expects all ranks to get the checkpoint `number`, and returns what was skipped.
  std::vector<std::string> resume(std::string_view hosts, std::int64_t number) const {
    std::vector<std::string> skipped;
    on(hosts, [&](Checkpoints& checkpoints, int rank) {
      const auto restored = checkpoints.restore().value();
      if (rank == 0) skipped = restored.skipped;
      EXPECT_TRUE(restored.checkpoint.shared.entries() == state(number, "all").entries()) << hosts;
      if (restored.ranks_with_own != std::ssize(hosts)) return;
      EXPECT_TRUE(restored.checkpoint.own.value().entries() == own_state(number, rank).entries());
    });
    return skipped;
  }
};

TEST_F(OwnFolders, ResumeInAnyOrderAndWithOtherRanks) {
  for (const char* hosts : {"abc", "cab", "bac", "ba", "dcba"})
    EXPECT_THAT(resume(hosts, 3), IsEmpty());
}

TEST_F(OwnFolders, AreAllCleaned) {
  on("cab", [](Checkpoints& checkpoints, int rank) { checkpoints.save(of_many(4, rank)); });
  EXPECT_THAT(names("a"), UnorderedElementsAre("3.ckpt", "3.rank0.ckpt", "4.rank1.ckpt"));
  EXPECT_THAT(names("b"), UnorderedElementsAre("3.rank1.ckpt", "4.rank2.ckpt"));
  EXPECT_THAT(names("c"), UnorderedElementsAre("3.rank2.ckpt", "4.ckpt", "4.rank0.ckpt"));
}

TEST_F(OwnFolders, PassOverASetWithAFileDamagedMissingOrOfAnotherRun) {
  const fs::path part = folder_ / "b/3.rank1.ckpt";
  const auto expect_skipped = [&](const char* where, const char* why) {
    EXPECT_THAT(resume("abc", 2),
                ElementsAre(AllOf(HasSubstr("3.rank1.ckpt"), HasSubstr(where), HasSubstr(why))));
    fs::rename(folder_ / "a/3.ckpt.broken", folder_ / "a/3.ckpt");
  };
  flip_a_bit(part);
  expect_skipped("host of rank 1", "is damaged");
  fs::remove(part);
  expect_skipped("this run's hosts", "is on none");
  fs::copy_file(folder_ / "b/2.rank1.ckpt", part);
  expect_skipped("host of rank 1", "is not the file that");
}

TEST_F(OwnFolders, NeedTheFileOfAHostThatIsGoneAndTakeItFromAnyOther) {
  EXPECT_THAT([&] { resume("abd", 3); }, testing::Throws<base::Error>());
  fs::rename(folder_ / "c/3.rank2.ckpt", folder_ / "b/3.rank2.ckpt");
  EXPECT_THAT(resume("abd", 3), IsEmpty());
}

TEST_F(OwnFolders, TakeWhatARankSavedAloneOnlyIfNothingElseIsAsNew) {
  on("abc", [](Checkpoints& checkpoints, int rank) {
    EXPECT_EQ(checkpoints.save_alone(of_one(3)).has_value(), rank != 0);
  });
  on("abc", [](Checkpoints& checkpoints, int) {
    EXPECT_EQ(checkpoints.restore().value().ranks_with_own, 3);
  });
  resume("db", 3);
  on("ab", [](Checkpoints& checkpoints, int rank) { checkpoints.save_alone(of_one(4 + rank)); });
  resume("abc", 5);
  on("abc", [](Checkpoints& checkpoints, int) { checkpoints.save(of_one(6)); });
  EXPECT_THAT(names("a"), UnorderedElementsAre("3.ckpt", "3.rank0.ckpt", "6.ckpt"));
}

TEST_F(OwnFolders, PreferAWholeCheckpointToARescueFileThatGainsTooLittle) {
  const auto lose_a_rank = [&](base::Seconds least_gain) {
    on("abc", [&](Checkpoints& checkpoints, int rank) {
      EXPECT_EQ(checkpoints.restore().value().checkpoint.number, 3);
      if (rank == 1) checkpoints.save_alone(of_one(4), least_gain);
    });
  };
  lose_a_rank(std::chrono::hours(1));
  for (const char* without_a_part : {"abd", "dbc"})
    on(without_a_part, [](Checkpoints& checkpoints, int) {
      EXPECT_EQ(checkpoints.restore().value().checkpoint.number, 4);
    });
  EXPECT_THAT(resume("abc", 3), IsEmpty());
  EXPECT_THAT(names("b"), UnorderedElementsAre("2.rank1.ckpt", "3.rank1.ckpt"));
  lose_a_rank(base::Seconds(0));
  resume("abc", 4);
}

TEST_F(OwnFolders, GiveTheBestWeightsToANewRank0) {
  Best(folder_ / "a").keep({}, 0.25, 1);
  Best(folder_ / "b").keep({}, 0.5, 0);
  comm::Threads(3).run([&](comm::Communicator& world) {
    collect_best(folder_ / std::string(1, "cba"[world.rank()]), world);
  });
  EXPECT_EQ(read_archive(folder_ / "c/best.ckpt").number("loss"), 0.25);
}

TEST_F(CheckpointFolder, DoesNotStartAnewInSilence) {
  {
    comm::Solo world;
    Checkpoints(folder_, world).save(of_one(5));
  }
  flip_a_bit(folder_ / "5.ckpt");
  for (int round = 0; round < 2; ++round) {  // and not the second time either
    std::mutex mutex;
    std::map<int, base::Fault> faults;
    comm::Threads(2).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_, world);
      try {
        (void)checkpoints.restore();
      } catch (const base::Error& error) {
        const std::lock_guard lock(mutex);
        faults.emplace(world.rank(), error.fault);
        if (world.rank() == 0) {
          EXPECT_THAT(error.what(), AllOf(HasSubstr("5.ckpt"), HasSubstr("start from scratch")));
        }
      }
    });
    EXPECT_THAT(faults, ElementsAre(testing::Pair(0, base::Fault::input),
                                    testing::Pair(1, base::Fault::peer)));
  }
}

TEST_F(CheckpointFolder, RefusesTheFolderOfAnotherRun) {
  comm::Solo world;
  Checkpoints(folder_, world).save(of_one(100));
  try {
    Checkpoints(folder_, world).save(of_one(5));
    FAIL() << "saved";
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_THAT(error.what(), AllOf(HasSubstr("checkpoint 100"), HasSubstr("newer than 5")));
  }
  EXPECT_THAT(names(), ElementsAre("100.ckpt"));
}

TEST_F(CheckpointFolder, DoesNotWriteOneStepTwice) {
  comm::Solo world;
  Checkpoints checkpoints(folder_, world);
  checkpoints.save(of_one(4));
  failing_disk::heal();
  checkpoints.save(of_one(4));
  EXPECT_THAT(failing_disk::calls(), IsEmpty());
  Checkpoints again(folder_, world);
  (void)again.restore();
  again.save(of_one(4));
  EXPECT_THAT(failing_disk::calls(), IsEmpty());
  again.save(of_one(5));
  EXPECT_THAT(failing_disk::calls(), testing::Not(IsEmpty()));
}

// All ranks share the disk of the test program, so only rank 0, which writes the shared file last,
// sees it full here: the parts of both are 2 x length.
TEST_F(CheckpointFolder, AFullDiskEndsTheSaveOnAllRanksAndLeavesTheOldOne) {
  comm::Threads(2).run([&](comm::Communicator& world) {
    Checkpoints checkpoints(folder_, world);
    checkpoints.save(of_many(1, world.rank()));
  });
  for (std::int64_t room : {0, 1000, 4000, 6000, 7000}) {
    failing_disk::fill_at(room, ENOSPC);
    std::mutex mutex;
    std::vector<base::Fault> faults;
    comm::Threads(2).run([&](comm::Communicator& world) {
      Checkpoints checkpoints(folder_, world);
      try {
        checkpoints.save(of_many(2, world.rank()));
      } catch (const base::Error& error) {
        const std::lock_guard lock(mutex);
        faults.push_back(error.fault);
      }
    });
    failing_disk::heal();
    EXPECT_EQ(faults.size(), 2) << room;
    EXPECT_THAT(faults, testing::Contains(base::Fault::environment));
    EXPECT_THAT(names(), UnorderedElementsAre("1.ckpt", "1.rank0.ckpt", "1.rank1.ckpt"));
  }
}

// A quota that is full for a while: training goes on, and the next checkpoint is written.
TEST_F(CheckpointFolder, OneThatCanWaitCostsNoRunIfItCannotBeWritten) {
  std::mutex mutex;
  std::vector<std::string> told;
  comm::Threads(2).run([&](comm::Communicator& world) {
    Checkpoints checkpoints(folder_, world);
    checkpoints.on_unwritten([&](std::string_view why) {
      const std::lock_guard lock(mutex);
      told.emplace_back(why);
    });
    checkpoints.save(of_many(1, world.rank()));
    world.barrier();
    if (world.rank() == 0) failing_disk::fill_at(6000, EDQUOT);
    world.barrier();
    checkpoints.save(of_many(2, world.rank()), Checkpoints::Need::later);
    world.barrier();
    if (world.rank() == 0) {
      EXPECT_THAT(names(), UnorderedElementsAre("1.ckpt", "1.rank0.ckpt", "1.rank1.ckpt"));
      failing_disk::heal();
    }
    world.barrier();
    checkpoints.save(of_many(3, world.rank()), Checkpoints::Need::later);
    EXPECT_EQ(checkpoints.restore()->checkpoint.number, 3);
  });
  EXPECT_THAT(told, ElementsAre(HasSubstr("quota")));
}

TEST_F(CheckpointFolder, TheLastOfARunIsTriedAgain) {
  comm::Solo world;
  Checkpoints checkpoints(folder_, world);
  std::vector<std::string> told;
  checkpoints.on_unwritten([&](std::string_view why) {
    told.emplace_back(why);
    failing_disk::heal();
  });
  failing_disk::fill_at(100, EIO);
  checkpoints.save(of_many(5, 0));
  EXPECT_THAT(told, ElementsAre(HasSubstr("5.")));
  EXPECT_EQ(checkpoints.restore()->checkpoint.shared.entries(), state(5, "all").entries());
}

TEST_F(CheckpointFolder, AFailureBeforeTheCommitLeavesTheOldOne) {
  comm::Threads(2).run([&](comm::Communicator& world) {
    Checkpoints checkpoints(folder_, world);
    checkpoints.save(of_many(1, world.rank()));
    checkpoints.before_commit([] { throw base::Error(base::Fault::bug, "asked for"); });
    EXPECT_THROW(checkpoints.save(of_many(2, world.rank())), base::Error);
    EXPECT_EQ(checkpoints.restore()->checkpoint.number, 1);
  });
  EXPECT_THAT(names(), UnorderedElementsAre("1.ckpt", "1.rank0.ckpt", "1.rank1.ckpt"));
}

// Saves the checkpoint `number` with a part of its own, killed at `tick` of its disk, or never.
int status_of_save(const fs::path& folder, std::int64_t number, std::int64_t tick) {
  const pid_t child = fork();
  if (child == 0) {
    comm::Solo world;
    Checkpoints checkpoints(folder, world);
    failing_disk::kill_at(tick);
    checkpoints.save(of_many(number, 0));
    _exit(0);
  }
  int status = 0;
  waitpid(child, &status, 0);
  return status;
}

TEST_F(CheckpointFolder, AKilledRunFindsTheOldSetOrTheNew) {
  comm::Solo world;
  std::int64_t number = 2;
  {
    Checkpoints checkpoints(folder_, world);
    for (std::int64_t first : {1, 2}) checkpoints.save(of_many(first, 0));
  }
  failing_disk::heal();
  Checkpoints(folder_, world).save(of_many(++number, 0));
  const std::int64_t length = failing_disk::ticks();
  base::Stream random{1};
  for (int round = 0; round < 60; ++round) {
    // Fifty moments anywhere, and the last ten one by one: the removal of the old set.
    const std::int64_t at =
        round < 50 ? std::int64_t(random.below(std::uint64_t(length))) : length - (round - 49);
    const int status = status_of_save(folder_, number + 1, at);
    ASSERT_TRUE(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) << at;
    Checkpoints checkpoints(folder_, world);
    const auto restored = checkpoints.restore();
    ASSERT_TRUE(restored) << at;
    const std::int64_t found = restored->checkpoint.number;
    EXPECT_TRUE(found == number || found == number + 1) << found << " after " << number;
    EXPECT_EQ(restored->checkpoint.shared.entries(), state(found, "all").entries());
    EXPECT_EQ(restored->checkpoint.own->entries(), own_state(found, 0).entries());
    EXPECT_THAT(restored->skipped, IsEmpty());
    number = found;
  }
  Checkpoints checkpoints(folder_, world);
  for (int more = 0; more < 2; ++more) checkpoints.save(of_many(++number, 0));
  EXPECT_EQ(names().size(), 4) << "what killed runs have left is removed";
}

}  // namespace checkpoint_test
}  // namespace parajoule::train

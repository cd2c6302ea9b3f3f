#include "parallel/comm/shared_memory/rank_files.h"

#include <gmock/gmock.h>
#include <unistd.h>

namespace parajoule::comm {
namespace rank_files_test {

TEST(RankFiles, AreSeenByTheirRunUntilTheOwnerRemovesThem) {
  const std::string run = "test" + std::to_string(getpid());
  const RankFiles peer("/dev/shm", run), stranger("/dev/shm", run + "x");
  {
    RankFiles files("/dev/shm", run);
    files.create(1, 2);
    EXPECT_EQ(files.open(1), files.open(1));
    EXPECT_TRUE(std::filesystem::exists("/dev/shm/parajoule-" + run + "-1"));
    EXPECT_NE(peer.open(1), nullptr);
    EXPECT_EQ(peer.open(0), nullptr);
    EXPECT_EQ(stranger.open(1), nullptr);
  }
  EXPECT_EQ(peer.open(1), nullptr);
}

TEST(RanksLike, HaveTheSameEntry) {
  EXPECT_THAT(ranks_like(std::vector{5, 7, 5, 9}, 2), testing::ElementsAre(0, 2));
}

}  // namespace rank_files_test
}  // namespace parajoule::comm

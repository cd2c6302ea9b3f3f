#include "parallel/comm/shared_memory/segment.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

namespace parajoule::comm {
namespace segment_test {

constexpr std::size_t mebibyte = std::size_t(1) << 20;

TEST(Segment, OfAllRanksTakeAQuarterOfTheAddressesAtMost) {
  constexpr std::size_t limit = 8000 * mebibyte;
  EXPECT_EQ(within(limit, 23552 * mebibyte, 1), 2000 * mebibyte);
  EXPECT_EQ(within(limit, 4096 * mebibyte, 4), 500 * mebibyte);
  EXPECT_EQ(within(limit + 3, 4096 * mebibyte, 3), 666 * mebibyte);  // whole mebibytes
}

TEST(Segment, IsNoLargerThanWanted) {
  EXPECT_EQ(within(std::size_t(1) << 46, 4096 * mebibyte, 4), 4096 * mebibyte);
}

TEST(Segment, HasWhatARankNeedsToBegin) {
  EXPECT_EQ(within(100 * mebibyte, 4096 * mebibyte, 64), 16 * mebibyte);
}

/// A rank that makes its file and then waits until it is killed.
class Rank {
 public:
  explicit Rank(const std::filesystem::path& file) {
    int ready[2];
    EXPECT_EQ(pipe(ready), 0);
    process_ = fork();
    if (process_ == 0) {
      const auto segment = Segment::create(file, mebibyte);
      [[maybe_unused]] const auto told = write(ready[1], "1", 1);
      while (true) pause();
    }
    close(ready[1]);
    char made = 0;
    EXPECT_EQ(read(ready[0], &made, 1), 1);
    close(ready[0]);
  }
  ~Rank() { end(); }
  Rank(const Rank&) = delete;

  void end() {
    if (process_ <= 0) return;
    kill(process_, SIGKILL);
    waitpid(std::exchange(process_, 0), nullptr, 0);
  }

 private:
  pid_t process_ = 0;
};

TEST(Segment, OfARankThatWasKilledIsRemovedAndNoOther) {
  std::string folder = std::filesystem::temp_directory_path() / "parajoule-test-XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  const std::filesystem::path file = folder + "/parajoule-0123456789abcdef-12";
  const std::filesystem::path other = folder + "/parajoule-of-a-user-12";
  std::ofstream(other) << "text";
  Rank rank(file);
  remove_abandoned(folder);
  EXPECT_TRUE(std::filesystem::exists(file));
  EXPECT_FALSE(std::filesystem::exists(file.string() + ".new"));
  rank.end();
  remove_abandoned(folder);
  EXPECT_FALSE(std::filesystem::exists(file));
  EXPECT_TRUE(std::filesystem::exists(other));
  std::filesystem::remove_all(folder);
}

}  // namespace segment_test
}  // namespace parajoule::comm

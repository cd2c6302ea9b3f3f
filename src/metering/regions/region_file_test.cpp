#include "metering/regions/region_file.h"

#include <algorithm>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "metering/testing/made_up_tree.h"

namespace parajoule::regions::region_file_test {

namespace fs = std::filesystem;
using base::Seconds;

struct RegionFileTest : testing::Test {
  /// Returns how many regions were written before the first was dropped.
  int fill() {
    const std::string name(1000, 'x');
    int count = 0;
    for (; count < 20'000 && file.begin(2, Seconds(1), name); ++count) file.end(2, Seconds(1));
    return count;
  }

  meter::MadeUpTree tree;
  std::unique_ptr<RegionFile> made = RegionFile::make(tree.root(), Seconds(0));
  RegionFile& file = *made;
  fs::path path = fs::directory_iterator(tree.root())->path();
  base::Descriptor reader{::open(path.c_str(), O_RDWR | O_CLOEXEC)};
};

TEST_F(RegionFileTest, DropsWholeRegionsAtTheBoundAndGoesOnAfterwards) {
  fs::create_directory(tree.root() / "freed");
  ASSERT_TRUE(file.begin(1, Seconds(1), "outer"));
  EXPECT_GT(fill(), 80);
  EXPECT_EQ(fill(), 0);
  file.end(1, Seconds(2));
  const std::string text = base::read_all(reader);
  EXPECT_LE(text.size(), 16U << 20U);
  EXPECT_EQ(text.find('W'), text.rfind("\nW some regions") + 1);
  EXPECT_TRUE(text.ends_with("full\nE 1 2.000000000\n"));
  if (::fallocate(reader, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, std::ssize(text)) != 0)
    GTEST_SKIP() << "this file system has no holes";
  EXPECT_TRUE(file.begin(3, Seconds(3), std::string(1000, ' ')));
}

TEST_F(RegionFileTest, IsLockedUntilItIsClosedAndItsNameIsNotReused) {
  EXPECT_NE(::flock(reader, LOCK_EX | LOCK_NB), 0);
  file.close();
  EXPECT_EQ(::flock(reader, LOCK_EX | LOCK_NB), 0);
  fs::remove(path);
  EXPECT_TRUE(RegionFile::make(tree.root(), Seconds(0)));
  EXPECT_FALSE(fs::exists(path));
}

TEST_F(RegionFileTest, StopsWhenItIsRemovedUntilTheFolderIsRestored) {
  fs::remove(path);
  EXPECT_LT(fill(), 4);
  fs::create_directory(tree.root() / "restored");
  EXPECT_TRUE(file.begin(3, Seconds(3), std::string(1000, ' ')));
}

TEST_F(RegionFileTest, StaysBelowTheLimitOfFileSizes) {
  rlimit before{};
  ::getrlimit(RLIMIT_FSIZE, &before);
  const rlimit low{20'000, before.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &low);
  const int count = fill();
  ::setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_EQ(std::ranges::count(base::read_all(reader), 'E'), count);
}

TEST_F(RegionFileTest, ProcessesInACrowdedFolderShareOneWarning) {
  fs::create_directory(tree.root() / "freed");
  for (int i = 0; i < 4096; ++i) fs::create_hard_link(path, tree.root() / std::to_string(i));
  for (int i = 0; i < 2; ++i)
    EXPECT_FALSE(RegionFile::make(tree.root(), Seconds(0))->begin(1, Seconds(0), "x"));
  const base::Descriptor shared(::open((tree.root() / "dropped").c_str(), O_RDONLY | O_CLOEXEC));
  EXPECT_EQ(std::ranges::count(base::read_all(shared), 'W'), 1);
}

}  // namespace parajoule::regions::region_file_test

#include "base/file_kind.h"

#include <gtest/gtest.h>

namespace parajoule::base::file_kind_test {

using namespace std::string_view_literals;

TEST(FileKind, AnObstacleIsNamedWithTheWayOut) {
  EXPECT_EQ(file_format("\x1f\x8b\x08").obstacle, "is compressed: unpack it first (gunzip)");
  EXPECT_EQ(file_format("version https://git-lfs.github.com/spec/v1\n").obstacle,
            "is a pointer of Git LFS; run `git lfs pull`");
  for (const char* plain : {"", "a,b\n", "\xEF\xBB\xBFseries", "\x89HDF\r\n\x1a\n"})
    EXPECT_EQ(file_format(plain).obstacle, "") << plain;
}

TEST(FileKind, SimilarBeginningsAreToldApart) {
  EXPECT_EQ(file_format("\x80\2\0\0\0\0\0\0{\"wte\""sv).kind, FileKind::safetensors);
  EXPECT_EQ(file_format("\x80\2}q").kind, FileKind::pickle);
  EXPECT_EQ(file_format("\1\0\0\0\2\0\0\0{\"\0\0"sv).kind, FileKind::unknown);  // three uint32
  EXPECT_EQ(file_format("\xef\xbb\xbf\r\n{ \"text\"").kind, FileKind::json_lines);
  EXPECT_EQ(file_format("BZh91AY&SY").kind, FileKind::compressed);
  EXPECT_EQ(file_format("BZh stands for").kind, FileKind::unknown);
  EXPECT_EQ(file_format("{\\rtf1").kind, FileKind::unknown);
}

}  // namespace parajoule::base::file_kind_test

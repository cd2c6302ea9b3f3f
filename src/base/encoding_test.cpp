#include "base/encoding.h"

#include <gtest/gtest.h>

namespace parajoule::base {
namespace encoding_test {

using namespace std::string_view_literals;

std::string read(std::string_view bytes) {
  std::string own;
  return std::string(as_utf8(bytes, own));
}

// The bytes are those that `iconv -f UTF-8 -t ENCODING` gives.
TEST(Encoding, TextOfEachIsUtf8) {
  EXPECT_EQ(read("\xEF\xBB\xBF"
                 "Büro\n"),
            "Büro\n");
  EXPECT_EQ(read("B\xFCro \x80 5\n"), "Büro € 5\n");
  EXPECT_EQ(read("\xFF\xFE"
                 "B\0\xFC\0r\0o\0\n\0"sv),
            "Büro\n");
  EXPECT_EQ(read("\xFE\xFF\0B\0\xFC\0r\0o\0\n"sv), "Büro\n");
  EXPECT_EQ(read("\xFF\xFE\x3D\xD8\x00\xDE"sv), "\U0001F600");
}

TEST(Encoding, WhatStandsForNoCharacterIsReplaced) {
  EXPECT_EQ(read("\x81\x80\x81"), "\uFFFD€\uFFFD");
  EXPECT_EQ(read("\xFF\xFE\x3D\xD8x\0\0\xDE"sv), "\uFFFDx\uFFFD");
  EXPECT_EQ(read("\xFE\xFF\xD8\x3D\0x"sv), "\uFFFDx");
}

TEST(Encoding, HalfACharacterAtTheEndIsLeftOut) {
  EXPECT_EQ(read("\xFF\xFEx\0y"sv), "x");
  EXPECT_EQ(read("\xFF\xFEx\0\x3D\xD8"sv), "x");
}

TEST(Encoding, OneByteOfWindowsIsFoundAnywhere) {
  for (std::size_t place = 0; place <= 20; ++place) {
    std::string own;
    const std::string ascii(20, 'a');
    EXPECT_EQ(as_utf8(std::string(ascii).insert(place, "\xB0"), own),
              std::string(ascii).insert(place, "°"));
  }
}

TEST(Encoding, Utf8IsNotCopied) {
  std::string own;
  const std::string_view text = "Büro,€\n";
  EXPECT_EQ(as_utf8(text, own).data(), text.data());
  EXPECT_TRUE(own.empty());
}

TEST(Encoding, LinesOfAnOldMacEnd) { EXPECT_EQ(read("a,b\r1,2\r"), "a,b\n1,2\n"); }

}  // namespace encoding_test
}  // namespace parajoule::base

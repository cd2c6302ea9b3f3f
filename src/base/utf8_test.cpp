#include "base/utf8.h"

#include <gtest/gtest.h>

namespace parajoule::base::utf8_test {

TEST(Utf8, KeepsWhatIsValidAndReplacesTheRestByteByByte) {
  EXPECT_EQ(valid_utf8("aé€😀"), "aé€😀");
  EXPECT_EQ(valid_utf8("a\xff\xfe z"), "a\uFFFD\uFFFD z");
  EXPECT_EQ(valid_utf8("\xc0\x80"), "\uFFFD\uFFFD");                      // an overlong zero
  EXPECT_EQ(valid_utf8("\xed\xa0\x80"), "\uFFFD\uFFFD\uFFFD");            // a surrogate
  EXPECT_EQ(valid_utf8("\xe2\x82"), "\uFFFD\uFFFD");                      // cut off in the middle
  EXPECT_EQ(valid_utf8("\xf4\x90\x80\x80"), "\uFFFD\uFFFD\uFFFD\uFFFD");  // beyond the last code
}

}  // namespace parajoule::base::utf8_test

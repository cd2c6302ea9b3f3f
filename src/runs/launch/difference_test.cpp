#include "runs/launch/difference.h"

#include <gtest/gtest.h>

namespace parajoule::launch {
namespace difference_test {

TEST(Difference, IsTheFirstKeyThatDiffers) {
  EXPECT_EQ(difference("a = 1\nb = 2\n", "a = 1\nb = 2\n"), std::nullopt);
  const auto found = difference("a = 1\nb = x = y\nc = 3\n", "a = 1\nb = x\nc = 4\n");
  ASSERT_TRUE(found);
  EXPECT_EQ(found->key, "b");
  EXPECT_EQ(found->here, "x = y");
  EXPECT_EQ(found->there, "x");
}

TEST(Difference, MayBeAKeyThatOneDoesNotHave) {
  const auto found = difference("a = 1\nc = 3\n", "a = 1\nb = 2\nc = 3\n");
  ASSERT_TRUE(found);
  EXPECT_EQ(setting_text(found->key, found->here), "no `b`");
  EXPECT_EQ(setting_text(found->key, found->there), "b = 2");
}

TEST(Difference, IsTheChoiceBeforeItsOptions) {
  const auto found =
      difference("method = synchronous\n", "local_sgd.period = 8\nmethod = local_sgd\n");
  ASSERT_TRUE(found);
  EXPECT_EQ(found->key, "method");
}

TEST(Difference, OfAllKeysIsOneLineToPaste) {
  const auto found = differences("a = 1\nb = 2\nt.c = x y\n", "a = 1\nb = 3\nd = 4\n");
  ASSERT_EQ(found.size(), 3u);
  EXPECT_EQ(found[1].key, "d");
  EXPECT_EQ(settings_to_add(found), "--set b=2 --set 't.c=x y'");
}

}  // namespace difference_test
}  // namespace parajoule::launch

#include "base/upgrade_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::base {
namespace upgrade_settings_test {

using testing::Contains;
using testing::Key;
using testing::Not;
using testing::Pair;

TEST(UpgradeSettings, OnlyTheRenamedKeysChange) {
  EXPECT_EQ(todays_key("merged.merge_bytes"), "merged.bucket_bytes");
  EXPECT_EQ(key_of_version_1("merged.bucket_bytes"), "merged.merge_bytes");
  EXPECT_EQ(key_of_version_1("method.period"), "method.period");
  EXPECT_EQ(todays_key("other.sum"), "other.sum");
  EXPECT_EQ(todays_key("checksum"), "checksum");
  EXPECT_EQ(todays_key(""), "");
}

TEST(UpgradeSettings, OnlyWhatIsMissingAndChosenIsImplied) {
  const SettingTexts implied = implied_settings(
      {{"method", "zero"}, {"zero.stage", "2"}, {"data", "images"}}, WantedKeys::all);
  EXPECT_THAT(implied, Contains(Pair("zero.microbatches", "1")));
  EXPECT_THAT(implied, Contains(Pair("images.mean", "[0.485, 0.456, 0.406]")));
  EXPECT_THAT(implied, Contains(Pair("convolutions", "libtorch")));
  for (const char* key : {"zero.stage", "method", "compression", "overlap", "local_sgd.period"})
    EXPECT_THAT(implied, Not(Contains(Key(key))));
}

TEST(UpgradeSettings, TheKeysOfTheResultLeaveOutThoseOfTheMachine) {
  const SettingTexts implied = implied_settings({{"method", "synchronous"}}, WantedKeys::of_result);
  EXPECT_THAT(implied, Contains(Pair("compression", "none")));
  EXPECT_THAT(implied, Contains(Pair("load_balancing", "fixed")));
  EXPECT_THAT(implied, Not(Contains(Key("device"))));
}

}  // namespace upgrade_settings_test
}  // namespace parajoule::base

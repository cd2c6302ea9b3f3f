#include "base/public_names.h"

#include <gtest/gtest.h>

namespace parajoule::base {
namespace public_names_test {

TEST(PublicNames, TranslateTheKeyButNotItsTable) {
  EXPECT_EQ(stored_name("merged.bucket_bytes"), "merged.merge_bytes");
  EXPECT_EQ(public_name("merged.merge_bytes"), "merged.bucket_bytes");
  EXPECT_EQ(stored_name("method.period"), "method.period");
  EXPECT_EQ(stored_name("strategy"), "strategy");
  EXPECT_EQ(public_name("checksum"), "checksum");
  EXPECT_EQ(public_name(""), "");
}

TEST(PublicNames, AHintGivesThePublicNameForATypoInEitherSpelling) {
  const Option options[] = {{"strategy", Option::Kind::word, "", ""},
                            {"seed", Option::Kind::whole, "0", ""}};
  EXPECT_EQ(key_hint("metod", options), "; did you mean 'method'?");
  EXPECT_EQ(key_hint("stratgy", options), "; did you mean 'method'?");
  EXPECT_EQ(key_hint("xyz", options), "; known: method, seed");
}

}  // namespace public_names_test
}  // namespace parajoule::base

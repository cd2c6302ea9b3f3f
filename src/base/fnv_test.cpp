#include "base/fnv.h"

#include <gtest/gtest.h>

namespace parajoule::base {
namespace fnv_test {

TEST(Fnv1a, GivesThePublishedValues) {
  EXPECT_EQ(fnv1a(""), 0xcbf29ce484222325);
  EXPECT_EQ(fnv1a("a"), 0xaf63dc4c8601ec8c);
  EXPECT_EQ(fnv1a("foobar"), 0x85944171f73967e8);
}

TEST(Fnv1a, TakesBytesAsUnsigned) { EXPECT_EQ(fnv1a("\xff"), fnv1a_round(fnv_offset_basis, 255)); }

TEST(Fnv1a, ContinuesAHash) { EXPECT_EQ(fnv1a("bar", fnv1a("foo")), fnv1a("foobar")); }

}  // namespace fnv_test
}  // namespace parajoule::base

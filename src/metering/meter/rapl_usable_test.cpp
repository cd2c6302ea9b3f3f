#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/meter/rapl.h"
#include "metering/meter/rapl_zones.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter {
namespace rapl_usable_test {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

/// A container that shows the links of powercap and hides what they lead to.
void link_to_nowhere(const MadeUpTree& tree, const std::string& id) {
  fs::create_directories(tree.root() / "sys/class/powercap");
  fs::create_symlink("../../devices/virtual/powercap/intel-rapl/" + id,
                     tree.root() / "sys/class/powercap" / id);
}

TEST(RaplInAContainer, EachHiddenZoneIsNamedWithWhatToMount) {
  const MadeUpTree tree;
  for (const char* id : {"intel-rapl", "intel-rapl:10", "intel-rapl:2", "intel-rapl:2:0"})
    link_to_nowhere(tree, id);
  const Opened opened = open_rapl(tree.options());
  EXPECT_THAT(opened.sources, IsEmpty());
  ASSERT_THAT(opened.unavailable, SizeIs(3));
  EXPECT_THAT(opened.unavailable[0].what, HasSubstr("(intel-rapl:2)"));
  EXPECT_THAT(opened.unavailable[2].what, HasSubstr("(intel-rapl:10)"));
  for (const Unavailable& zone : opened.unavailable) {
    EXPECT_EQ(zone.state, Unavailable::State::unreadable);
    EXPECT_THAT(zone.remedy, HasSubstr("/sys/devices/virtual/powercap"));
  }
}

TEST(RaplInAContainer, ZonesThatAreThereAreReadBesideHiddenOnes) {
  const MadeUpTree tree;
  tree.zone("sys/class/powercap/intel-rapl:0", "package-0", 1'000'000);
  link_to_nowhere(tree, "intel-rapl:1");
  EXPECT_THAT(hidden_rapl_zones(tree.root() / "sys"), ElementsAre("intel-rapl:1"));
  const Opened opened = open_rapl(tree.options());
  EXPECT_THAT(opened.sources, SizeIs(1));
  ASSERT_THAT(opened.unavailable, SizeIs(1));
  EXPECT_EQ(opened.unavailable[0].state, Unavailable::State::unreadable);
}

TEST(RaplOfAmd, TheCoreZoneIsThatOfOneCoreAndLeftOut) {
  const MadeUpTree tree;
  tree.write("proc/cpuinfo", "vendor_id\t: AuthenticAMD\n");
  tree.zone("sys/class/powercap/intel-rapl:0", "package-0", 130'000'000);
  tree.zone("sys/class/powercap/intel-rapl:0:0", "core", 5'800'000);
  const Opened opened = open_rapl(tree.options());
  ASSERT_THAT(opened.sources, SizeIs(1));
  EXPECT_EQ(opened.sources[0]->description().device, "package-0");
  ASSERT_THAT(opened.unavailable, SizeIs(1));
  EXPECT_THAT(opened.unavailable[0].reason, HasSubstr("a single core"));
  EXPECT_TRUE(opened.unavailable[0].spare());
}

}  // namespace rapl_usable_test
}  // namespace parajoule::meter

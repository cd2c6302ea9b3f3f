#include "metering/meter/rapl_counters.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/meter/rapl.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter {
namespace rapl_counters_test {

using testing::HasSubstr;
using testing::SizeIs;

const std::filesystem::path flat = "sys/class/powercap";

std::map<std::string, energy::Description> devices(const Opened& opened) {
  std::map<std::string, energy::Description> found;
  for (const auto& source : opened.sources)
    found.emplace(source->description().device, source->description());
  return found;
}

TEST(RaplCounters, DiesThatShowOneCounterCountOnce) {
  MadeUpTree tree;
  tree.zone(flat / "intel-rapl:0", "package-0-die-0", 68'000'000);
  tree.zone(flat / "intel-rapl:1", "package-0-die-1", 68'000'100);
  tree.zone(flat / "intel-rapl:2", "package-1-die-0", 61'000'000);
  tree.zone(flat / "intel-rapl:3", "package-1-die-1", 61'000'200);
  const Opened opened = open_rapl(tree.options());
  ASSERT_THAT(opened.sources, SizeIs(4));
  EXPECT_EQ(opened.sources[1]->description().device, "package-0-die-0");
  EXPECT_THAT(opened.sources[1]->description().covers, HasSubstr("cpu package 0 die 1"));
  EXPECT_EQ(opened.sources[3]->description().device, "package-1-die-0");
  EXPECT_THAT(devices(opened), SizeIs(2));
}

TEST(RaplCounters, DiesWithCountersOfTheirOwnAllCount) {
  MadeUpTree tree;
  tree.zone(flat / "intel-rapl:0", "package-0-die-0", 68'000'000);
  tree.zone(flat / "intel-rapl:1", "package-0-die-1", 91'000'000);
  EXPECT_THAT(devices(open_rapl(tree.options())), SizeIs(2));
}

/// A register that counts 240 W, through which 8 ms pass at every look: the reader is held up.
class HeldUp final : public RaplCounter {
 public:
  HeldUp(double& now, double began) : now_(now), began_(began) {}
  std::variant<base::Joules, Failure> energy() override {
    now_ += 0.008;
    return base::Joules{began_ + 240 * now_};
  }

 private:
  double& now_;
  double began_;
};

TEST(RaplCounters, DiesAreKnownToShowOneCounterOnABusyMachineToo) {
  double now = 0;
  HeldUp first(now, 100), same(now, 100), other(now, 150);
  EXPECT_TRUE(are_one(first, same));
  EXPECT_FALSE(are_one(first, other));
}

TEST(RaplCounters, EqualPackagesAreNoMirrors) {
  MadeUpTree tree;
  tree.zone(flat / "intel-rapl:0", "package-0", 68'000'000);
  tree.zone(flat / "intel-rapl:1", "package-1", 68'000'000);
  EXPECT_THAT(devices(open_rapl(tree.options())), SizeIs(2));
}

}  // namespace rapl_counters_test
}  // namespace parajoule::meter

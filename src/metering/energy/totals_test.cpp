// Which sources count in the totals of a node.

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/energy/account.h"
#include "metering/testing/made_up_reading.h"
#include "metering/testing/made_up_series.h"

namespace parajoule::energy {
namespace totals_test {

using base::Joules;
using base::Seconds;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Span from(double begin, double end) { return {Seconds(begin), Seconds(end)}; }

Series constant(Description description, double watts) {
  const bool counts = description.quantity == Quantity::energy;
  return follow(std::move(description), 10, 10,
                [=](double t) { return counts ? 5 + watts * t : watts; });
}

Description part(std::string device, std::string whole) {
  Description description = described(std::move(device), Quantity::energy);
  description.part_of = std::move(whole);
  return description;
}

double measured(const std::vector<Series>& series) {
  return account(series, from(0, 10)).totals.measured->energy().value;
}

TEST(Totals, CountAPartWithItsWholeOnly) {
  EXPECT_NEAR(measured({constant(described("package-0", Quantity::energy), 100),
                        constant(part("package-0 core", "package-0"), 80),
                        constant(described("package-0 dram", Quantity::energy), 20)}),
              1200, 1e-6);
  EXPECT_NEAR(measured({constant(part("package-0 core", "package-0"), 80),
                        constant(part("package-0", "platform"), 100),
                        constant(part("package-0 dram", "platform"), 20),
                        constant(described("platform", Quantity::energy), 150)}),
              1500, 1e-6);
}

TEST(Totals, CountAGpuBesideAPlatformThatDoesNotFeedIt) {
  const auto node = [](double watts) {
    Description gpu = part("GPU 0", "platform"), memory = part("GPU 0 memory", "GPU 0");
    gpu.device_kind = memory.device_kind = "gpu";
    Description platform = described("platform", Quantity::energy);
    platform.device_kind = "platform";
    const std::vector<Series> series = {constant(part("package-0", "platform"), 60),
                                        constant(gpu, watts), constant(memory, watts / 4),
                                        constant(platform, 80)};
    return account(series, from(0, 10));
  };
  for (const double watts : {300, 70}) {  // more than the platform, and more than it has left
    const NodeAccount beside = node(watts);
    EXPECT_NEAR(beside.totals.measured->energy().value, 800 + 10 * watts, 1e-6);
    EXPECT_THAT(beside.sources[1].remarks, Contains(HasSubstr("not fed through platform")));
    EXPECT_THAT(beside.sources[3].remarks, IsEmpty());
  }
  EXPECT_NEAR(node(15).totals.measured->energy().value, 800, 1e-6);
}

TEST(Totals, CountThePartsOfAWholeThatHasNoNumber) {
  EXPECT_NEAR(measured({constant(described("platform", Quantity::energy), 0),  // stands still
                        constant(part("package-0", "platform"), 100),
                        constant(part("package-0 core", "package-0"), 80),
                        constant(part("package-1", "a device nobody knows"), 10)}),
              1100, 1e-6);
}

TEST(Totals, CountThePartsOfAWholeThatDiedOnTheWay) {
  Series platform = constant(described("platform", Quantity::energy), 150);
  platform.rows.resize(40);
  const std::vector<Series> series = {platform, constant(part("package-0", "platform"), 100)};
  const NodeAccount node = account(series, from(0, 10));
  EXPECT_NEAR(node.totals.measured->energy().value, 1000, 1e-6);
  EXPECT_THAT(node.sources[0].remarks, Contains(HasSubstr("so the parts are counted instead")));
  EXPECT_FALSE(node.sources[0].counts);
  EXPECT_TRUE(node.sources[1].counts);
}

TEST(Totals, CountAWholeThatMissesAMomentAndNotItsParts) {
  Series package = constant(described("package-0", Quantity::energy), 60);
  package.rows.resize(package.rows.size() * 9 / 10);
  const std::vector<Series> series = {package, constant(part("package-0 core", "package-0"), 40)};
  const NodeAccount node = account(series, from(0, 10));
  EXPECT_TRUE(node.sources[0].counts && !node.sources[1].counts);
  EXPECT_THAT(node.sources[0].remarks, Contains(HasSubstr("covers")));
}

TEST(Totals, HaveNoModelledPartOfWhatIsMeasured) {
  Description cores = part("cores", "package-0");
  cores.label = Label::modelled;
  const auto of = [&](double package) {
    const std::vector<Series> series = {constant(described("package-0", Quantity::energy), package),
                                        constant(cores, 30)};
    return account(series, from(0, 10)).totals;
  };
  EXPECT_NEAR(of(100).measured->energy().value, 1000, 1e-6);
  EXPECT_EQ(of(100).modelled, std::nullopt);
  EXPECT_NEAR(of(0).modelled->energy().value, 300, 1e-6);  // a meter that stood still holds nothing
}

TEST(Totals, CountADeviceOnceAndByItsCounter) {
  EXPECT_NEAR(measured({constant(described("GPU 0", Quantity::power), 300),
                        constant(described("GPU 0", Quantity::energy), 310),
                        constant(described("GPU 1", Quantity::energy), 200),
                        constant(described("GPU 1", Quantity::power), 190)}),
              5100, 1e-6);
  EXPECT_NEAR(measured({constant(described("GPU 0", Quantity::power), 300),
                        constant(described("GPU 0", Quantity::energy), 0)}),
              3000, 1e-6);
}

TEST(Totals, SayWhichDevicesTheyHaveAPartOfOnly) {
  Series failing = constant(described("package-0", Quantity::energy), 30);
  for (std::size_t i = 60; i < failing.rows.size(); ++i)
    failing.rows[i].reading = Gap{Gap::Cause::failed, "Input/output error"};
  std::vector<Series> series = {failing, constant(described("package-1", Quantity::energy), 30)};
  const Totals partial = account(series, from(0, 10)).totals;
  EXPECT_NEAR(partial.measured->energy().value, 30 * 5.9 + 300, 1e-6);
  EXPECT_THAT(partial.measured->partial(), ElementsAre("package-0: 5.90 s of 10.00 s"));
  // Where the counter comes back it makes up for the gap, and a second sensor stands in for it.
  failing.rows.back().reading = 305.0;
  series[0] = failing;
  const Totals back = account(series, from(0, 10)).totals;
  EXPECT_NEAR(back.measured->energy().value, 600, 1e-6);
  EXPECT_THAT(back.measured->partial(), IsEmpty());
  series[0].rows.resize(60);
  series.push_back(constant(described("package-0", Quantity::power), 30));
  const Totals other = account(series, from(0, 10)).totals;
  EXPECT_NEAR(other.measured->energy().value, 600, 1e-6);
  EXPECT_THAT(other.measured->partial(), IsEmpty());
}

TEST(Totals, OfALogThatLosesAGpuAreWhatWasMeasured) {
  // Two GPUs of 100 W, logged each second for ten minutes; one does not answer for half a minute,
  // or from the middle on.
  const auto total = [](int first_lost, int last_lost) {
    std::vector<Series> gpus;
    for (const char* device : {"GPU 0", "GPU 1"}) {
      Description gpu = described(device, Quantity::power);
      gpu.device_kind = "gpu";
      gpus.push_back(follow(gpu, 599, 1, [](double) { return 100; }));
    }
    for (int i = first_lost; i <= last_lost; ++i)
      gpus[1].rows[i].reading = Gap{Gap::Cause::failed, "[Unknown Error]"};
    return *account(gpus, from(0, 599)).totals.measured;
  };
  EXPECT_NEAR(total(200, 229).energy().value, 59'900 + 56'800, 1e-6);
  EXPECT_THAT(total(200, 229).partial(), ElementsAre("GPU 1: 568.00 s of 599.00 s"));
  const auto lost = total(300, 599);
  EXPECT_NEAR(lost.energy().value, 59'900 + 30'100, 1e-6);  // 2 s longer than its last reading
  EXPECT_THAT(lost.partial(), ElementsAre("GPU 1: 301.00 s of 599.00 s"));
  EXPECT_GE(lost.uncertainty().whole().value, 0.05 * 90'000);
}

TEST(Totals, NameAGpuThatNeverAnswered) {
  std::vector<Series> gpus;
  for (const char* device : {"GPU 0", "GPU 1"}) {
    Description gpu = described(device, Quantity::power);
    gpu.device_kind = "gpu";
    gpus.push_back(constant(gpu, 100));
  }
  for (Row& row : gpus[1].rows) row.reading = Gap{Gap::Cause::failed, "GPU is lost"};
  EXPECT_THAT(account(gpus, from(0, 10)).totals.measured->partial(),
              ElementsAre("GPU 1: 0.00 s of 10.00 s"));
  Description counter = described("GPU 1", Quantity::energy);
  counter.device_kind = "gpu";
  gpus.push_back(constant(counter, 100));
  EXPECT_THAT(account(gpus, from(0, 10)).totals.measured->partial(), IsEmpty());
}

TEST(Totals, EndureDevicesThatArePartsOfEachOther) {
  const std::vector<Series> series = {constant(part("a", "b"), 1), constant(part("b", "a"), 2),
                                      constant(part("c", "c"), 3)};
  EXPECT_EQ(account(series, from(0, 10)).sources.size(), 3u);
}

TEST(Totals, KeepLabelsApart) {
  const std::vector<Series> series = {
      constant(described("package-0", Quantity::energy), 100),
      constant(described("memory", Quantity::energy, Label::modelled), 7)};
  const Totals totals = account(series, from(0, 10)).totals;
  EXPECT_NEAR(totals.measured->energy().value, 1000, 1e-6);
  EXPECT_NEAR(totals.modelled->energy().value, 70, 1e-6);
  EXPECT_FALSE(totals.simulated);
}

TEST(Totals, OfNothingAreNotZero) {
  const std::vector<Series> series = {constant(described("platform", Quantity::energy), 0)};
  EXPECT_FALSE(account(series, from(0, 10)).totals.measured);
}

template <class A, class B>
concept CanBeAdded = requires(A a, B b) { a += b; };
template <class A, class B>
concept CanBeSummed = requires(A a, B b) { a + b; };
using Measured = Total<Label::measured>;
using Modelled = Total<Label::modelled>;
static_assert(CanBeAdded<Measured, Measured>);
static_assert(!CanBeAdded<Measured, Modelled> && !CanBeAdded<Modelled, Measured>);
static_assert(!CanBeSummed<Measured, Modelled>);
static_assert(!std::is_convertible_v<Measured, Modelled>);

TEST(Totals, OfNodesAddUp) {
  const std::vector<Series> series = {constant(described("package-0", Quantity::energy), 100)};
  Totals sum;
  for (int node = 0; node < 3; ++node) sum += account(series, from(0, 10)).totals;
  EXPECT_NEAR(sum.measured->energy().value, 3000, 1e-6);
  EXPECT_FALSE(sum.modelled);
}

}  // namespace totals_test
}  // namespace parajoule::energy

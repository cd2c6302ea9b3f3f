#include "parallel/virtual_time/overlap.h"

#include <gtest/gtest.h>

#include "parallel/virtual_time/account.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::virtual_time {
namespace overlap_test {

using base::Seconds;

TEST(Overlap, CountsWhatIsToldFirstAndWhatIsToldLater) {
  Overlap overlap;
  EXPECT_EQ(overlap.computes(0, 2), 0);
  EXPECT_EQ(overlap.transfers(1, 5), 1);
  EXPECT_EQ(overlap.computes(2, 3), 1);
  EXPECT_EQ(overlap.computes(4, 7), 1);
  EXPECT_EQ(overlap.transfers(0, 10), 6);
}

TEST(Overlap, ForgetsOnlyWhatIsOver) {
  Overlap overlap;
  overlap.computes(0, 2);
  overlap.computes(3, 4);
  overlap.transfers(0, 1);
  overlap.transfers(1, 6);
  overlap.forget_until(3, 5);
  EXPECT_EQ(overlap.transfers(0, 10), 1);
  EXPECT_EQ(overlap.computes(5, 10), 1 + 5);
}

// A pass of 2 s hides a transfer of 1 s: 700 W are what the card may draw, not 700 + 80.
TEST(Account, OfADeviceNeverPassesItsLimit) {
  const Device device{.idle = {70}, .compute = {700}, .communicate = {150}};
  const Options options{.node = {.bytes_per_second = 4000}, .device = device};
  World world(2, options);
  world.run([&](comm::Communicator& group) {
    const base::Vector values = group.allocate(base::Element::float32, 1000);
    comm::Request sum = group.start_all_reduce(values);
    world.spend(Seconds(2));
    sum.wait();
  });
  ASSERT_EQ(world.accounts().size(), 2U);
  for (const Account& account : world.accounts()) {
    EXPECT_DOUBLE_EQ(account.computing.count(), 2);
    EXPECT_DOUBLE_EQ(account.transferring.count(), 1);
    EXPECT_DOUBLE_EQ(account.both.count(), 1);
    EXPECT_DOUBLE_EQ(account.energy(device, Seconds(2)).value, 1400);
    Device higher = device;
    higher.limit = base::Watts{750};
    EXPECT_DOUBLE_EQ(account.energy(higher, Seconds(2)).value, 1450);
  }
}

}  // namespace overlap_test
}  // namespace parajoule::virtual_time

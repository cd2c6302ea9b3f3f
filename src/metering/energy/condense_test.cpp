#include "metering/energy/condense.h"

#include <cmath>

#include <gtest/gtest.h>

namespace parajoule::energy {
namespace condense_test {

using base::Seconds;

/// A series with a reading each second, and the same condensed in batches.
struct Both {
  static constexpr int length = 6000;
  static constexpr Span span{Seconds(0), Seconds(length)};

  Both(Quantity quantity, const std::function<Reading(int)>& reading_at)
      : full{{"GPU 0", "gpu", quantity, "unit", Label::measured, "GPU 0"}, {}}, few(full) {
    for (int at = 0; at <= length; ++at) full.rows.push_back({0, Seconds(at), reading_at(at)});
    for (std::span<const Row> left = full.rows; !left.empty();) {
      const std::size_t count = std::min<std::size_t>(left.size(), 701);
      append_condensed(few, left.first(count));
      left = left.subspan(count);
    }
  }

  Series full, few;
};

TEST(Condensed, PowerKeepsItsEnergyPeakAndHoles) {
  for (const double swing : {0, 200}) {
    const Both power(Quantity::power, [&](int at) -> Reading {
      if (at % 977 > 940 || at % 313 == 7) return Gap{Gap::Cause::failed, "no answer"};
      return 300 + swing * std::sin(at * at);
    });
    const SourceAccount full = account(power.full, Both::span),
                        few = account(power.few, Both::span);
    EXPECT_LT(power.few.rows.size(), 1000U);
    EXPECT_NEAR(*few.energy / *full.energy, 1, 1e-12);
    EXPECT_NEAR(few.covered / full.covered, 1, 1e-12);
    EXPECT_NEAR(*few.peak_power / *full.peak_power, 1, 1e-12);
    EXPECT_EQ(few.remarks, full.remarks);
  }
}

TEST(Condensed, ACounterThatFrozeIsStillReplacedByThePower) {
  const Both power(Quantity::power, [](int) { return 300.0; });
  for (const int frozen : {0, 5}) {
    const Both counter(Quantity::energy,
                       [&](int at) { return 300.0 * (at - std::clamp(at - 5001, 0, frozen)); });
    const NodeAccount node = account(std::vector{counter.few, power.few}, Both::span);
    EXPECT_EQ(node.sources[0].counts, frozen == 0);
    EXPECT_NEAR(node.totals.measured->energy().value, 300 * Both::length, 1e-6);
  }
}

TEST(Condensed, MemoryKeepsItsPeak) {
  const Both memory(Quantity::memory, [](int at) { return at == 4321 ? 9.0 : 1.0; });
  EXPECT_LT(memory.few.rows.size(), 100U);
  EXPECT_EQ(std::ranges::count(memory.few.rows, Reading(9.0), &Row::reading), 1);
}

}  // namespace condense_test
}  // namespace parajoule::energy

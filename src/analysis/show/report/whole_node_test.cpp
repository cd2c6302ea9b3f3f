#include "analysis/show/report/whole_node.h"

#include <gtest/gtest.h>

namespace parajoule::report {
namespace whole_node_test {

/// Two hours on one node at `kw` of its parts; with a meter, 0.1 kW and a fifth of the parts more.
Point run(double kw, bool metered, double off = 0) {
  Point point{.series = "a", .devices = 4, .devices_per_node = 4};
  point.energy_kwh = Measured{.mean = 2 * kw};
  point.device_hours = Measured{.mean = 8};
  if (metered) point.whole_kwh = Measured{.mean = 2 * (0.1 + 1.2 * kw + off)};
  return point;
}

TEST(WholeNode, IsAConstantAndSoMuchPerWatt) {
  const auto found = unmetered_of({run(1, true), run(1.5, true), run(2, true), run(1.2, false)});
  ASSERT_TRUE(found && found->line);
  EXPECT_NEAR(found->line->coefficients[0].estimate, 0.1, 1e-9);
  EXPECT_NEAR(found->line->coefficients[1].estimate, 0.2, 1e-9);
  const auto rest = found->of(run(1.2, false));
  EXPECT_NEAR(rest.kwh, 2 * 0.34, 1e-9);
  EXPECT_TRUE(rest.within);
  EXPECT_FALSE(found->of(run(3, false)).within);
}

TEST(WholeNode, OfRunsOfOnePowerIsTheirMean) {
  const auto found = unmetered_of({run(1, true, 0.01), run(1, true, -0.01), run(1, true)});
  ASSERT_TRUE(found);
  EXPECT_FALSE(found->line);
  const auto rest = found->of(run(1, false));
  EXPECT_NEAR(rest.kwh, 0.6, 1e-9);
  // Student's t of two degrees, 4.303, times 0.01 kW * sqrt(1 + 1/3), over two hours
  EXPECT_NEAR(*rest.half_width, 2 * 4.302653 * 0.01 * 1.1547005, 1e-6);
}

TEST(WholeNode, IsNotKnownWithoutAMeter) {
  EXPECT_FALSE(unmetered_of({run(1, false), run(2, false)}));
  EXPECT_FALSE(unmetered_of({run(1, true)})->of(run(1, false)).half_width);
}

}  // namespace whole_node_test
}  // namespace parajoule::report

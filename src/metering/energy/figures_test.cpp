#include "metering/energy/figures.h"

#include <gtest/gtest.h>

namespace parajoule::energy {
namespace figures_test {

using base::Joules;
using base::Seconds;

/// Published means of ResNet-50 on 8 and 256 A100 (arXiv:2508.07706).
TEST(Figures, AreThoseOfAPublishedRun) {
  Totals totals;
  totals.add(Label::measured, Joules{0.9389 * 3.6e6}, {}, "gpu");
  const Figures eight = figures(totals, {.devices = 8,
                                         .wall = Seconds(3.482 / 8 * 3600),
                                         .samples = 40036 * 100,
                                         .passes = 40036 * 100 / 256});
  EXPECT_NEAR(eight.device_hours, 3.482, 1e-9);
  EXPECT_NEAR(eight.samples_per_device_hour, 1.1498e6, 100);
  EXPECT_NEAR(eight.passes_per_device_hour, 4491, 1);
  EXPECT_NEAR(eight.measured->kilowatt_hours_per_device_hour, 0.2696, 1e-4);
  EXPECT_NEAR(*eight.measured->watt_hours_per_1000_samples, 0.2345, 1e-4);
  EXPECT_FALSE(eight.modelled);
}

TEST(Figures, WithoutSamplesHaveNoEnergyPerSample) {
  Totals totals;
  totals.add(Label::modelled, Joules{3.6e6}, {}, "cpu");
  const Figures none = figures(totals, {.devices = 2, .wall = Seconds(3600)});
  EXPECT_EQ(none.modelled->watt_hours_per_1000_samples, std::nullopt);
  EXPECT_NEAR(none.modelled->kilowatt_hours_per_device_hour, 0.5, 1e-12);
  EXPECT_FALSE(none.measured);
}

}  // namespace figures_test
}  // namespace parajoule::energy

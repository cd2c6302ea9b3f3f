#include "runs/terminal/numbers.h"

#include <gtest/gtest.h>

#include "runs/terminal/energy_unit.h"

namespace parajoule::terminal {
namespace numbers_test {

TEST(Prefix, IsTheLargestThatTheValueFills) {
  EXPECT_EQ(prefix_of(1500).sign, "k");
  EXPECT_EQ(prefix_of(999.9).sign, "");
  EXPECT_EQ(prefix_of(-2e-4).sign, "µ");
  EXPECT_EQ(prefix_of(3e18).sign, "P");
}

TEST(Prefix, OfWhatIsRoundedUpIsTheNextOne) { EXPECT_EQ(prefix_of(999.9, 0.9995).factor, 1e3); }

TEST(Prefix, OfNothingIsNone) {
  EXPECT_EQ(prefix_of(0).factor, 1);
  EXPECT_EQ(prefix_of(1e-12).factor, 1);
}

TEST(Digits, FollowTheUncertainty) {
  EXPECT_EQ(rounded(661.7, 323.2), "660 ± 330");
  EXPECT_EQ(rounded(16.53, 8.36), "16.5 ± 8.4");
  EXPECT_EQ(rounded(12.3456, 0.0012), "12.35 ± 0.01");
  EXPECT_EQ(rounded(-0.2, 20.9), "0 ± 21");
  EXPECT_EQ(rounded(8.917e-5, 8.921e-6), "0.0000892 ± 0.0000090");
  EXPECT_EQ(rounded(123456, 12), "123456 ± 12");
}

TEST(Amounts, CanBeSaidAloud) {
  EXPECT_EQ(money_text(0.00005514), "under 0.01");
  EXPECT_EQ(money_text(0.0551), "0.06");
  EXPECT_EQ(money_text(108.2), "108");
  EXPECT_EQ(mass_text(137'200), "137 kg");
  EXPECT_EQ(energy_in_prose({190 / 3.6e6}, {0.000522}), "0.0528 Wh");
}

TEST(Duration, IsShownByItsTypeNotByItsCount) {
  EXPECT_EQ(time_in_prose(Hours(4.05)), "4 h 3 min");
  EXPECT_EQ(time_in_prose(base::Seconds(1230)), "20.5 min");
  EXPECT_EQ(time_in_prose(base::Seconds(0)), "0.00 s");
  EXPECT_EQ(approximate_time(Hours(1.5)), "1.5 h");
  EXPECT_EQ(approximate_time(base::Seconds(1.5)), "1.5 s");
  EXPECT_EQ(approximate_time(Hours(240)), "10 days");
  EXPECT_EQ(run_time(base::Seconds(12.5e-6)), "12.5 µs");
  EXPECT_EQ(run_time(base::Seconds(124)), "2 min 04 s");
  EXPECT_EQ(run_time(Hours(12.3456)), "12.35 h");
}

TEST(Energy, IsShownInTheUnitThatFits) {
  EXPECT_EQ(energy_in_prose({25.64}), "25.6 kWh");
  EXPECT_EQ(energy_in_prose({0.00228}), "2.28 Wh");
  EXPECT_EQ(energy_in_prose({41 / 3.6e6}), "41.0 J");
  EXPECT_EQ(unit_for({7200}).approximate({7200}), "7200 J");
  EXPECT_EQ(unit_for({7200}, {3600}).approximate({7200}), "2.00 Wh");
  EXPECT_EQ(amount(12'346, "Wh"), "12.35 kWh");
  EXPECT_EQ(amount(0.5, "Wh"), "0.5 Wh");
}

}  // namespace numbers_test
}  // namespace parajoule::terminal

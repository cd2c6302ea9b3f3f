#include "analysis/show/report/units.h"

#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/study_page.h"

namespace parajoule::report {
namespace units_test {

using testing::HasSubstr;
using testing::Not;

Point point(int devices, double energy_kwh, double device_hours) {
  Point point{.series = "s", .devices = devices};
  point.data_set = 1000;
  point.local_batch = 32;
  point.samples = 1000;
  point.passes = 1000 / 32.0;
  point.epochs = 1;
  point.bias = 0.05;
  point.energy_kwh = Measured{energy_kwh};
  point.device_hours = Measured{device_hours};
  return point;
}

TEST(Units, AreSmallWhereNothingIsLarge) {
  const auto names = [](const std::vector<Point>& points) {
    const Units units = fitting_units(points);
    return units.energy.name + " " + units.power.name;
  };
  EXPECT_EQ(names({point(1, 0.0002, 0.01), point(2, 0.03, 2)}), "Wh W");
  EXPECT_EQ(names({point(1, 0.0002, 0.01), point(2, 12.5, 600)}), "kWh W");
  EXPECT_EQ(names({point(1, 0.05, 0.2)}), "Wh kW");
  EXPECT_EQ(names({}), "kWh kW");
}

TEST(Units, ANumberHasAsManyDigitsInEach) {
  const Derived number = in(Unit{"W", 1000}, Derived{0.0155, 0.00005, 0.0002, 0.0001});
  EXPECT_DOUBLE_EQ(number.value, 15.5);
  EXPECT_DOUBLE_EQ(number.half_unit, 0.05);
  EXPECT_DOUBLE_EQ(*number.half_width, 0.2);
  EXPECT_DOUBLE_EQ(*number.deviation, 0.1);
}

/// Every table, figure and sentence but those for programs.
TEST(Units, ASmallPageIsInWattsThroughout) {
  std::vector<Point> points;
  for (const int devices : {1, 2, 4, 8})
    points.push_back(point(devices, 0.001 * devices + 0.0001, 0.02 * devices));
  points.push_back(points.front());
  points.back().hardware = "other";
  points.back().energy_kwh->mean = 0.0009;
  const Pages pages = study_pages({.points = points});
  std::ostringstream shown, kept;
  write_markdown(pages.shown, shown);
  write_markdown(pages.kept, kept);
  EXPECT_THAT(shown.str(), Not(HasSubstr("kW")));
  EXPECT_THAT(shown.str(), HasSubstr("took 45 to 55 Wh,"));
  EXPECT_THAT(kept.str(), HasSubstr("took 0.045 to 0.055 kWh,"));
  EXPECT_THAT(kept.str(), HasSubstr("| energy, kWh | 0.0011000 | 0.00090000 |"));
  EXPECT_THAT(shown.str(), HasSubstr("| energy, Wh | 1.1000 | 0.9000 |"));
}

}  // namespace units_test
}  // namespace parajoule::report

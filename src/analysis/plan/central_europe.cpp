#include "analysis/plan/central_europe.h"

#include <chrono>

namespace parajoule::plan {

bool european_summer(double moment) {
  using namespace std::chrono;
  const sys_seconds at{seconds(static_cast<long long>(moment))};
  const year of = year_month_day(floor<days>(at)).year();
  const sys_seconds begin = sys_days(of / March / Sunday[last]) + hours(1);
  const sys_seconds end = sys_days(of / October / Sunday[last]) + hours(1);
  return begin <= at && at < end;
}

double from_central_europe(double shown, double before) {
  constexpr double hour = 3600;
  const double summer = shown - 2 * hour, winter = shown - hour;
  if (!european_summer(summer)) return winter;
  const bool twice = !european_summer(winter);
  return twice && summer <= before ? winter : summer;
}

}  // namespace parajoule::plan

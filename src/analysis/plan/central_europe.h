#pragma once

namespace parajoule::plan {

/// Whether summer time holds in the European Union: from the last Sunday of March to that of
/// October, 01:00 UTC (Directive 2000/84/EC). `moment`: seconds since 1970.
bool european_summer(double moment);

/// Of what a clock in Central Europe shows, as seconds since 1970 without a zone. The hour that
/// comes twice in October is the second one if the first is not after `before`, the moment of the
/// row above.
double from_central_europe(double shown, double before);

}  // namespace parajoule::plan

#pragma once

#include <string>

#include "analysis/metrics/run_account.h"
#include "analysis/report/point.h"
#include "metering/store/reader.h"

namespace parajoule::metrics {

/// How runs are called on a page: id and file.
std::string run_name(const store::Reader& record);

/// One run as a row of a report, without energy: that is one of several labels.
report::Point point_of(const store::Reader& record, const RunAccount& account,
                       const NodeSeries& series);

/// The same with each of its energies; empty without any.
std::vector<report::Point> with_energies(const store::Reader& record, const RunAccount& account,
                                         const report::Point& run);

}  // namespace parajoule::metrics

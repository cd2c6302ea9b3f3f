#pragma once

// What a record keeps of its readings and phases after the first hours.

#include <map>

#include "metering/store/overview.h"

namespace parajoule::store {

/// The setting with the moment from which rows are thinned.
inline constexpr std::string_view thinned_key = "thinned_from_seconds";

class Thinning {
 public:
  explicit Thinning(base::Seconds from) : from_(from) {}

  /// Takes all rows of a run in turn, after `overview` has. Readings are condensed by the minute,
  /// and a rank's phases between its pauses share one row per name and minute. Steps and regions
  /// stay. Returns whether any row was late enough.
  bool thin(TimedRows& rows, const Overview& overview);

  base::Seconds from() const { return from_; }

 private:
  void thin_readings(std::vector<Reading>& rows, const Overview& overview);
  void thin_phases(std::vector<Phase>& rows, const Overview& overview) const;

  base::Seconds from_;
  std::map<int, energy::Point> last_values_;  ///< by source
};

}  // namespace parajoule::store

#pragma once

// The notes that readers count or show apart. Each function words the text for people and states
// the same as a `NoteFact`; the caller adds the moment and the rank. The beginnings of these texts
// are promised to users' programs (docs/record.md).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "metering/store/rows.h"

namespace parajoule::store {

/// `part` has a meter, which cannot be read.
Note not_metered_note(const std::string& part, const std::string& reason);
/// A model stands in for the meter of `part`.
Note modelled_note(const std::string& part, const std::string& reason);
/// No machine can meter `parts` from within.
Note no_meter_note(const std::string& parts);
Note metering_cost_note(std::string_view cost);
Note bad_sample_note(std::string_view reason, std::optional<std::int64_t> replaced_by = {});
Note mended_damage_note(std::int64_t times, std::int64_t samples);
Note peak_memory_note(std::int64_t bytes);
Note cap_lost_note(std::string_view reason);
Note saving_stopped_note(std::string_view reason);
/// The last note of a run. `reason` may be empty.
Note ending_note(State state, std::string_view reason);

/// Returns `note` with its moment and its rank.
Note stamped(Note note, base::Seconds moment, std::optional<int> rank = {});

}  // namespace parajoule::store

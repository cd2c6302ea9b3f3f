#pragma once

// What summaries, JSON and `runs recompute` say about `--save-energy`.

#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "analysis/show/summary/measure_text.h"
#include "metering/saver/record.h"

namespace parajoule::summary {

/// The rows `saved`, `slowdown` and `host`, as far as they are known.
std::vector<NamedLine> saving_lines(const std::optional<saver::Proof>& proof);

/// Null without a proof.
nlohmann::json saving_json(const std::optional<saver::Proof>& proof);

/// A line that recommends the option, if it would probably pay; else empty.
std::string saving_hint(const run::Run& run);

}  // namespace parajoule::summary

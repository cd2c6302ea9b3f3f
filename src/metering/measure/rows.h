#pragma once

// The meter's words as rows of a record, and back: for everything that keeps or reads a record of
// energies.

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "metering/meter/open.h"
#include "metering/meter/sampler.h"
#include "metering/meter/source.h"
#include "metering/meter/sweep.h"
#include "metering/store/overview.h"

namespace parajoule::measure {

using store::meter_row;
using store::row_of;

/// What nobody measures on this node, a note each: sources that cannot be
/// read with their remedy, those that a model stands in for apart, and parts that no source covers.
/// `sources`: those that were opened.
std::vector<store::Note> not_metered(const meter::Opened& opened,
                                     std::span<const energy::Description> sources);

/// What a record says of the meters of one node before their first reading, whether a command or a
/// training run is metered.
struct MeterRows {
  std::vector<store::Source> sources;
  std::vector<store::Note> notes;        ///< as `not_metered` gives them
  std::vector<store::Setting> settings;  ///< update periods found earlier, and `source_settings`
};

/// Sources are numbered from `first_source`.
MeterRows rows_of(const meter::Opened& opened, int first_source, int node);

/// A warning if the wall clock was set meanwhile: times of day in the record, and what is joined by
/// them, are off by as much.
std::optional<std::string> clock_text(const meter::SamplingCost& cost);

/// What the metering itself has cost. `of` says whose: ` of node 1`.
store::Note cost_note(const meter::SamplingCost& cost, const std::string& of);

/// The machine this process runs on; the boot id is the host's name where the kernel tells none.
store::Node this_node(int number);

}  // namespace parajoule::measure

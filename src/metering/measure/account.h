#pragma once

// What a record of `parajoule measure` says: the energies of a command on each of its nodes.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/account.h"
#include "metering/energy/figures.h"
#include "metering/measure/training.h"
#include "metering/store/reader.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

// Energies of named regions of programs.

/// A device's energy while any process of the node was in a region.
struct RegionEnergy {
  std::string device;
  energy::Label label;
  std::optional<base::Joules> energy = {};
  energy::Uncertainty uncertainty = {};
  base::Seconds covered{0};  ///< of the region's time, what `energy` speaks for
  bool counts = false;       ///< as the source does in the total of the node
};

struct Region {
  std::string name;
  int node;
  std::int64_t entered = 0;  ///< times, by all processes
  base::Seconds time{0};     ///< that any of them was in it
  std::vector<RegionEnergy> energies = {};
};

/// The regions of one node, in the order in which they were first entered. `whole`: the account of
/// the node's whole span, source by source.
std::vector<Region> regions_of(std::span<const store::Phase> phases,
                               std::span<const energy::Series> series,
                               const energy::NodeAccount& whole, int node);

struct NodeEnergy {
  store::Node node;
  energy::NodeAccount command;                    ///< while the command ran
  std::optional<energy::Span> idle = {};          ///< measured before it
  std::optional<energy::NodeAccount> above = {};  ///< what the command took beyond that
  std::optional<base::Seconds> cpu = {};          ///< of all processes of the command on this node
};

/// What the notes of a record say of its metering.
struct MeteringNotes {
  std::vector<std::string> unmeasured = {};     ///< what is modelled, and why it was not measured
  std::vector<std::string> unmetered = {};      ///< what has no number, and why
  std::vector<std::string> metering_cost = {};  ///< of each node; none if it was killed
};

/// Takes out of `notes` those of the metering. Nodes that are alike say the same: once is enough.
MeteringNotes take_metering_notes(std::vector<store::Note>& notes);

/// From the first to the last reading; none without any.
std::optional<energy::Span> span_of(const std::vector<energy::Series>& series);

struct Account {
  store::Run run;
  store::Standing standing;
  std::vector<NodeEnergy> nodes;
  int expected_nodes = 1;                    ///< of the job
  base::Seconds wall{0};                     ///< the longest of the nodes' spans
  std::optional<base::Seconds> cpu = {};     ///< of all nodes
  std::optional<int> status = {};            ///< of the command; none if the meter was killed
  energy::Totals totals = {};                ///< of all nodes
  std::optional<energy::Totals> above = {};  ///< the same beyond idleness; none unless of all nodes
  int accelerators = 0;                      ///< devices of kind `gpu` with a number
  std::optional<energy::Figures> figures = {};  ///< per device hour; none without accelerators
  std::vector<Region> regions = {};
  std::optional<Training> training = {};  ///< of a PyTorch program, with `measure --torch`
  std::vector<store::Setting> settings = {};
  std::vector<std::string> unmeasured = {};     ///< what is modelled, and why it was not measured
  std::vector<std::string> unmetered = {};      ///< what has no number, and why
  std::vector<std::string> metering_cost = {};  ///< of each node; none if it was killed
  std::vector<store::Note> notes = {};          ///< all others

  /// The value of a setting, if it is there.
  std::optional<std::string> setting(std::string_view key) const;
};

/// Throws Error{input} as `store::Reader` does.
Account account_of(const store::Reader& record);

/// What `command` has beyond as much of `idle` as fits its time: source by source, and in total.
/// The idle power is only known as well as `idle` could be measured, and the bias of a sensor holds
/// for the difference. None for the devices in `used`, which were not idle, and no total of a label
/// one of whose devices has none.
energy::NodeAccount above_idle(const energy::NodeAccount& command, const energy::NodeAccount& idle,
                               const std::map<std::string, std::string>& used = {});

}  // namespace parajoule::measure

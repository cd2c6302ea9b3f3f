#pragma once

// The windows of `--save-energy` as settings of a record, and what they prove.

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "metering/energy/account.h"
#include "metering/saving/ledger.h"
#include "metering/store/reader.h"

namespace parajoule::measure {

/// The setting with the allowed slowdown, and the beginning of those with rounds.
inline constexpr std::string_view allowed_key = "save_energy_percent", round_key = "saving.round.";
/// Before a boot id: the seconds that merging has added to a node's readings, and not to its
/// windows.
inline constexpr const char* shift_key = "saving.shift.";

nlohmann::json window_json(const saving::NodeWindow& window);
saving::NodeWindow node_window_in(const nlohmann::json& object);
store::Setting round_setting(int number, const saving::Round& round);

/// `add_energy` uses the readings from so long before a window until the first one after it.
inline constexpr base::Seconds readings_before{2};

bool is_read_for_windows(const energy::Description& source);

/// Gives a window its energies. Returns false if the readings do not cover it.
bool add_energy(std::span<const energy::Series> series, saving::NodeWindow& window);

/// The estimates are shares of what the whole run would have taken without the option.
struct Proof {
  double allowed = 0;
  std::vector<saving::Round> rounds = {};
  int references = 0;
  std::optional<saving::Estimate> slowdown = {};        ///< none with too few references
  std::map<saving::Cost, saving::Estimate> saved = {};  ///< of the energies that the run has
  double measured_joules = 0;                           ///< of the whole run
};

/// None for a run without the option. Throws Error{input} for a damaged round.
std::optional<Proof> proof_in(const std::vector<store::Setting>& settings,
                              std::span<const energy::NodeAccount> nodes);

/// The record's settings, with the energies of its nodes' windows computed again from the readings.
std::vector<store::Setting> with_recomputed_windows(const store::Reader& record);

}  // namespace parajoule::measure

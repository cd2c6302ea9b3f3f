#pragma once

// The windows of `--save-energy` as settings of a record, and what they prove.

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "metering/energy/account.h"
#include "metering/saving/verdict.h"
#include "metering/store/reader.h"

namespace parajoule::saver {

/// The setting with the allowed slowdown, and the beginning of those with rounds.
inline constexpr std::string_view allowed_key = "save_energy_percent", round_key = "saving.round.";
/// The beginning of the settings that stand for the later rounds of a long run.
inline constexpr std::string_view later_key = "saving.later.";
/// Before a boot id: the seconds that merging has added to a node's readings, and not to its
/// windows.
inline constexpr const char* shift_key = "saving.shift.";

/// Before a round's number: the job's GPUs from that round on. Before `all`: those of the whole
/// run.
inline constexpr std::string_view gpus_key = "saving.gpus.";

/// UUIDs. An empty set stands for all metered GPUs, as in records without these settings.
using GpuSet = std::set<std::string>;
GpuSet gpus_in(std::string_view setting_value);

store::Setting round_setting(int number, const saving::Round& round);
/// None if the setting is damaged.
std::optional<saving::Round> round_in(const store::Setting& setting);

/// What charts and summaries show of a window.
struct WindowPoint {
  bool lowered = false;
  double end = 0, step_seconds = 0, measured_watts = 0, lowest_limit = 0, highest_limit = 0;
};

/// Turns rounds into settings of bounded size. The first rounds have one each. Later ones share one
/// with their sums, and one with evenly spaced points of the whole run.
class RoundWriter {
 public:
  explicit RoundWriter(std::function<void(store::Setting)> keep,
                       std::size_t detail_bytes = 1'000'000)
      : keep_(std::move(keep)), room_(detail_bytes) {}

  /// Says which GPUs count in the following rounds. No round may be unfinished.
  void use_gpus(GpuSet gpus);
  void add(const saving::Round& round);
  /// The next call of either function replaces this round, which must have a window.
  void add_unfinished(const saving::Round& round);

 private:
  bool sample(const saving::Round& round);

  std::function<void(store::Setting)> keep_;
  std::size_t room_;  ///< bytes left for whole rounds
  int rounds_ = 0, stride_ = 1;
  GpuSet gpus_, all_gpus_;
  saving::Sums sums_;                                ///< They begin anew when the room is used up.
  std::vector<WindowPoint> latest_;                  ///< one of each kind
  std::map<int, std::vector<WindowPoint>> samples_;  ///< by round
};

/// `add_energy` uses the readings from so long before a window until the first one after it.
inline constexpr base::Seconds readings_before{2};
/// That one is awaited for so many seconds.
inline constexpr double latest_reading = 5;

bool is_read_for_windows(const energy::Description& source);

/// Gives a window its energies, without those of other GPUs than `gpus`. Returns false if the
/// readings do not cover it.
bool add_energy(std::span<const energy::Series> series, const GpuSet& gpus,
                saving::NodeWindow& window);

/// The estimates are shares of what the whole run would have taken without the option.
struct Proof {
  double allowed = 0;
  std::size_t rounds = 0;
  std::size_t summed_rounds = 0;         ///< The record has only sums of so many of them.
  std::vector<WindowPoint> points = {};  ///< in order, with the last of each kind
  int references = 0;
  std::optional<saving::Estimate> slowdown = {};        ///< none with too few references
  std::map<saving::Cost, saving::Estimate> saved = {};  ///< of the energies that the run has
  double measured_joules = 0;                           ///< of the whole run
  saving::Verdict verdict = saving::Verdict::undecided;
  std::optional<double> seconds_needed = {};  ///< of training, for another verdict than that
  int damaged = 0;                            ///< So many settings with rounds are left out.
};

/// None for a run without the option.
std::optional<Proof> proof_in(const std::vector<store::Setting>& settings,
                              std::span<const energy::NodeAccount> nodes);

}  // namespace parajoule::saver

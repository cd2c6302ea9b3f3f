#pragma once

// A job and its attempts. torchrun's restarts share a record; a requeue or `--continues` has its
// own.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/attribution.h"
#include "metering/energy/account.h"
#include "metering/store/reader.h"

namespace parajoule::run {

/// The factors that the user gave. No energy includes them.
struct Conversions {
  std::optional<double> pue = {};     ///< power of the whole centre over that of its computers
  std::optional<double> carbon = {};  ///< grams of CO2 per kWh
  std::optional<double> price = {};   ///< per kWh
};

struct Stall {
  std::int64_t step = 0;  ///< from 1
  Cost cost = {};
  Activity activity = Activity::wait_unknown;
  std::vector<int> ranks = {};  ///< that were in this activity, while the others waited
};

/// Costs have the wall time, and the energy of all nodes.
struct Attempt {
  std::string run_id;
  store::Standing standing;
  energy::Span span = {};           ///< on the clock of its record
  std::vector<int> processes = {};  ///< one for each rank
  std::int64_t steps = 0, samples = 0, tokens = 0;
  Cost cost = {};
  Conversions conversions = {};
  Cost in_steps = {};
  Cost start_up = {};  ///< until the last rank's first phase

  bool has_checkpoint = false;
  /// The work after its last checkpoint, if its death would lose that.
  std::int64_t unsaved_steps = 0;
  Cost unsaved = {};

  int stalls = 0;
  Stall longest_stall = {};
  Cost stalled = {};  ///< beyond the usual time of those steps
  Cost hang = {};     ///< the time after its last step or pause, if that is as long as a stall

  bool has_died() const {
    return standing == store::Standing::failed || standing == store::Standing::killed;
  }
  bool has_finished() const { return !has_died() && !store::may_be_running(standing); }
};

struct Job {
  std::vector<Attempt> attempts = {};
  int records = 0;
  energy::Totals totals = {};
  std::optional<std::string> missing = {};  ///< the id of an earlier record that cannot be read

  void prepend(const Job& earlier);

  template <class Value>
  Value sum(Value Attempt::*member) const {
    Value all{};
    for (const Attempt& attempt : attempts) all += attempt.*member;
    return all;
  }
};

/// Returns the attempts in the records that `record` continues.
Job earlier_attempts(const store::Reader& record);

}  // namespace parajoule::run

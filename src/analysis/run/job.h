#pragma once

// A job and its attempts. torchrun's restarts share a record; a requeue, `--continues` or a resumed
// training has its own. No other code adds up attempts.

#include <array>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/attribution.h"
#include "analysis/run/scores.h"
#include "analysis/run/work.h"
#include "metering/energy/account.h"
#include "metering/store/reader.h"

namespace parajoule::run {

/// Energies of different labels are never added. The most trusted comes first.
inline constexpr std::array labels = {energy::Label::measured, energy::Label::modelled,
                                      energy::Label::simulated};

struct LabelTotal {
  base::Joules energy;
  energy::Uncertainty uncertainty;
};
std::optional<LabelTotal> total_of(const energy::Totals& totals, energy::Label label);
/// Returns the most trusted label that has a total.
std::optional<energy::Label> label_of(const energy::Totals& totals);
Cost cost_of(base::Seconds time, const energy::Totals& totals);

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
  std::vector<int> processes = {};  ///< one for each rank, or for those of `Run::sample`
  int ranks = 0;
  std::int64_t steps = 0, samples = 0, tokens = 0;
  Cost cost = {};
  Cost in_steps = {};
  Cost start_up = {};  ///< until the last rank's first phase
  RecurringCosts recurring = {};
  std::optional<double> padding = {};     ///< its share of `tokens`
  std::vector<AttemptScore> scores = {};  ///< in the order of time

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

/// What one record, or several, have taken and done. A number is missing if none of them has it.
struct Usage {
  base::Seconds wall{0};
  base::Seconds device_time{0};  ///< the wall time times the devices
  energy::Totals totals = {};
  std::map<energy::Label, std::map<std::string, base::Joules>> device_kinds = {};  ///< of `totals`
  base::Joules rest_of_nodes = {};  ///< what the meters of whole nodes have beyond `totals`
  bool lacks_whole_nodes = false;   ///< Some node has no such meter.
  Attribution activities = {};      ///< A record without training is all `Activity::start`.
  bool has_steps = false;
  std::optional<double> samples = {}, tokens = {}, passes = {};
  std::optional<double> sent_bytes = {};       ///< with those of servers
  std::optional<base::Seconds> waiting = {};   ///< the part of `device_time` spent on other ranks
  std::optional<base::Seconds> start_up = {};  ///< of a mean rank, before its first batch
  std::optional<double> peak_bytes = {};       ///< the resident memory of the largest rank

  Cost cost() const { return cost_of(wall, totals); }
  Usage& operator+=(const Usage& other);
};

struct JobRecord {
  std::string id;
  std::filesystem::path file;
  store::Standing standing;
  std::optional<double> ranks = {};  ///< as configured, with servers
  int devices = 0;                   ///< the ranks that trained, or a measured command's GPUs
  std::string missing_nodes = {};    ///< as in `Run`
  Conversions conversions = {};
  Usage usage = {};
};

struct Job {
  using Factor = std::optional<double> Conversions::*;

  std::vector<Attempt> attempts = {};
  std::vector<JobRecord> records = {};      ///< from the first on
  std::optional<std::string> missing = {};  ///< the id of an earlier record that cannot be read
  /// The id of a run that this one was to continue, but that went on beside it.
  std::optional<std::string> beside = {};

  void prepend(const Job& earlier);
  /// Whether its last record continues another one, which may be `missing`.
  bool is_continued() const { return records.size() > 1 || missing; }

  /// A total is partial if a record has no energy of its label.
  Usage usage() const;
  /// `record` is a place in `records`, here and below.
  Usage usage_before(std::size_t record) const;
  std::int64_t steps_before(std::size_t record) const;

  /// Returns the latest of each factor that any record has.
  Conversions conversions() const;
  /// Returns the factor of a record, times its PUE. A record without it takes the latest one.
  std::optional<double> per_kilowatt_hour(Factor factor, std::size_t record) const;
  bool has_one_rate(Factor factor) const;
  /// Returns the cost, the grams of CO2, or the kWh with the PUE; none if the factor is unknown.
  std::optional<double> amount(Factor factor, energy::Label label) const {
    return amount_before(records.size(), factor, label);
  }
  std::optional<double> amount_before(std::size_t record, Factor factor, energy::Label label) const;

  /// Returns the samples or tokens of all attempts, or 0 if one with steps does not know them.
  std::int64_t known_sum(std::int64_t Attempt::* count) const;

  /// These return the work of all attempts, or of those in the last record; none without steps.
  std::optional<Work> work() const;
  std::optional<Work> work_of_last_record() const;

  /// Work that was lost with an earlier attempt does not count, and neither do its scores. Of
  /// several values after the same step, the last holds.
  Scores scores() const;

  template <class Value>
  Value sum(Value Attempt::* member) const {
    Value all{};
    for (const Attempt& attempt : attempts) all += attempt.*member;
    return all;
  }
};

}  // namespace parajoule::run

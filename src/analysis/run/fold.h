#pragma once

// The attribution, as folds over rows in the order of time. None of them looks ahead, and none
// keeps the rows that it has seen.

#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "analysis/run/attribution.h"
#include "metering/energy/account.h"
#include "metering/store/rows.h"

namespace parajoule::run {

/// A rank's time from the end of one step to the end of the next.
struct StepTimes {
  base::Seconds whole{0};
  base::Seconds waited{0};  ///< for other ranks
  base::Seconds data_wait{0}, compute{0}, between_steps{0}, evaluation{0}, checkpoint{0};
  /// The part of `waited` in which all ranks were in the collective. Only traces show it.
  std::optional<base::Seconds> transfer = {};

  base::Seconds paused() const { return evaluation + checkpoint; }
  base::Seconds own() const { return whole - paused() - waited; }
  StepTimes& operator+=(const StepTimes& other);
  StepTimes operator*(double factor) const;
};

struct Wait {
  Activity cause;
  base::Seconds time;
};

/// Finds why ranks waited, without comparing the clocks of different nodes. In each step, the rank
/// that waits least has waited only for the network. The others have also waited for that rank: for
/// its pauses, its loader, its work between steps, and then for its computing.
class WaitFold {
 public:
  /// Ranks that leave a collective together can only wait longer by having come earlier. Those with
  /// a pace of their own must show that they were faster, or else they have a slower link.
  enum class Pace : std::uint8_t { common, own };

  WaitFold(std::size_t ranks, Pace pace) : ranks_(ranks), pace_(pace) {}

  /// Lets a rank wait so long for others that began later than it did.
  void allow_head_start(std::size_t rank, base::Seconds time) { ranks_[rank].lead += time; }

  /// Takes the next step of every rank, and passes on each rank's waits in the order of time.
  void add(std::span<const StepTimes> step,
           const std::function<void(std::size_t rank, Wait wait)>& take);

 private:
  /// A rank's sums include what it has waited for the same cause, so that no delay is charged
  /// twice. They carry over to later steps, because ranks need not meet in every step.
  struct Delays {
    StepTimes times = {};
    base::Seconds lead{0};  ///< by which it was faster than the slowest, and has not yet waited
  };

  bool has_pause_to_wait_for() const;

  std::vector<Delays> ranks_;
  Pace pace_;
};

/// Cuts a rank's part of a run into consecutive spans with one activity each.
class PhaseFold {
 public:
  /// `phase` is the name in the record.
  using Sink = std::function<void(Activity activity, std::string_view phase, energy::Span span)>;

  PhaseFold(energy::Span run, Sink sink) : now_(run.begin), end_(run.end), sink_(std::move(sink)) {}

  /// Gives the cause of the next so many seconds of waiting. A record merges short phases, so waits
  /// and phases are matched by their order, not by their moments.
  void expect(Wait wait) { waits_.push_back(wait); }
  void add(const store::Phase& phase);
  void finish();

 private:
  void advance(Activity activity, std::string_view phase, base::Seconds until);

  base::Seconds now_, end_;
  Sink sink_;
  std::deque<Wait> waits_;
  bool has_begun_ = false;
};

}  // namespace parajoule::run

#pragma once

// How much more a run has cost than it would have under the limits that were found.
//
// Round j has n_j units of work, which cost a_j each in its reference window and b_j in the others:
//
//   added = sum (spent_j - n_j a_j)        y_j = b_j / a_j - 1
//   variance = sum (n_j a_j)^2 (y_j - y_{j-1})^2 / 2
//
// Differences between successive rounds keep a slow drift out of the variance.

#include <span>
#include <vector>

#include "metering/saving/window.h"

namespace parajoule::saving {

/// A number with its 95 % interval.
struct Estimate {
  double value = 0;
  double low = 0;
  double high = 0;
};

struct Ledger {
  Cost cost = Cost::seconds;
  struct Terms {
    double added = 0, interrupted = 0, delays = 0, variance = 0;
    double squared_weights = 0, fourth_weights = 0;
    double loader_error = 0;
  } terms = {};
  /// The next round's terms depend on these.
  struct Recent {
    double change = 0, variance = 0;
    int references = 0;
  } recent = {};

  /// Returns the round's y. A round without a reference is taken to have that of the one before.
  /// Of one with unequal work, only the `worst_loss` is known.
  double book(const Round& round);

  /// Seconds or joules. Steps that were cut off count like those of their round. The first moments
  /// of a pause count half as much, and the interval reaches from nothing to their `worst_loss`.
  Estimate added() const;

  double noise() const;  ///< the standard deviation of a recent y
  int references() const { return recent.references; }
};

/// All that a proof needs of any number of rounds.
struct Sums {
  Ledger time{Cost::seconds}, measured{Cost::measured}, gpus{Cost::gpus}, modelled{Cost::modelled};
  std::size_t rounds = 0;
  double seconds = 0;              ///< of all windows
  std::vector<Energy> nodes = {};  ///< The energy in all windows, by the node's place in them.
  double resting_seconds = 0;      ///< of the windows that `rest`
  bool rests = false;              ///< The last window does.

  void book(const Round& round);

  /// Empty sums for the rounds that follow. Appending them equals booking those rounds here.
  Sums continuation() const;
  void append(const Sums& later);

  /// These are `slowdown_of` and `saving_of`. The cost is one of the three energies above.
  Estimate slowdown(double run_seconds) const;
  Estimate saving(Cost cost, double joules) const;

  /// Whether the search has shown that lower limits do not pay, at the end or for most of the time.
  bool has_given_up() const { return rests || resting_seconds > seconds / 2; }
};

Sums sums_of(std::span<const Round> rounds);
Ledger ledger_of(std::span<const Round> rounds, Cost cost);

/// The slowdown of a run that took `seconds`, as a share of its time without lower limits.
Estimate slowdown_of(std::span<const Round> rounds, double seconds);

/// The same for the energy that a run of `joules` has saved.
Estimate saving_of(std::span<const Round> rounds, Cost cost, double joules);

/// With fewer reference windows, the variance is not known well enough for any claim.
inline constexpr int least_references = 5;

/// Whether the interval's lower end is above zero when it is rounded down to a tenth of a percent.
inline bool is_proven(const Estimate& saving) { return saving.low >= 0.001; }

}  // namespace parajoule::saving

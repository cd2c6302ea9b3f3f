#pragma once

// Where the energy of a run went: training, evaluation, waiting, starting; and what to change.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "analysis/report/energy_curve.h"
#include "base/quantity.h"
#include "metering/store/rows.h"

namespace parajoule::report {

/// Each rank's equal part of the energy of its node. The ranks of a node share one curve.
using RankEnergies = std::map<int, std::shared_ptr<const EnergyCurve>>;

/// What a run is, for this question.
struct Traced {
  std::string run;  ///< its name and id
  base::Seconds begin;
  base::Seconds end;
  EnergyCurve energy;
  double uncertainty = 0;  ///< of the energy, relative, 95 %
  std::string label;       ///< measured ...
  std::vector<store::Phase> phases;
  std::vector<store::Step> steps;
  /// The part of the evaluated samples that belong to the training set; none if it is not
  /// evaluated.
  std::optional<double> evaluation_of_training_set = {};
  bool of_pytorch = false;  ///< a program of somebody's own, whose settings have other names
  std::string network_advice = {};  ///< for such a program, in the terms of its library
  bool evaluates_within_epochs = false;
  bool could_overlap = false;  ///< its method can overlap communication, but did not
  std::string unused_speeds =
      {};                     ///< the key by which its method could give slow ranks fewer samples
  bool has_speeds = false;    ///< it does so already
  bool has_bubble = false;    ///< Its ranks hold different stages of a pipeline.
  RankEnergies by_rank = {};  ///< if empty, all ranks have equal parts of `energy`
};

struct Use {
  std::string name;
  base::Joules energy;
  /// What the run would take less without it; none of what it is for, and of what nobody can name.
  std::optional<base::Joules> if_removed = {};
};

/// What a setting could save.
struct Suggestion {
  std::string use;
  std::string change;  ///< a sentence that names the setting
  base::Joules saving;
  base::Joules half_width;  ///< of `saving`, from that of the energy
};

struct Uses {
  base::Joules total;
  std::vector<Use> uses;  ///< their sum is `total`; a pipeline has one more, at the end
  std::vector<Suggestion> suggestions = {};  ///< for uses that a setting changes, largest first

  /// Adds another part of the same run.
  Uses& operator+=(const Uses& other);
};

/// The energy of each moment is shared equally by the ranks that train, and each rank's share goes
/// to the phase it is in. Waiting for stragglers is what a rank waits while another one needs
/// longer for its own work. All savings together are at most the total. None without ranks or
/// energy.
std::optional<Uses> uses_of(const Traced& run);

/// The part of a run's energy, or of a stretch of it, that each suggestion would save, by its use.
using Savings = std::map<std::string, double>;
Savings savings_of(const Uses& uses);

/// The same of each epoch, or of ten equal stretches of a run with fewer than five epochs.
std::vector<Savings> savings_by_epoch(const Traced& run);

/// The uses of one of the runs that a page is made of.
struct RunUses {
  std::string run;  ///< its name and id
  std::string label;
  Uses uses;
  bool first = true;                 ///< of its configuration
  std::string configuration = {};    ///< that its repeats share
  std::vector<Savings> epochs = {};  ///< of `savings_by_epoch`
};

}  // namespace parajoule::report

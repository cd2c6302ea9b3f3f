#pragma once

// The parts of a run in which a method does different things, for those who look at a piece of it.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/settings.h"

namespace parajoule::methods {

struct Entry;

/// A whole run, as its schedule has it.
struct Course {
  std::int64_t epochs = 1;
  std::function<double(double position)> learning_rate;  ///< `position`: in epochs, from 0
};

/// All parts of a run in which the method does the same.
struct Regime {
  double share = 1;  ///< of the run's steps
  /// Options with which the method does from its first step on what it does in this stage.
  std::map<std::string, base::Value> options = {};
  std::int64_t round = 1;  ///< steps after which it begins anew
};

/// Of a method that says nothing else: one stage, whose round is its drift.
std::vector<Regime> stages_of(const Entry& method, const base::Settings& settings,
                              const Course& course);

/// The options of the method in this stage.
base::Settings options_in(const Regime& stage, const Entry& method, const base::Settings& settings);

std::vector<Regime> stages_of_post_local_sgd(const base::Settings& settings, const Course& course);
/// As with a loss that does not fall.
std::vector<Regime> stages_of_daso(const base::Settings& settings, const Course& course);

}  // namespace parajoule::methods

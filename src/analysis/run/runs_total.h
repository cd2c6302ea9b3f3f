#pragma once

// The total of many runs. Each record counts once with its own energy, so that the attempts of a
// job are added up like any runs, and the totals of two weeks add up to that of both.

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/run/selection.h"

namespace parajoule::run {

/// A cost, or grams of CO2.
struct AmountSum {
  std::optional<double> value = {};  ///< none if no run has a rate
  std::size_t runs_without_rate = 0;
};

/// What the runs that have an energy of one label add up to.
struct EnergySum {
  std::size_t runs = 0;
  LabelTotal total = {};
  bool is_partial = false;
  AmountSum cost = {}, carbon = {};
  std::map<std::string, base::Joules> wastes = {};  ///< by cause; they overlap

  bool is_partial_in(const AmountSum& amount) const {
    return is_partial || amount.runs_without_rate > 0;
  }
  std::optional<RunSum::Waste> largest_waste() const;
};

struct GroupTotal {
  std::string key = {};  ///< empty if it is unknown
  std::size_t runs = 0;
  std::map<energy::Label, EnergySum> energies = {};
  bool lacks_runs = false;  ///< Some have no energy or cannot be read.

  /// `rates` are for a run that has none of its own.
  void add(const RunSum& run, const Conversions& rates);
};

enum class Grouping : std::uint8_t { name, user, project, day, week, month };
/// The names of the groupings, in their order.
inline constexpr std::array<std::string_view, 6> grouping_names = {"name", "user", "project",
                                                                   "day",  "week", "month"};

struct RunsTotal {
  std::optional<Grouping> grouping = {};
  std::vector<GroupTotal> groups = {};  ///< in the order of time, or else the largest first
  GroupTotal all = {};
  std::vector<std::string> remarks = {};  ///< what is partial or left out, and why
};

/// Simulated runs are left out, because they took no such energy.
RunsTotal add_up(const Selection& selection, std::optional<Grouping> grouping,
                 const Conversions& rates);

}  // namespace parajoule::run

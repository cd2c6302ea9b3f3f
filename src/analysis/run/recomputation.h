#pragma once

// The energies that were shown at a run's end, beside what its readings give now. The record keeps
// the former as the settings `told.S.joules` and `told.S.uncertainty_joules` of source S.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "metering/saver/record.h"

namespace parajoule::run {

/// Returns the settings that keep the energy of each source.
std::vector<store::Setting> told_energies(const Run& run);
/// The setting with this key keeps the claim of `--save-energy`, as JSON.
inline constexpr const char* told_saving_key = "told.saving";

/// A source's energy as it was told and as it is now.
struct RecomputedSource {
  int source;
  int node;
  energy::SourceAccount now;
  std::size_t readings = 0, gaps = 0;
  bool is_long = false;  ///< The readings were condensed, so energies may differ by 0.01 %.
  std::optional<base::Joules> told = {};
  std::optional<base::Joules> told_uncertainty = {};

  /// Whether the energy differs by more than the digits of a number lose.
  bool differs() const;
  /// The same for its uncertainty, whose formulas may get better after the run.
  bool uncertainty_differs() const;
};

/// The proof of `--save-energy` from the readings, and from the stored windows.
struct RecomputedSaving {
  std::optional<saver::Proof> from_readings, from_windows;
  std::optional<std::string> told;
  std::optional<base::Seconds> thinned_from;  ///< Later windows keep their stored energy.
  bool lacks_nodes;                           ///< Some windows are of nodes that the record lacks.
};

struct Recomputation {
  store::Run header;
  std::vector<RecomputedSource> sources = {};  ///< all of energy and power
  std::optional<RecomputedSaving> saving = {};
};

/// Throws as `load_facts` does.
Recomputation load_recomputation(const std::filesystem::path& file);

}  // namespace parajoule::run

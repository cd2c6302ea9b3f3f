#pragma once

// What `runs recompute` prints, and the settings that it compares with.

#include <filesystem>
#include <span>
#include <string>

#include "analysis/run/recomputation.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// Keeps the energies and the sum of a whole run in its record. Throws as `store::amend`.
void keep_told(run::Run run);

/// The same of a run that has just been shown. Gives why they could not be kept; usually nothing.
std::string keep_told(const std::filesystem::path& record);

/// `same`: every energy is what was told; `unknown`: the record tells none.
enum class Recount { same = 1, differs, unknown };
Recount recount_of(std::span<const run::RecomputedSource> sources);

std::string recomputed_text(const run::Recomputation& recomputation, terminal::Look look);

/// The same for the claim of `--save-energy`.
struct SavingVerdict {
  std::string text = {};
  bool differs = false;
  bool is_damaged = false;
};
SavingVerdict verdict_on(const run::RecomputedSaving& saving);

}  // namespace parajoule::summary

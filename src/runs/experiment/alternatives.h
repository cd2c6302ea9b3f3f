#pragma once

// Entries of the catalogs as names that an experiment can give.

#include <vector>

#include "runs/experiment/keys.h"

namespace parajoule::experiment {

/// Of a catalog whose entries have a name, a summary, a paper and options.
template <class Catalog>
std::vector<Alternative> alternatives(const Catalog& catalog) {
  std::vector<Alternative> entries;
  for (const auto& entry : catalog)
    entries.push_back({entry.name, entry.summary, entry.paper, entry.options});
  return entries;
}

/// How ranks train together: strategy, overlap, sum, optimizer and schedule, with their defaults.
/// All commands that read an experiment take them from here.
std::vector<ChoiceKey> method_choices();

}  // namespace parajoule::experiment

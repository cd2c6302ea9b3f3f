#pragma once

// What the ranks of a run compare to find out whether they have the same data.

#include <string>

#include "training/data/dataset.h"

namespace parajoule::data {

/// Returns a line for each property of both whole sets: their sizes and shapes, the names of their
/// classes or variables, and checksums of all labels and of the fingerprint. It reads only the
/// samples of the fingerprint.
std::string description_of(const Dataset& training, const Dataset& validation);

/// Throws Error{input} that names the first property in which the description of this rank's data
/// differs from that of rank 0.
void need_same_data(const std::string& own, const std::string& of_rank_0);

}  // namespace parajoule::data

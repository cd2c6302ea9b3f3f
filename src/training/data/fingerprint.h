#pragma once

// Data sets are told apart by a small part of their content.

#include <cstdint>
#include <vector>

#include "training/data/dataset.h"

namespace parajoule::data {

/// Checksums of up to 64 evenly spaced places of the whole set. They depend neither on the files'
/// folder and times nor on a decoder. Checkpoints store them, so their definition must stay.
using Fingerprint = std::vector<std::int64_t>;
Fingerprint fingerprint_of(const Dataset& dataset);

/// Data are `edited` if one place differs, or up to a tenth, as after the repair of a bad sample.
enum class Change : std::uint8_t { none, edited, replaced };
Change change_between(const Fingerprint& then, const Fingerprint& now);

/// Throws Error{input} if the validation data, or copies of them, are trained on.
void need_distinct(const Dataset& training, const Dataset& validation);

}  // namespace parajoule::data

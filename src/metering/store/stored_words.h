#pragma once

// A record spells four keys in its own way, which users' queries rely on (docs/record.md). Only the
// file and its exports have those words.

#include <span>
#include <vector>

#include "metering/store/rows.h"

namespace parajoule::store {

/// Returns the rows that a file has for `settings`.
std::vector<Setting> in_stored_words(std::span<const Setting> settings);

std::vector<Setting> in_our_words(std::span<const Setting> stored);

}  // namespace parajoule::store

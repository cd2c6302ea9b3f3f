#pragma once

// Column names of scripts that call nvidia-smi with `noheader` and write a header of their own.

#include <optional>
#include <string_view>
#include <vector>

#include "analysis/importers/text.h"

namespace parajoule::importers {

/// A column such as `power_w`. It needs a column of GPUs beside it: wall meters use such names too.
std::optional<std::size_t> renamed_power(const std::vector<std::string_view>& head);

/// A column such as `gpu_id`. `gpu` may also be a model or a load, so the first of `rows` have to
/// repeat a cycle of different values in it.
std::optional<std::size_t> renamed_index(const std::vector<std::string_view>& head, Lines rows);

}  // namespace parajoule::importers

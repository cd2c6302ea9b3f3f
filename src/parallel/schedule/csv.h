#pragma once

// Schedules in the notation of torch.distributed.pipelining: a row of actions for each rank.

#include <filesystem>
#include <string>
#include <string_view>

#include "parallel/schedule/schedule.h"

namespace parajoule::schedule {

std::string csv_of(const Row& row);

/// Both throw Error{input} that begins with the file's name.
Schedule schedule_in(std::string_view bytes, const std::string& name);
Schedule read_schedule(const std::filesystem::path& file);

}  // namespace parajoule::schedule

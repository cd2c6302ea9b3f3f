#pragma once

// A program that trained under `parajoule measure --torch`, as a pilot run.

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "analysis/plan/pilot.h"
#include "metering/measure/account.h"

namespace parajoule::plan {

/// Whether `describe_program` made it.
bool of_program(const Pilot& pilot);

/// Gives the pilot run its nodes, devices, batch and method, or says why the record is none.
/// Where the samples of its `steps` are unknown, each gets one.
std::optional<std::string> describe_program(const measure::Account& account,
                                            std::span<store::Step> steps, Pilot& pilot);

/// What runs must have in common to count as one method: their `--name`, or without one the script
/// and its arguments, with N for batch sizes if `batch` is known. The options of its launcher do
/// not count.
std::string program_name(const store::Run& run, std::int64_t batch);

}  // namespace parajoule::plan

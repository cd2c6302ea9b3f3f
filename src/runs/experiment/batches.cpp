#include "runs/experiment/batches.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::experiment {
namespace {

constexpr std::int64_t usual_local = 64;

std::string counted(std::int64_t training) {
  return fmt::format("{} training rank{}", training, training == 1 ? "" : "s");
}

/// The multiples of `training` around `global`.
std::string neighbours(std::int64_t global, std::int64_t training) {
  const std::int64_t below = global / training * training;
  return fmt::format("{} or {}", below, below + training);
}

}  // namespace

BatchSizes resolve_batches(const WishedBatches& wished, std::int64_t training) {
  if (!wished.global) {
    const std::int64_t local = wished.local.value_or(usual_local);
    return {.local = local, .global = local * training};
  }
  const std::int64_t global = *wished.global;
  if (wished.local && *wished.local * training != global) {
    throw base::Error(
        base::Fault::usage,
        fmt::format("global_batch_size = {}: local_batch_size = {} on {} gives {}; leave out one "
                    "of the two keys",
                    global, *wished.local, counted(training), *wished.local * training));
  }
  if (wished.any_size) return {.local = (global - 1) / training + 1, .global = global};
  if (global < training) {
    throw base::Error(base::Fault::usage,
                      fmt::format("global_batch_size = {}: {} need at least one sample each; use "
                                  "global_batch_size = {}, or fewer ranks",
                                  global, counted(training), training));
  }
  if (global % training != 0) {
    throw base::Error(base::Fault::usage,
                      fmt::format("global_batch_size = {}: cannot be divided equally among {}; use "
                                  "global_batch_size = {}, or another number of ranks",
                                  global, counted(training), neighbours(global, training)));
  }
  return {.local = global / training, .global = global};
}

std::int64_t evaluation_batch_for_context(std::int64_t context) {
  constexpr std::int64_t tokens = 1024;
  return std::max<std::int64_t>(1, tokens / context);
}

}  // namespace parajoule::experiment

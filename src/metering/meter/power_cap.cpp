#include "metering/meter/power_cap.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "metering/meter/gpu_variables.h"

namespace parajoule::meter {
namespace {

using base::Watts;

void refuse_instances(const std::vector<Gpu>& gpus, const Options& options) {
  // CUDA_VISIBLE_DEVICES gives a process one MIG instance. Without it, the run has the whole node.
  const bool confined =
      std::ranges::any_of(options.gpu_variables.value_or(std::vector{own_gpu_variables()}),
                          [](const GpuVariables& rank) { return rank.cuda.has_value(); });
  for (const Gpu& gpu : gpus)
    if (confined && !gpu.names.parts.empty())
      throw cannot_cap(
          fmt::format("{} is divided by MIG, and a cap would also slow the instances of other "
                      "jobs; to cap them all, run nvidia-smi -i {} -pl",
                      gpu.title(), gpu.index));
}

/// Gives the GPU's limit of now.
Watts require_supported(const NvmlLibrary& library, const Gpu& gpu, Watts cap) {
  const auto lowest = gpu.device ? library.lowest_power_limit(gpu.device) : std::nullopt;
  if (!lowest || !gpu.limit)
    throw cannot_cap(fmt::format("{} does not report its power limits; see nvidia-smi -q -d POWER",
                                 gpu.title()));
  const Watts limit = std::min(*gpu.limit, gpu.enforced.value_or(*gpu.limit));
  if ((cap < *lowest && !same_limit(cap, *lowest)) || (cap > limit && !same_limit(cap, limit)))
    throw cannot_cap(fmt::format("{} takes a cap from {:g} W to its present limit of {:g} W, not "
                                 "{:g} W",
                                 gpu.title(), lowest->value, limit.value, cap.value),
                     base::Fault::usage);
  return *gpu.limit;
}

}  // namespace

PowerCap::PowerCap(Watts cap, const Options& options, const std::filesystem::path& folder,
                   LimitCommand command)
    : limits_(options, folder, std::move(command)) {
  const LockedFile lock = limits_.lock_folder();
  limits_.restore_abandoned();
  const std::vector<Gpu> gpus = limits_.visible_gpus(options);
  refuse_instances(gpus, options);
  std::vector<HeldLimits::Move> moves;
  for (const Gpu& gpu : gpus) {
    const auto other = limits_.noted(gpu);
    if (other && (other->leaving || !same_limit(other->cap, cap)))
      throw cannot_cap(fmt::format("another run has capped {} at {:g} W; {}", gpu.title(),
                                   other->cap.value, choose_other_gpus));
    const Watts limit = require_supported(limits_.library, gpu, cap);
    const Watts earlier = other && same_limit(limit, cap) ? other->earlier : limit;
    moves.push_back({&limits_.hold(gpu, {.earlier = earlier, .cap = cap}), cap});
  }
  const auto failures = limits_.apply(moves);
  for (std::size_t i = 0; i < gpus.size(); ++i)
    if (const auto& failed = failures[i])
      throw cannot_cap(fmt::format("{}: {}", gpus[i].title(), failed->text()));
}

std::string PowerCap::change() const {
  for (const auto& [index, held] : limits_.held) {
    const Gpu& gpu = held.gpu;
    auto now = limits_.library.power_limit(gpu.device);
    Watts expected = held.change.cap;
    if (now && same_limit(*now, expected)) {
      now = std::min(*now, limits_.library.enforced_power_limit(gpu.device).value_or(*now));
      expected = std::min(expected, gpu.enforced.value_or(expected));
    }
    if (now && !same_limit(*now, expected))
      return fmt::format("{} has a limit of {:g} W now", gpu.title(), now->value);
  }
  return {};
}

std::vector<std::string> restore_power_limits(const Options& options,
                                              const std::filesystem::path& folder,
                                              const LimitCommand& command) {
  if (!any_power_cap(folder)) return {};
  try {
    const HeldLimits limits(options, folder, command);
    const LockedFile lock = limits.lock_folder();
    return limits.restore_abandoned();
  } catch (const base::Error&) {
    return {};  // Without NVML or the folder, the files are none of our business.
  }
}

bool any_power_cap(const std::filesystem::path& folder) {
  std::error_code unreadable;
  return std::filesystem::directory_iterator(folder, unreadable) !=
         std::filesystem::directory_iterator();
}

std::filesystem::path power_caps_folder() {
  if (const auto named = base::environment("PARAJOULE_RUNTIME_DIR")) return *named;
  const char* const common = "/run/parajoule";
  if (geteuid() == 0 || access(common, W_OK) == 0) return common;
  // Files that another user has put there must not decide our limits.
  const std::string own = fmt::format("/dev/shm/parajoule-limits-{}", geteuid());
  struct stat status{};
  return lstat(own.c_str(), &status) != 0 || status.st_uid == geteuid() ? own : common;
}

}  // namespace parajoule::meter

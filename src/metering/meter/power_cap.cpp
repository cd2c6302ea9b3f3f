#include "metering/meter/power_cap.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <list>
#include <optional>
#include <sstream>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/environment.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "metering/meter/gpu.h"
#include "metering/meter/gpu_variables.h"
#include "metering/meter/nvml.h"

namespace parajoule::meter {
namespace power_cap {

using base::Watts;
using std::filesystem::path;

base::Error cannot_cap(std::string_view why, base::Fault fault = base::Fault::environment) {
  return {fault, fmt::format("cannot set the power cap: {}", why)};
}

/// NVML counts milliwatts.
bool same(Watts one, Watts other) { return std::abs(one.value - other.value) < 0.5e-3; }

/// A file or folder with flock(2), which ends with the process.
class Locked {
 public:
  Locked(const path& file, int operation)
      : file_(open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)) {
    if (file_ < 0) return;
    do {
      locked_ = flock(file_, operation) == 0;
    } while (!locked_ && errno == EINTR);
  }

  explicit operator bool() const { return locked_; }

 private:
  base::Descriptor file_;
  bool locked_ = false;
};

/// What the file of a capped GPU holds.
struct Change {
  Watts earlier;
  Watts cap;
  std::optional<Watts> leaving = {};  ///< A cap that varies may still be at this value.

  bool made(Watts limit) const { return same(limit, cap) || same(limit, leaving.value_or(cap)); }
};

/// One write of a fixed length replaces the line, so that no kill leaves half of it.
bool write_change(const path& file, const Change& change) {
  std::string line = fmt::format("{:.3f} {:.3f}", change.earlier.value, change.cap.value);
  if (change.leaving) line += fmt::format(" {:.3f}", change.leaving->value);
  const base::Descriptor out(open(file.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644));
  return out >= 0 && base::write_all(out, fmt::format("{:<47}\n", line));
}

constexpr std::string_view needs_root =
    "only root may change a GPU's power limit; use --set-limit-with and the script of `parajoule "
    "doctor --admin`, or under Slurm give `parajoule plan` pilot runs at several --gpu-freq";

/// Returns what went wrong.
std::optional<std::string> set_limit(const NvmlLibrary& library, const LimitCommand& command,
                                     const Gpu& gpu, Watts limit) {
  if (command.empty()) {
    const auto failed = library.set_power_limit(gpu.device, limit);
    if (!failed) return {};
    return failed->code == NvmlFailure::no_permission ? std::string(needs_root) : failed->text;
  }
  if (auto failed = run_limit_command(command, gpu.names.uuid, limit)) return failed;
  const Watts now = library.power_limit(gpu.device).value_or(Watts{0});
  if (same(now, limit)) return {};
  return fmt::format("the command of --set-limit-with left the limit at {:g} W instead of {:g} W",
                     now.value, limit.value);
}

std::optional<Change> change_in(const path& file) {
  std::error_code failed;
  if (!std::filesystem::is_regular_file(file, failed)) return {};
  Change change{};
  const std::string line = base::text_if_any(file);
  std::istringstream text(line);
  const bool whole = line.ends_with('\n') && text >> change.earlier.value >> change.cap.value;
  if (Watts leaving; text >> leaving.value) change.leaving = leaving;
  if (whole && Watts{0} < change.cap && change.cap.value < change.earlier.value + 1e-3)
    return change;
  return {};
}

/// By UUID, because containers number the GPUs differently.
path file_of(const Gpu& gpu, const path& folder) {
  return folder / (gpu.names.uuid.empty() ? std::to_string(gpu.index) : gpu.names.uuid);
}

/// The caller holds the lock of the folder.
std::vector<std::string> restore(const NvmlLibrary& library, const path& folder,
                                 const LimitCommand& command) {
  std::vector<std::string> lines;
  Opened unused;
  for (const Gpu& gpu : all_gpus(library, unused)) {
    const path file = file_of(gpu, folder);
    const Locked abandoned(file, LOCK_EX | LOCK_NB);
    if (!gpu.device || !abandoned) continue;
    const auto change = change_in(file);
    if (!change)
      lines.push_back(
          fmt::format("{} may still have a power cap, because '{}' was damaged; check "
                      "it with nvidia-smi -q -d POWER",
                      gpu.title(), file.string()));
    const Watts now = gpu.limit.value_or(change ? change->cap : Watts{0});
    if (change && change->made(now) && !same(now, change->earlier)) {
      if (const auto failed = set_limit(library, command, gpu, change->earlier)) {
        lines.push_back(
            fmt::format("{} still has a power cap of {:g} W: {}; run nvidia-smi -i {} "
                        "-pl {:g}",
                        gpu.title(), now.value, *failed, gpu.index, change->earlier.value));
        continue;
      }
      lines.push_back(
          fmt::format("{} still had the power cap of {:g} W of a run that was killed; "
                      "its limit is {:g} W again",
                      gpu.title(), now.value, change->earlier.value));
    }
    unlink(file.c_str());
  }
  return lines;
}

NvmlLibrary library_of(const Options& options) {
  auto library = NvmlLibrary::open(options.nvml);
  if (const auto* failed = std::get_if<NvmlFailure>(&library))
    throw cannot_cap(fmt::format("it needs an NVIDIA GPU and its driver ({})", failed->text));
  return std::get<NvmlLibrary>(std::move(library));
}

/// Refuses where it is not certain which GPUs the run uses: the others may be somebody else's.
std::vector<Gpu> gpus_to_cap(const NvmlLibrary& library, const Options& options) {
  Opened found;
  std::vector<Gpu> gpus = all_gpus(library, found);
  Opened doubts;
  const std::set<std::size_t> used = gpus_of_run(options, gpus, doubts);
  for (const Unavailable& doubt : doubts.unavailable)
    if (doubt.state == Unavailable::State::unreadable)
      throw cannot_cap(fmt::format("{}: {}; {}", doubt.what, doubt.reason, doubt.remedy));
  std::erase_if(gpus, [&](const Gpu& gpu) { return !used.contains(gpu.index); });
  if (gpus.empty()) throw cannot_cap("the run has no NVIDIA GPU; `nvidia-smi -L` lists them");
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
  return gpus;
}

/// Gives the GPU's limit of now.
Watts require_supported(const NvmlLibrary& library, const Gpu& gpu, Watts cap) {
  const auto lowest = gpu.device ? library.lowest_power_limit(gpu.device) : std::nullopt;
  if (!lowest || !gpu.limit)
    throw cannot_cap(fmt::format("{} does not report its power limits; see nvidia-smi -q -d POWER",
                                 gpu.title()));
  const Watts limit = std::min(*gpu.limit, gpu.enforced.value_or(*gpu.limit));
  if ((cap < *lowest && !same(cap, *lowest)) || (cap > limit && !same(cap, limit)))
    throw cannot_cap(fmt::format("{} takes a cap from {:g} W to its present limit of {:g} W, not "
                                 "{:g} W",
                                 gpu.title(), lowest->value, limit.value, cap.value),
                     base::Fault::usage);
  return *gpu.limit;
}

}  // namespace power_cap

class PowerCap::Capped {
 public:
  Capped(const Options& options, std::filesystem::path folder, LimitCommand command)
      : library_(power_cap::library_of(options)),
        folder_(std::move(folder)),
        command_(std::move(command)) {}
  ~Capped() {
    const power_cap::Locked folder(folder_, LOCK_EX);
    files_.clear();
    for (const auto& [gpu, change] : changes_) {
      const bool forgotten = !power_cap::change_in(power_cap::file_of(gpu, folder_));
      const auto now = library_.power_limit(gpu.device);
      if (forgotten && now && change.made(*now))
        power_cap::set_limit(library_, command_, gpu, change.earlier);
    }
    if (folder) power_cap::restore(library_, folder_, command_);
  }
  Capped(const Capped&) = delete;
  Capped& operator=(const Capped&) = delete;

  template <class Cap>
  void set(Cap cap, const Options& options) {
    if (mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST) refuse_folder();
    const power_cap::Locked folder(folder_, LOCK_EX);
    if (!folder) refuse_folder();
    power_cap::restore(library_, folder_, command_);
    for (const Gpu& gpu : power_cap::gpus_to_cap(library_, options)) set(cap, gpu);
  }

  std::string change() const {
    for (const auto& [gpu, change] : changes_) {
      auto now = library_.power_limit(gpu.device);
      base::Watts expected = change.cap;
      if (now && power_cap::same(*now, expected)) {
        now = std::min(*now, library_.enforced_power_limit(gpu.device).value_or(*now));
        expected = std::min(expected, gpu.enforced.value_or(expected));
      }
      if (now && !power_cap::same(*now, expected))
        return fmt::format("{} has a limit of {:g} W now", gpu.title(), now->value);
    }
    return {};
  }

  void vary(const std::vector<double>& limits) {
    for (std::size_t i = 0; i < ranges.size(); ++i) {
      const bool lowers = !limits.empty() && limits.at(i) < ranges[i].found;
      const base::Watts limit =
          lowers ? base::Watts{std::max(limits[i], ranges[i].lowest)} : changes_[i].second.earlier;
      const bool stays = power_cap::same(limit, changes_[i].second.cap);
      if (const std::string other = i == 0 || !stays ? change() : ""; !other.empty())
        throw base::Error(base::Fault::environment, "somebody else has changed a limit: " + other);
      if (!stays) apply(changes_[i].first, changes_[i].second, limit);
    }
  }

  std::vector<LimitRange> ranges;

 private:
  [[noreturn]] void refuse_folder() const {
    const int code = errno;
    throw power_cap::cannot_cap(
        code == EACCES ? std::string(power_cap::needs_root)
                       : fmt::format("'{}': {}; PARAJOULE_RUNTIME_DIR names another folder",
                                     folder_.string(), std::strerror(code)));
  }

  [[noreturn]] static void refuse_shared(const std::string& why) {
    throw power_cap::cannot_cap(
        why + "; wait for its end, or choose other GPUs with CUDA_VISIBLE_DEVICES");
  }

  void set(base::Watts cap, const Gpu& gpu) {
    const auto other = power_cap::change_in(power_cap::file_of(gpu, folder_));
    if (other && (other->leaving || !power_cap::same(other->cap, cap)))
      refuse_shared(
          fmt::format("another run has capped {} at {:g} W", gpu.title(), other->cap.value));
    const base::Watts limit = power_cap::require_supported(library_, gpu, cap);
    const base::Watts earlier = other && power_cap::same(limit, cap) ? other->earlier : limit;
    apply(gpu, hold(gpu, {.earlier = earlier, .cap = cap}), cap);
  }

  void set(Varying varying, const Gpu& gpu) {
    if (power_cap::change_in(power_cap::file_of(gpu, folder_)))
      refuse_shared("another run sets the limit of " + gpu.title());
    const base::Watts limit = gpu.limit.value_or(base::Watts{0});
    const base::Watts found = std::min(limit, gpu.enforced.value_or(limit));
    power_cap::require_supported(library_, gpu, found);
    const auto processes = library_.processes(gpu.device);
    if (const auto* count = std::get_if<double>(&processes);
        count && *count > varying.own_processes)
      refuse_shared("another program computes on " + gpu.title());
    if (!gpu.names.parts.empty()) throw power_cap::cannot_cap(gpu.title() + " is divided by MIG");
    // Only a real change shows that we may set limits.
    const base::Watts trial{std::ceil(found.value) - 1};
    const base::Watts lowest = library_.lowest_power_limit(gpu.device).value_or(found);
    if (trial < lowest) throw power_cap::cannot_cap(gpu.title() + " has its lowest limit already");
    ranges.push_back({gpu.names.uuid, lowest.value, found.value});
    power_cap::Change& change = hold(gpu, {.earlier = limit, .cap = limit, .leaving = limit});
    apply(gpu, change, trial);
    apply(gpu, change, limit);
  }

  power_cap::Change& hold(const Gpu& gpu, const power_cap::Change& change) {
    const std::filesystem::path file = power_cap::file_of(gpu, folder_);
    if (!power_cap::write_change(file, change) || !files_.emplace_back(file, LOCK_SH))
      refuse_folder();
    return changes_.emplace_back(gpu, change).second;
  }

  void apply(const Gpu& gpu, power_cap::Change& change, base::Watts cap) {
    // The file comes first: a crash in between must not leave a cap that nobody knows of.
    const std::filesystem::path file = power_cap::file_of(gpu, folder_);
    change.cap = cap;
    if (!power_cap::write_change(file, change)) refuse_folder();
    const auto failed = power_cap::set_limit(library_, command_, gpu, cap);
    // A command may have set another limit than it was asked to, which must be restored too.
    if (failed && !command_.empty())
      change.leaving = library_.power_limit(gpu.device);
    else if (!failed && change.leaving)
      change.leaving = cap;
    power_cap::write_change(file, change);
    if (failed) throw power_cap::cannot_cap(fmt::format("{}: {}", gpu.title(), *failed));
  }

  const NvmlLibrary library_;  // keeps the driver loaded, and with it the cap
  const std::filesystem::path folder_;
  const LimitCommand command_;
  std::list<power_cap::Locked> files_;
  std::vector<std::pair<Gpu, power_cap::Change>> changes_;  // in case the files are lost
};

PowerCap::PowerCap(base::Watts cap, const Options& options, const std::filesystem::path& folder,
                   LimitCommand command)
    : capped_(std::make_unique<Capped>(options, folder, std::move(command))) {
  capped_->set(cap, options);
}

PowerCap::PowerCap(Varying varying, const Options& options, const std::filesystem::path& folder,
                   LimitCommand command)
    : capped_(std::make_unique<Capped>(options, folder, std::move(command))) {
  capped_->set(varying, options);
}

PowerCap::~PowerCap() = default;

std::string PowerCap::change() const { return capped_->change(); }

std::vector<LimitRange> PowerCap::ranges() const { return capped_->ranges; }

void PowerCap::vary(const std::vector<double>& limits) { capped_->vary(limits); }

std::vector<std::string> restore_power_limits(const Options& options,
                                              const std::filesystem::path& folder,
                                              const LimitCommand& command) {
  if (!any_power_cap(folder)) return {};
  const auto library = NvmlLibrary::open(options.nvml);
  const auto* opened = std::get_if<NvmlLibrary>(&library);
  const power_cap::Locked locked(folder, LOCK_EX);
  return opened && locked ? power_cap::restore(*opened, folder, command)
                          : std::vector<std::string>();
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
  struct stat status {};
  return lstat(own.c_str(), &status) != 0 || status.st_uid == geteuid() ? own : common;
}

}  // namespace parajoule::meter

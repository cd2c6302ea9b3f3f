#include "metering/meter/varying_limits.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>
#include <sys/file.h>

namespace parajoule::meter {
namespace {

using base::Seconds;
using base::Watts;

/// An enforced limit that stays at another value for so long becomes the one that was found.
constexpr Seconds lasting_deviation{60};
/// The time between attempts to restore a limit doubles from the first to the second.
constexpr Seconds first_retry{1}, latest_retry{60};

/// The limit of a superchip's module covers its GPU and its processor (NVML_POWER_SCOPE_MODULE).
std::optional<Watts> module_limit_of(const NvmlLibrary& library, const Gpu& gpu) {
  if (!gpu.device || !module_of(gpu)) return {};
  const auto answer = library.power(gpu.device, NvmlPower::current_limit, NvmlScope::module);
  const auto* limit = std::get_if<Watts>(&answer);
  return limit && *limit > Watts{0} ? std::optional(*limit) : std::nullopt;
}

/// The most that a GPU can draw while its own limit is `limit`.
Watts ceiling_of(const NvmlLibrary& library, const Gpu& gpu, Watts limit) {
  return std::min({limit, library.enforced_power_limit(gpu.device).value_or(limit),
                   module_limit_of(library, gpu).value_or(limit)});
}

LimitRange range_of(const NvmlLibrary& library, const Gpu& gpu, Watts limit) {
  const Watts found = ceiling_of(library, gpu, limit);
  return {std::min(found, library.lowest_power_limit(gpu.device).value_or(found)).value,
          found.value};
}

Watts trial_limit(const LimitRange& range) { return {std::ceil(range.found) - 1}; }

std::optional<LimitObstacle> other_user(const HeldLimits& limits, const Gpu& gpu,
                                        Neighbours& neighbours) {
  const bool computes = gpu.device && neighbours.any_computes(Seconds(0));
  if (limits.noted(gpu))
    return LimitObstacle{"another run sets the limit of " + gpu.title(), choose_other_gpus};
  if (!computes) return {};
  return LimitObstacle{"another program computes on " + gpu.title(), choose_other_gpus};
}

std::optional<LimitObstacle> unfitness(const NvmlLibrary& library, const Gpu& gpu) {
  if (!gpu.names.parts.empty())
    return LimitObstacle{gpu.title() + " is divided by MIG, so its limit is also that of others",
                         "choose whole GPUs with CUDA_VISIBLE_DEVICES"};
  if (!gpu.device || !gpu.limit || !library.lowest_power_limit(gpu.device))
    return LimitObstacle{gpu.title() + " does not report its power limits, as in many laptops",
                         "see nvidia-smi -q -d POWER"};
  const LimitRange range = range_of(library, gpu, *gpu.limit);
  if (trial_limit(range).value >= range.lowest) return {};
  return LimitObstacle{gpu.title() + " has its lowest limit already"};
}

bool has_chosen_gpus(const Options& options) {
  const auto ranks = options.gpu_variables.value_or(std::vector{own_gpu_variables()});
  const auto is_set = [](const GpuVariables& rank) { return rank.cuda.has_value(); };
  return has_allocated_gpus() || (!ranks.empty() && std::ranges::all_of(ranks, is_set));
}

LimitObstacle with_title(const Gpu& gpu, LimitObstacle failure) {
  failure.what = fmt::format("{}: {}", gpu.title(), failure.what);
  return failure;
}

}  // namespace

VaryingLimits::VaryingLimits(Job job, const Options& options, const std::filesystem::path& folder,
                             LimitCommand command)
    : limits_(options, folder, std::move(command)), are_chosen_(has_chosen_gpus(options)) {
  const LockedFile lock = limits_.lock_folder();
  limits_.restore_abandoned();
  std::optional<LimitObstacle> first_user;
  const Watched* tried = nullptr;
  for (const Gpu& gpu : limits_.visible_gpus(options))
    watched_.emplace_back(gpu, limits_.library, job);
  for (Watched& one : watched_) {
    const Gpu& gpu = one.gpu;
    const auto user = other_user(limits_, gpu, one.neighbours);
    visible_.push_back({gpu.names.uuid, !user});
    if (!first_user) first_user = user;
    if (user) continue;
    if (const auto obstacle = unfitness(limits_.library, gpu)) throw cannot_cap(obstacle->text());
    if (!tried || (tried->neighbours.any_listed() && !one.neighbours.any_listed())) tried = &one;
  }
  if (!tried) throw cannot_cap(first_user.value_or(LimitObstacle()).text());
  try_limit(tried->gpu);
}

VaryingLimits::Watched::Watched(Gpu of, const NvmlLibrary& library, Job job)
    : gpu(std::move(of)), neighbours(library, gpu.device, job.own_processes) {
  neighbours.job().add_root(job.root);
}

/// Only a real change shows that a site's command sets limits.
void VaryingLimits::try_limit(const Gpu& gpu) {
  const Watts limit = gpu.limit.value_or(Watts{0});
  HeldLimits::Held& held = limits_.hold(gpu, {.earlier = limit, .cap = limit, .leaving = limit});
  for (const Watts trial : {trial_limit(range_of(limits_.library, gpu, limit)), limit})
    if (const auto failed = limits_.apply({{&held, trial}}).front())
      throw cannot_cap(with_title(gpu, *failed).text());
  limits_.let_go([](const Gpu&) { return true; });
}

void VaryingLimits::add_job_variable(const std::string& name, const std::string& value) {
  for (Watched& one : watched_) one.neighbours.job().add_variable(name, value);
}

std::vector<std::size_t> VaryingLimits::find_job() {
  const bool is_given = are_chosen_ || watched_.size() == 1;
  std::vector<std::size_t> places;
  for (std::size_t place = 0; Watched& one : watched_) {
    if (visible_[place].is_free && one.neighbours.job_computes().value_or(is_given))
      places.push_back(place);
    ++place;
  }
  return places;
}

void VaryingLimits::use(const std::vector<std::size_t>& places) {
  std::set<unsigned> used;
  for (std::size_t place = 0; Watched& one : watched_) {
    one.is_used = std::ranges::contains(places, place++);
    if (one.is_used) used.insert(one.gpu.index);
  }
  const LockedFile lock = limits_.lock_folder();
  limits_.let_go([&](const Gpu& gpu) { return !used.contains(gpu.index); });
}

/// Returns false while another run holds the GPU.
bool VaryingLimits::take(Watched& one) {
  if (limits_.held.contains(one.gpu.index)) return true;
  const LockedFile lock = limits_.lock_folder();
  if (limits_.noted(one.gpu)) limits_.restore_abandoned();
  if (limits_.noted(one.gpu)) return false;
  if (const auto now = limits_.library.power_limit(one.gpu.device)) one.gpu.limit = now;
  if (const auto obstacle = unfitness(limits_.library, one.gpu)) throw cannot_cap(obstacle->text());
  const Watts limit = one.gpu.limit.value_or(Watts{0});
  limits_.hold(one.gpu, {.earlier = limit, .cap = limit, .leaving = limit});
  one.range = range_of(limits_.library, one.gpu, limit);
  return true;
}

void VaryingLimits::check(Watched& one, Seconds now, LimitState& state) {
  using enum Disturbance::Cause;
  const Gpu& gpu = one.gpu;
  const auto disturb = [&](Disturbance::Cause cause, std::string text) {
    state.disturbances.push_back({cause, std::move(text)});
  };
  if (!take(one)) return disturb(neighbour, "another run had set the limit of " + gpu.title());
  if (one.neighbours.any_computes(now))
    disturb(neighbour, "another program computed on " + gpu.title());
  const auto limit = limits_.library.power_limit(gpu.device);
  if (!limit) return disturb(failure, gpu.title() + " did not report its power limit");
  LimitChange& change = limits_.held.at(gpu.index).change;
  if (!change.made(*limit))
    throw base::Error(base::Fault::environment,
                      fmt::format("somebody else has changed a limit: {} has a limit of {:g} W now",
                                  gpu.title(), limit->value));
  change.leaving = limit;
  const Watts ceiling = ceiling_of(limits_.library, gpu, *limit);
  if (same_limit(ceiling, std::min(*limit, Watts{one.range.found}))) return one.deviation.reset();
  disturb(enforced_limit,
          fmt::format("the node enforced {:g} W on {}", ceiling.value, gpu.title()));
  if (!one.deviation || !same_limit(one.deviation->first, ceiling)) one.deviation = {ceiling, now};
  if (now >= one.deviation->second + lasting_deviation)
    one.range = range_of(limits_.library, gpu, change.earlier);
}

/// Returns the first failure.
std::optional<Disturbance> VaryingLimits::move_to(const std::vector<double>& limits) {
  std::vector<HeldLimits::Move> moves;
  for (std::size_t place = 0; const Watched& one : watched_) {
    const auto found = limits_.held.find(one.gpu.index);
    if (found == limits_.held.end()) continue;
    const LimitChange& change = found->second.change;
    const double wanted = limits.empty() ? one.range.found : limits.at(place++);
    const Watts limit =
        wanted < one.range.found ? Watts{std::max(wanted, one.range.lowest)} : change.earlier;
    if (!same_limit(limit, change.leaving.value_or(change.cap)))
      moves.push_back({&found->second, limit});
  }
  const auto failures = limits_.apply(moves);
  for (std::size_t i = 0; i < moves.size(); ++i) {
    const auto& failed = failures[i];
    const auto& [gpu, change, file] = *moves[i].held;
    if (!failed) continue;
    if (!limits.empty())
      return Disturbance{Disturbance::Cause::failure, with_title(gpu, *failed).text()};
    return Disturbance{
        Disturbance::Cause::stuck_limit,
        still_capped_text(gpu, change.leaving.value_or(change.cap), change.earlier, *failed)};
  }
  return {};
}

LimitState VaryingLimits::vary(const std::vector<double>& limits, Seconds now) {
  LimitState state;
  for (Watched& one : watched_) {
    if (!one.is_used) continue;
    check(one, now, state);
    state.ranges.push_back(one.range);
  }
  bool restores = limits.empty() || stuck_ || !state.disturbances.empty();
  if (const auto failed = restores ? std::nullopt : move_to(limits)) {
    state.disturbances.push_back(*failed);
    restores = true;
  }
  if (restores && now >= retry_at_) {
    stuck_ = move_to({});
    retry_after_ = stuck_ ? std::clamp(2 * retry_after_, first_retry, latest_retry) : Seconds(0);
    retry_at_ = now + retry_after_;
  }
  if (stuck_) state.disturbances.push_back(*stuck_);
  state.lowered = std::ranges::any_of(limits_.held, [](const auto& entry) {
    const LimitChange& change = entry.second.change;
    return !same_limit(change.leaving.value_or(change.cap), change.earlier);
  });
  return state;
}

std::vector<LimitProspect> limit_prospects(const Options& options,
                                           const std::filesystem::path& folder,
                                           LimitCommand command) {
  const HeldLimits limits(options, folder, std::move(command));
  const LockedFile lock(folder, LOCK_EX);  // No run may begin to change a limit meanwhile.
  std::vector<LimitProspect> prospects;
  for (const Gpu& gpu : limits.visible_gpus(options)) {
    Neighbours neighbours(limits.library, gpu.device, 0);
    auto obstacle = other_user(limits, gpu, neighbours);
    if (!obstacle) obstacle = unfitness(limits.library, gpu);
    if (const auto limit = obstacle ? std::nullopt : limits.library.power_limit(gpu.device))
      if (const auto failed = limits.set(gpu, *limit)) obstacle = with_title(gpu, *failed);
    prospects.push_back({gpu.title(), std::move(obstacle), module_limit_of(limits.library, gpu)});
  }
  return prospects;
}

}  // namespace parajoule::meter

#include "metering/meter/neighbours.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

namespace parajoule::meter {
namespace {

/// A desktop that only redraws its windows stays below this share of the time.
constexpr double working_share = 0.1;
/// The driver's samples of so long a time are asked for.
constexpr std::chrono::seconds recent_samples{2};
/// A process that is seen more briefly may be one of the job that ended before it was looked up.
constexpr base::Seconds shortest_stay{0.9};

void add_listed(const NvmlAnswer<std::vector<NvmlProcess>>& answer, std::set<int>& ids) {
  if (const auto* list = std::get_if<0>(&answer))
    for (const NvmlProcess& process : *list) ids.insert(process.id);
}

bool process_exists(int id) { return id > 0 && (kill(id, 0) == 0 || errno == EPERM); }

bool has_owner(const std::map<int, ProcessOwner>& owners, ProcessOwner owner) {
  return std::ranges::any_of(owners, [&](const auto& entry) { return entry.second == owner; });
}

std::optional<std::set<int>> working_processes(const NvmlLibrary& library, NvmlDevice device) {
  const auto answer =
      library.process_shares(device, std::chrono::system_clock::now() - recent_samples);
  const auto* shares = std::get_if<0>(&answer);
  if (!shares) return {};
  std::set<int> ids;
  for (const auto& [id, share] : *shares)
    if (share > working_share) ids.insert(id);
  return ids;
}

std::optional<double> busy_share(const NvmlLibrary& library, NvmlDevice device) {
  const auto busy = library.busy(device);
  const auto* share = std::get_if<double>(&busy);
  return share ? std::optional(*share) : std::nullopt;
}

/// Returns nothing if the listed processes explain all work of the GPU. The job's `own_processes`
/// are waiting, so they explain none.
std::optional<std::set<int>> unlisted_workers(const NvmlLibrary& library, NvmlDevice device,
                                              int own_processes) {
  if (busy_share(library, device).value_or(0) <= working_share) return {};
  std::set<int> listed;
  add_listed(library.process_list(device, NvmlProcesses::compute), listed);
  std::set<int> working = working_processes(library, device).value_or(std::set<int>());
  const bool any_listed_works =
      std::erase_if(working, [&](int id) { return listed.contains(id); }) > 0;
  const bool is_explained = any_listed_works || std::ssize(listed) > own_processes;
  return !is_explained || !working.empty() ? std::optional(working) : std::nullopt;
}

}  // namespace

Neighbours::Neighbours(const NvmlLibrary& library, NvmlDevice device, int own_processes)
    : library_(library), device_(device), own_processes_(own_processes) {}

std::map<int, ProcessOwner> Neighbours::look(std::optional<std::set<int>>& working) {
  std::set<int> ids;
  add_listed(library_.process_list(device_, NvmlProcesses::compute), ids);
  working = working_processes(library_, device_);
  // Programs that only draw are not listed. Samples also name processes that have ended.
  if (working && recognised_)
    std::ranges::copy_if(*working, std::inserter(ids, ids.end()), process_exists);
  std::map<int, ProcessOwner> owners = job_.owners(ids);
  if (!has_owner(owners, ProcessOwner::mps_server)) return owners;
  working.reset();  // The server works for all its clients.
  add_listed(library_.process_list(device_, NvmlProcesses::mps_clients), ids);
  return job_.owners(ids);
}

/// The utilisation is that of the last sample period, which may last a second (nvml.h, at
/// nvmlUtilization_t). So at first it may be that of a command that has just ended, or of the job's
/// own preparations.
void Neighbours::look_for_hidden() {
  constexpr std::chrono::milliseconds after_sample_period{1200};
  if (!unlisted_workers(library_, device_, own_processes_)) return;
  std::this_thread::sleep_until(made_at_ + after_sample_period);
  hidden_ = unlisted_workers(library_, device_, own_processes_);
}

/// Without ids, nothing can show that a hidden neighbour has left.
bool Neighbours::hidden_computes(const std::optional<std::set<int>>& working, std::size_t listed,
                                 base::Seconds now) {
  if (!working || working->size() <= listed)
    unexplained_since_.reset();
  else if (!unexplained_since_)
    unexplained_since_ = now;
  if (unexplained_since_ && now >= *unexplained_since_ + recent_samples + shortest_stay)
    return true;
  if (!hidden_) return false;
  return hidden_->empty() || !working ||
         std::ranges::any_of(*hidden_, [&](int id) { return working->contains(id); });
}

std::optional<bool> Neighbours::job_computes() {
  const auto list = library_.process_list(device_, NvmlProcesses::compute);
  if (std::holds_alternative<NvmlFailure>(list)) return {};
  std::optional<std::set<int>> working;
  if (!has_owner(look(working), ProcessOwner::job)) return false;
  return (working && !working->empty()) || busy_share(library_, device_).value_or(1) > 0;
}

bool Neighbours::any_computes(base::Seconds now) {
  const bool is_first = !std::exchange(has_looked_, true);
  if (is_first) look_for_hidden();
  std::optional<std::set<int>> working;
  const std::map<int, ProcessOwner> owners = look(working);
  recognised_ = has_owner(owners, ProcessOwner::job);
  const auto may_work = [&] { return busy_share(library_, device_).value_or(1) > working_share; };
  std::erase_if(seen_, [&](const auto& entry) { return !owners.contains(entry.first); });
  int computing = 0, computing_earlier = 0;
  for (const auto& [id, owner] : owners) {
    if (owner != ProcessOwner::others) continue;
    const Seen& seen =
        seen_.try_emplace(id, Seen{now, is_first, !is_first || may_work()}).first->second;
    if (!(working ? working->contains(id) : seen.presumed_to_work)) continue;
    computing += int(seen.at_first_look || now >= seen.since + shortest_stay);
    computing_earlier += int(seen.at_first_look);
  }
  if (hidden_computes(working, owners.size(), now)) return true;
  if (recognised_) return computing > 0;
  if (own_processes_ == 0) return computing_earlier > 0;
  return working && !is_first ? computing > own_processes_ : any_listed() && computing > 0;
}

}  // namespace parajoule::meter

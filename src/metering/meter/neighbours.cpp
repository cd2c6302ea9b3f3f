#include "metering/meter/neighbours.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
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

bool Neighbours::any_computes(base::Seconds now) {
  const bool is_first = !std::exchange(has_looked_, true);
  std::optional<std::set<int>> working;
  const std::map<int, ProcessOwner> owners = look(working);
  recognised_ = has_owner(owners, ProcessOwner::job);
  const auto may_work = [&] {
    const auto busy = library_.busy(device_);
    return !std::holds_alternative<double>(busy) || std::get<double>(busy) > working_share;
  };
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
  if (recognised_) return computing > 0;
  if (own_processes_ == 0) return computing_earlier > 0;
  return working && !is_first ? computing > own_processes_ : any_listed() && computing > 0;
}

}  // namespace parajoule::meter

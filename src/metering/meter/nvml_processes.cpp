#include "metering/meter/nvml_processes.h"

#include <algorithm>

namespace parajoule::meter {

NvmlAnswer<double> GpuProcesses::count(NvmlDevice device, Group group) {
  std::unique_lock lock(mutex_);
  if (answered_.empty() || answered_.contains({device, group})) refresh(lock);
  answered_.emplace(device, group);
  const List& list = lists_.at(device);
  if (const auto* failure = std::get_if<NvmlFailure>(&list)) return *failure;
  return double(std::ranges::count_if(std::get<0>(list), [&](const NvmlProcess& process) {
    const ProcessOwner owner = owners_.at(process.id);
    if (group == Group::job) return owner == ProcessOwner::job && !is_stray(process);
    return group == Group::all || owner == ProcessOwner::others;
  }));
}

void GpuProcesses::refresh(std::unique_lock<std::mutex>& lock) {
  std::map<NvmlDevice, List> lists;
  std::set<int> ids;
  for (NvmlDevice device : devices_)
    if (const auto* list =
            std::get_if<0>(&lists.emplace(device, fetch(device, lock)).first->second))
      for (const NvmlProcess& process : *list) ids.insert(process.id);
  owners_ = job_->owners(ids);
  lists_ = std::move(lists);
  answered_.clear();
}

/// The driver is asked for the clients of MPS only if the previous round has found a server.
GpuProcesses::List GpuProcesses::fetch(NvmlDevice device, std::unique_lock<std::mutex>& lock) {
  if (!being_asked_.insert(device).second) return NvmlFailure{NvmlFailure::blank, "no answer"};
  const auto is_server = [](const auto& entry) { return entry.second == ProcessOwner::mps_server; };
  const bool has_server = std::ranges::any_of(owners_, is_server);
  lock.unlock();
  List answer = library_->process_list(device, NvmlProcesses::compute);
  if (auto* list = std::get_if<0>(&answer); list && has_server) add_mps_clients(device, *list);
  lock.lock();
  being_asked_.erase(device);
  return answer;
}

void GpuProcesses::add_mps_clients(NvmlDevice device, std::vector<NvmlProcess>& list) const {
  const auto answer = library_->process_list(device, NvmlProcesses::mps_clients);
  if (const auto* clients = std::get_if<0>(&answer))
    for (const NvmlProcess& client : *clients)
      if (!std::ranges::contains(list, client.id, &NvmlProcess::id)) list.push_back(client);
}

/// A rank that touches CUDA before it chooses its GPU leaves a context on GPU 0, which takes some
/// hundred megabytes.
bool GpuProcesses::is_stray(const NvmlProcess& process) const {
  constexpr std::uint64_t largest_context = std::uint64_t(1) << 30;
  if (!process.bytes || *process.bytes > largest_context) return false;
  for (const auto& [device, answer] : lists_)
    if (const auto* list = std::get_if<0>(&answer))
      for (const NvmlProcess& other : *list)
        if (other.id == process.id && other.bytes > process.bytes) return true;
  return false;
}

}  // namespace parajoule::meter

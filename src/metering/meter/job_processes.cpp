#include "metering/meter/job_processes.h"

#include <algorithm>
#include <array>
#include <fstream>
#include <string_view>
#include <system_error>

#include <unistd.h>

#include "base/parse.h"

namespace parajoule::meter {
namespace {

struct ProcessStatus {
  std::string name;
  int thread_group = 0;
  int parent = 0;
};

/// The result is empty for a process that has ended or is hidden.
ProcessStatus read_process_status(const std::filesystem::path& proc, int process) {
  ProcessStatus status;
  std::ifstream file(proc / std::to_string(process) / "status");
  for (std::string key, value; std::getline(file, key, '\t') && std::getline(file, value);) {
    if (key == "Name:") status.name = value;
    if (key == "Tgid:") status.thread_group = base::parse_number<int>(value).value_or(0);
    if (key == "PPid:") status.parent = base::parse_number<int>(value).value_or(0);
  }
  return status;
}

bool is_started_by_launcher(const std::filesystem::path& proc, int process) {
  constexpr std::array<std::string_view, 6> variables = {
      "LOCAL_RANK=",    "OMPI_COMM_WORLD_LOCAL_RANK=", "MPI_LOCALRANKID=", "PMIX_RANK=",
      "SLURM_STEP_ID=", "PARAJOULE_REGIONS="};
  std::ifstream file(proc / std::to_string(process) / "environ");
  for (std::string entry; std::getline(file, entry, '\0');)
    if (std::ranges::any_of(variables, [&](auto name) { return entry.starts_with(name); }))
      return true;
  return false;
}

/// A kernel without PID namespaces has no such link, and gives all processes the empty name.
std::string own_pid_namespace() {
  std::error_code no_link;
  return std::filesystem::read_symlink("/proc/self/ns/pid", no_link);
}

}  // namespace

void JobProcesses::add_root(int process) {
  const std::lock_guard lock(mutex_);
  if (roots_.insert(process).second) known_.clear();
}

void JobProcesses::add_variable(const std::string& name, const std::string& value) {
  const std::lock_guard lock(mutex_);
  variables_.insert(name + '=' + value);
}

std::map<int, ProcessOwner> JobProcesses::owners(const std::set<int>& processes) const {
  const std::lock_guard lock(mutex_);
  std::erase_if(known_, [&](const auto& entry) { return !processes.contains(entry.first); });
  for (const int process : processes)
    if (!known_.contains(process)) known_[process] = look_up(process);
  return known_;
}

std::set<int> JobProcesses::roots() const {
  const std::lock_guard lock(mutex_);
  return roots_;
}

bool JobProcesses::started_with_variable(int process) const {
  const std::lock_guard lock(mutex_);
  return has_variable(process);
}

ProcessOwner JobProcesses::look_up(int process) const {
  const ProcessStatus status = read_process_status(proc_, process);
  // An id of the host may happen to be that of a thread in this PID namespace.
  if (status.thread_group != process) return ProcessOwner::others;
  // The kernel keeps 15 letters of nvidia-cuda-mps-server.
  if (status.name == "nvidia-cuda-mps") return ProcessOwner::mps_server;
  for (std::set<int> visited; process > 0 && visited.insert(process).second;
       process = read_process_status(proc_, process).parent)
    if (roots_.contains(process) || has_variable(process)) return ProcessOwner::job;
  return ProcessOwner::others;
}

bool JobProcesses::has_variable(int process) const {
  if (variables_.empty()) return false;
  std::ifstream file(proc_ / std::to_string(process) / "environ");
  for (std::string entry; std::getline(file, entry, '\0');)
    if (variables_.contains(entry)) return true;
  return false;
}

std::string own_process_name() { return std::to_string(getpid()) + ' ' + own_pid_namespace(); }

std::shared_ptr<JobProcesses> job_of_processes(const std::vector<std::string>& names) {
  const std::string suffix = ' ' + own_pid_namespace();
  auto job = std::make_shared<JobProcesses>();
  for (std::string_view name : names) {
    const auto process = base::take_number<int>(name);
    if (!process || name != suffix) return nullptr;
    job->add_root(*process);
  }
  return job;
}

std::shared_ptr<JobProcesses> job_of_launcher(const std::filesystem::path& proc) {
  auto job = std::make_shared<JobProcesses>(proc);
  for (int process = getpid(); process > 0; process = read_process_status(proc, process).parent) {
    job->add_root(process);
    if (!is_started_by_launcher(proc, process)) break;
  }
  return job;
}

}  // namespace parajoule::meter

#pragma once

// Tells the processes of a job from the others on its node.

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace parajoule::meter {

enum class ProcessOwner : std::uint8_t {
  job,
  others,
  mps_server,  ///< NVIDIA's Multi-Process Service computes for its clients, whoever they are.
};

/// Any thread may call any member.
class JobProcesses {
 public:
  explicit JobProcesses(std::filesystem::path proc = "/proc") : proc_(std::move(proc)) {}

  /// Adds this process and its descendants to the job.
  void add_root(int process);

  /// Adds the processes that will start with this variable, and their descendants. That finds
  /// those too that a scheduler's daemon starts for the job.
  void add_variable(const std::string& name, const std::string& value);

  /// Looks up only those that the previous call did not have.
  std::map<int, ProcessOwner> owners(const std::set<int>& processes) const;

  std::set<int> roots() const;

  /// Whether the process has one of the variables of `add_variable`.
  bool started_with_variable(int process) const;

 private:
  ProcessOwner look_up(int process) const;
  bool has_variable(int process) const;

  std::filesystem::path proc_;
  mutable std::mutex mutex_;
  std::set<int> roots_;
  std::set<std::string> variables_;  ///< NAME=value
  mutable std::map<int, ProcessOwner> known_;
};

/// Names this process to the others of its node, by its id and its PID namespace.
std::string own_process_name();

/// Returns the job of the named processes. It is null if one is in another PID namespace, where
/// this process cannot follow it.
std::shared_ptr<JobProcesses> job_of_processes(const std::vector<std::string>& names);

/// Returns the job of this process. If a launcher such as torchrun, mpirun, srun or
/// `parajoule measure` has started it, that is all that the launcher has started on this node.
std::shared_ptr<JobProcesses> job_of_launcher(const std::filesystem::path& proc);

}  // namespace parajoule::meter

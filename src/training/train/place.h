#pragma once

// Which ranks run on which machine, whatever the method is told: a meter has one owner a machine.

#include <optional>
#include <string>
#include <vector>

#include "metering/meter/gpu_variables.h"
#include "parallel/comm/communicator.h"

namespace parajoule::train {

/// The machine this process runs on, and what of it this process may use.
struct Machine {
  std::string boot_id;  ///< of the kernel: tells machines apart that share a host name
  std::string host;
  int cpus = 0;
  std::int64_t memory_bytes = 0;
  std::vector<int> cores;                   ///< logical processors this process may run on
  meter::GpuVariables gpus;                 ///< this process was given
  std::vector<std::string> gpu_files = {};  ///< this process may open
  std::string process = {};                 ///< as `meter::own_process_name` gives it
};
Machine this_machine();

/// Collective. The texts of all ranks, in their order.
std::vector<std::string> gathered(comm::Communicator& group, const std::string& own);

/// Where one rank is among all.
struct Place {
  int nodes = 1;               ///< machines
  int node = 0;                ///< machines counted from 0, in the order of their first ranks
  bool owner = false;          ///< the first rank of its machine
  bool first_machine = false;  ///< rank 0's
  std::vector<int> cores;      ///< processors that the ranks of this machine may run on, together
  std::vector<meter::GpuVariables> gpus;  ///< given to each of these ranks
  std::vector<std::string> gpu_files;     ///< that any of them may open
  std::vector<std::string> processes;     ///< of these ranks
};

/// Collective.
Place find_place(comm::Communicator& group, const Machine& machine);

}  // namespace parajoule::train

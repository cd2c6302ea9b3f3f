#pragma once

// A machine as a file describes it: machines/*.toml.

#include <map>
#include <optional>
#include <string>

#include "base/quantity.h"
#include "parallel/virtual_time/options.h"

namespace parajoule::simulate {

struct Machine {
  std::string name;
  std::string source;  ///< where each number is from
  std::string device_kind;
  std::map<std::string, double> flops_per_second;  ///< by precision: float32, tf32, bfloat16 ...
  double memory_bytes = 0;                         ///< of a device
  virtual_time::Device device;
  int devices = 1;  ///< of a node
  int cores = 1;    ///< of a node
  // What is not known may be left out:
  std::optional<base::Watts> host = {};            ///< of a node, beside its devices
  std::optional<virtual_time::Link> node = {};     ///< between devices of a node
  std::optional<virtual_time::Link> network = {};  ///< between nodes
  /// Samples per second of one rank's loader, by the experiment's `data`.
  std::map<std::string, double> loading = {};
  /// The same for each of its threads. With both, the lower rate holds.
  std::map<std::string, double> loading_per_thread = {};
  base::Seconds loader_start{0};  ///< idle time before each pass over the training set
};

/// The text of such a file.
std::string written(const Machine& machine);

/// Throws Error{input} that names file, line and key.
Machine read_machine(const std::string& path);
Machine machine_in(const std::string& text, const std::string& path);

}  // namespace parajoule::simulate

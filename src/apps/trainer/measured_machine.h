#pragma once

// From what `parajoule calibrate` has measured to a machine file, every number of which says how it
// came about.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "analysis/hardware/machine.h"
#include "analysis/predict/simulate/links.h"
#include "metering/energy/account.h"
#include "runs/terminal/table.h"

namespace parajoule::trainer {

struct DrawnPower {
  base::Watts watts{0};
  std::string devices;  ///< that draw it
};

/// Power of a node in one round, as far as anything tells it.
struct Drawn {
  std::optional<DrawnPower> parts = {};     ///< of processors and memory, measured
  std::optional<DrawnPower> node = {};      ///< of the whole node, measured
  std::optional<DrawnPower> modelled = {};  ///< of processors and memory
};
Drawn drawn(const energy::NodeAccount& account);

/// How fast a rank multiplies matrices.
struct Multiplied {
  std::string precision;
  std::string library;  ///< that does it
  std::vector<double> flops_per_second;
  std::int64_t rows = 0;  ///< of the matrices
};

/// Vectors have a value for each round.
struct MeasuredMachine {
  std::string name;
  std::string processor;
  int nodes = 1;
  int ranks_per_node = 1;
  int cores = 1;            ///< of a node
  int threads = 1;          ///< of a rank
  double memory_bytes = 0;  ///< of a node
  std::vector<Multiplied> multiplied = {};
  double array_bytes = 0;                               ///< of those that a rank copied
  std::vector<double> copied_bytes_per_second = {};     ///< by a rank, read and written
  std::vector<Drawn> idle = {}, busy = {}, talks = {};  ///< the first node
  simulate::LinkTimes links = {};
  std::string transport = {};                      ///< between nodes: mpi, tls or ucx
  std::optional<virtual_time::Link> network = {};  ///< stated, not measured
};

struct DescribedMachine {
  hardware::Machine machine;  ///< its source has a line for each of the rows
  struct Row {
    std::string key;
    std::string number;  ///< with its unit; empty: not known
    std::string origin;  ///< measured, modelled ...
    std::string how;
  };
  std::vector<Row> rows;
};

/// Throws Error{environment} if nothing told the power.
DescribedMachine described(const MeasuredMachine& measured);

std::string table(const DescribedMachine& described, terminal::Look look);

}  // namespace parajoule::trainer

#pragma once

// The links of a machine and the memory of a rank beside the others, measured for rehearsals.

#include <chrono>
#include <cstdio>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "analysis/hardware/machine.h"
#include "analysis/predict/simulate/links.h"
#include "base/error.h"
#include "bench/spread.h"
#include "parallel/comm/communicator.h"

namespace parajoule::bench {

inline base::Seconds steady_now() { return std::chrono::steady_clock::now().time_since_epoch(); }

/// Seconds on the slowest rank.
template <class Act>
double timed(comm::Communicator& world, Act act) {
  return simulate::timed(world, steady_now, act).count();
}

class MeasuredLinks {
 public:
  /// `count` float32 are what methods send as a whole.
  MeasuredLinks(comm::Communicator& world, std::size_t count)
      : world_(world),
        own_(world.allocate(base::Element::float32, count)),
        other_(world.allocate(base::Element::float32, count)),
        links_(world, count, steady_now) {
    machine.devices = times().ranks_per_node;
  }

  /// Each transfer once.
  void measure() {
    links_.measure();
    adding_.push_back(timed(world_, [&] { own_.add(other_, 0.5); }));
  }

  /// Of all that was measured.
  void fit() {
    // To add a vector two are read and one is written.
    machine.device.memory_bytes_per_second = 3 * double(own_.bytes()) / median(adding_);
    const simulate::Links links = simulate::fitted(times());
    machine.node = links.node;
    machine.network = links.network;
  }

  double whole_sum() const {
    return median((times().far.empty() ? times().near : times().far).front().seconds);
  }

  void print() const {
    print("node", machine.node, times().near, machine.devices);
    print("network", machine.network, times().far, world_.size());
    fmt::print("memory, of a rank beside the others: {:.1f} GB/s\n",
               1e-9 * *machine.device.memory_bytes_per_second);
  }

  /// The machine as a file that `parajoule rehearse` reads. Its watts are none, its rate of
  /// computing is a placeholder: a rehearsal on it is given the measured seconds of a pass.
  void write(const std::string& path) const {
    hardware::Machine whole = machine;
    whole.name = "measured";
    whole.source = "links as bench_network has fitted them";
    whole.device_kind = "cpu";
    whole.flops_per_second["float32"] = 1e12;
    whole.memory_bytes = 1e12;
    whole.cores = machine.devices;
    std::ofstream file(path);
    file << hardware::written(whole);
    file.close();
    if (!file) throw base::Error(base::Fault::environment, path + " cannot be written");
  }

  hardware::Machine machine;

 private:
  const simulate::LinkTimes& times() const { return links_.times(); }

  void print(const char* name, const std::optional<virtual_time::Link>& link,
             const std::vector<simulate::Transfer>& transfers, int ranks) const {
    if (!link) return;
    fmt::print("{}, fitted: latency {:.0f} us, {:.1f} MB/s{}\n", name, 1e6 * link->latency.count(),
               1e-6 * *link->bytes_per_second,
               link->half_duplex ? fmt::format(", half duplex above {} B", link->eager_bytes) : "");
    for (const simulate::Transfer& one : transfers) {
      const double virtually =
          simulate::simulated(one, ranks, machine.devices, {machine.node, machine.network}).count();
      fmt::print("  {:24} {:>28} ms   so fitted {:8.2f} ms {:+6.1f} %\n", one.name,
                 spread(one.seconds, 1e3), 1e3 * virtually,
                 100 * (virtually / median(one.seconds) - 1));
    }
  }

  comm::Communicator& world_;
  base::Vector own_, other_;
  simulate::LinkMeter links_;
  std::vector<double> adding_;
};

}  // namespace parajoule::bench

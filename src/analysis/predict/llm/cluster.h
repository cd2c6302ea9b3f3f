#pragma once

// What operators and collectives take on the GPUs of a machine. Times are seconds.

#include <cstdint>

#include "analysis/hardware/machine.h"
#include "analysis/predict/llm/setup.h"
#include "analysis/predict/llm/tuning.h"

namespace parajoule::llm {

struct Transfer {
  double seconds = 0;
  double bytes = 0;  ///< sent by each rank

  Transfer operator+(const Transfer& other) const {
    return {seconds + other.seconds, bytes + other.bytes};
  }
  friend Transfer operator*(double times, const Transfer& one) {
    return {times * one.seconds, times * one.bytes};
  }
};

/// So many ranks, each `stride` after the one before.
struct Group {
  std::int64_t ranks = 1, stride = 1;
};

class Cluster {
 public:
  /// Throws Error{input} if the machine has no GPUs, no rate for the precision, or lacks a link
  /// that the training's ranks need.
  Cluster(hardware::Machine machine, const Training& training, const Tuning& tuning = {});

  const hardware::Machine& machine() const { return machine_; }
  const hardware::Kernels& kernels() const { return kernels_; }
  const Tuning& tuning() const { return tuning_; }
  std::int64_t nodes() const { return (ranks_ + machine_.devices - 1) / machine_.devices; }

  /// The traffic of the operands makes small and thin products less efficient than large ones.
  double products(double operations, double elements) const;
  double attention(double operations) const;
  double memory_bound(double bytes) const;

  /// The data sheet's peak with 16, 8 or 4 bits, over that with 16. Throws Error{input} if the GPU
  /// lacks the type.
  double peak_gain(int bits) const;
  /// A copy between a GPU and its host, in one direction.
  double host_copy(double bytes) const { return bytes / kernels_.host_bytes_per_second; }
  /// The bytes of its host's memory that one rank may fill.
  double host_capacity() const;

  /// The bytes per second of one GPU, in a group that has so many members in its node.
  double node_rate(double members) const;

  /// An all-gather or a reduce-scatter around a ring, of `bytes` in all. An all-reduce is two.
  Transfer ring(double bytes, Group group, double calls = 1) const;
  /// Each rank has `bytes`, of which every part is wanted at so many random `destinations`. It goes
  /// only once to a node or GPU that has several of them, as in DeepEP.
  Transfer all_to_all(double bytes, Group group, double destinations = 1) const;
  /// A message to the next rank of a pipeline, over the slowest of its links.
  Transfer message(double bytes) const;

  /// The time that a transfer adds if it runs beside so much work.
  double exposed(double transfer, double work) const;

 private:
  double rate_per_gpu(const virtual_time::Link& link) const;

  hardware::Machine machine_;
  hardware::Kernels kernels_;
  Tuning tuning_;
  std::int64_t ranks_;
  double product_rate_, attention_rate_, bandwidth_;
  double network_rate_ = 1;  ///< bytes per second for one GPU
  double node_latency_ = 0, network_latency_ = 0;
};

}  // namespace parajoule::llm

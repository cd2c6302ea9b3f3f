#pragma once

// The constants of the step time that describe software, and so hold on every machine. Those of a
// machine are in hardware::Kernels.

namespace parajoule::llm {

/// All members are fitted to published runs by bench/published_runs.py.
struct Tuning {
  /// Products and the network take longer than at their peak rates. Tuned software, which is
  /// torchtitan and Megatron, loses only these shares of that time.
  double tuned_product_loss = 0.76, tuned_network_loss = 0.41;
  /// Products in fp8 and fp4 reach these shares of the speed-up in the data sheet.
  double fp8_share = 0.96, fp4_share = 0.83;
  /// Scales for rows or blocks leave this share of the rate with one scale for a tensor.
  double fine_scaling_share = 0.97;
  /// Quantising moves so many bytes for each input and output of a product. Megatron fuses it into
  /// the neighbouring operators.
  double cast_bytes = 1.76, fused_cast_bytes = 0.98;
  /// Unpacking a quantised weight takes as long as moving so many bytes.
  double dequantise_bytes = 7.4;
  /// The experts' grouped products reach this share of the rate of a single one.
  double grouped_share = 0.98;
  /// Sorting tokens by expert and back reads and writes so many elements for each that is routed.
  double routing_elements = 5.9;
  /// An all-to-all reaches this share of a ring's rate.
  double alltoall_share = 0.97;
  /// Overlap leaves these shares of the transfers of tensor and expert parallelism exposed.
  double tensor_overlap_cost = 0.39, expert_overlap_cost = 0.49;
  /// The CPU launches so many more operators for an adapter, a quantised matrix and a router.
  double adapter_operators = 2.4, dequantise_operators = 3.6, routing_operators = 57;
  /// CUDA graphs leave this share of the time for launches.
  double graph_launch_share = 0.36;
  /// One rank's cores stream the optimizer's tensors at this rate.
  double host_update_bytes_per_second = 17e9;
  /// The interval of a mixture of experts is so many times as wide as a dense model's.
  double expert_error_factor = 1.44;
};

}  // namespace parajoule::llm

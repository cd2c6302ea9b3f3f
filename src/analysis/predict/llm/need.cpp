// The intervals of the tensors and of the gaps were chosen so that the verdicts agree with the
// tables of published runs that bench/README.md lists. bench/published_runs.py counts them.
#include "analysis/predict/llm/need.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <ranges>

namespace parajoule::llm {
namespace {

constexpr double gibibyte = 1 << 30;

/// Fitted: the tensors' errors, as shares. The state is counted, while the size of short-lived
/// tensors depends on the versions of the libraries and on the program.
constexpr double state_error = 0.06, short_lived_error = 0.12;
/// Fitted: programs differ so much more in what they keep of quantised weights.
constexpr double quantised_error_factor = 2;
/// Fitted: the gaps, as shares of the logits and temporaries, which are large and change their
/// sizes. The allocator returns its free segments before it fails, so the gaps are much smaller
/// than what it reserves on a GPU with room.
constexpr Bytes gap_shares{.low = 0, .value = 0.1, .high = 0.3};
/// Assumed: the blocks of an expandable segment can merge, so that only living tensors divide it.
/// Tuned software counts as using them, as torchtitan's launcher does.
constexpr Bytes expandable_gap_shares{.low = 0, .value = 0.03, .high = 0.1};
/// Fitted: activations have the same sizes in every block, and leave only this share of such gaps.
constexpr double activation_gap_weight = 0.25;

/// CUDA's context grows with the GPU. In PyTorch's published messages of running out of memory, it
/// has 0.14 GiB on a T4, 0.3 on an RTX 3090, 0.5 on an RTX 5090 or A100, and 0.7 on an H100.
constexpr double context_share = 0.015, largest_context = 0.6 * gibibyte;
/// NCCL's buffers grow with the links' bandwidth. A communicator takes 688 MB on A100 with NVLink
/// (github.com/NVIDIA/nccl, 964), and those messages show up to 0.15 GiB over PCIe.
constexpr double fast_communicator = 0.65 * gibibyte, slow_communicator = 0.1 * gibibyte;
constexpr double fast_link_bytes_per_second = 100e9;
/// Assumed: the context may be smaller or larger by this factor.
constexpr double context_factor = 1.6;

/// Assumed: parts of the same name have nearly the same error in another layout.
constexpr double correlation_of_layouts = 0.95;
/// Assumed: the peak of a repeated run differs by this share.
constexpr double repeated_peak_error = 0.01;
/// The capacities that drivers report for one model of GPU differ by up to this share.
constexpr double capacity_tolerance = 0.02;

/// Returns the independent errors of the tensors, as shares of them all.
std::array<double, 3> errors_of(const Memory& memory) {
  const double all = memory.allocated(), passing = memory.activations + memory.temporaries;
  return {state_error * (all - memory.logits - passing) / all,
          short_lived_error * memory.logits / all, short_lived_error * passing / all};
}

double covariance(const Memory& one, const Memory& other) {
  return std::ranges::fold_left(
      std::views::zip_transform(std::multiplies(), errors_of(one), errors_of(other)), 0.0,
      std::plus());
}

bool repeats(const Memory& memory, const MeasuredPeak& peak) {
  return memory.allocated() == peak.predicted.allocated();
}

Extras extras_of(const Setup& setup, const Memory& memory, const Cluster& cluster) {
  const auto& [model, training, layout] = setup;
  const auto more_with = [&](auto Training::* member, auto value) {
    Training changed = training;
    changed.*member = value;
    const Setup other{model, changed, layout};
    return std::max(0.0, peak_memory(other, parts_of(other)).allocated() - memory.allocated());
  };
  Extras extras;
  const bool lacks_flash =
      training.float32_products() || !cluster.machine().flops_per_second.contains("bfloat16");
  if (training.sdpa && lacks_flash && model.kv_heads < model.heads)
    extras.unfused_attention = more_with(&Training::attention, Attention::math);
  else if (training.sdpa && layout.microbatch_size > 1)
    extras.padding = more_with(&Training::padded, true);
  if (setup.in_pytorch_pipeline()) {
    const std::int64_t ends = layout.pipeline_parallel == 2 ? 1 : 0;
    extras.receive_buffers =
        double((2 * layout.stages_per_rank - ends) * (layout.microbatches - 1)) *
        setup.stream_bytes();
  }
  if (setup.plain_ddp() && training.bucket_views && training.ranks > 1 && layout.microbatches > 1)
    extras.gradients_beside_buckets = more_with(&Training::bucket_views, false);
  if (training.traits().flat_partitions) extras.deepspeed_buckets = (2 + 4) * zero_bucket;
  return extras;
}

/// A measured peak says most about layouts whose memory has the same parts. What it leaves open is
/// the more uncertain, the further the peak was from its own prediction.
Bytes tensors_of(const Training& training, const Memory& memory,
                 const std::optional<MeasuredPeak>& peak) {
  const double spread = std::sqrt(covariance(memory, memory));
  double bytes = memory.allocated();
  double error = spread * (training.weight_bits < 16 ? quantised_error_factor : 1);
  if (peak) {
    const Memory& measured = peak->predicted;
    const double surprise = std::log(peak->allocated / measured.allocated());
    const double correlation = repeats(memory, *peak)
                                   ? 1
                                   : correlation_of_layouts * covariance(memory, measured) /
                                         spread / std::sqrt(covariance(measured, measured));
    bytes *= std::exp(correlation * surprise);
    error = std::max(repeated_peak_error,
                     std::hypot(error, surprise) * std::sqrt(1 - correlation * correlation));
  }
  // A measured run whose quantised weights were to be sharded has shown what its program does.
  const bool shown = peak && peak->predicted.unsharded > 0;
  return {bytes / (1 + error), bytes,
          bytes + std::hypot(error * bytes, shown ? 0 : memory.unsharded)};
}

/// Each kind of parallelism has a communicator of its own.
Bytes context_of(const Layout& layout, const Cluster& cluster) {
  const auto communicators = std::ranges::count_if(
      std::array{layout.shard_ranks, layout.replicas(), layout.tensor_parallel,
                 layout.pipeline_parallel, layout.context_parallel, layout.expert_parallel},
      [](std::int64_t ranks) { return ranks > 1; });
  const hardware::Machine& machine = cluster.machine();
  const bool fast = machine.node && machine.node->bytes_per_second > fast_link_bytes_per_second;
  const double bytes = std::min(largest_context, context_share * machine.memory_bytes) +
                       double(communicators) * (fast ? fast_communicator : slow_communicator);
  return {bytes / context_factor, bytes, bytes * context_factor};
}

double most_of(const Extras& extras) { return (1 + short_lived_error) * extras.all(); }

/// The three errors are independent. A program that takes the extras has those errors as well.
Bytes total_of(const Bytes& tensors, const Bytes& gaps, const Bytes& context,
               const Extras& extras) {
  const auto reach = [&](double Bytes::* end) {
    return std::hypot(tensors.*end - tensors.value, gaps.*end - gaps.value,
                      context.*end - context.value);
  };
  const double bytes = tensors.value + gaps.value + context.value;
  return {bytes - reach(&Bytes::low), bytes, bytes + reach(&Bytes::high) + most_of(extras)};
}

}  // namespace

Need need_of(const Setup& setup, const Memory& memory, const Cluster& cluster,
             const std::optional<MeasuredPeak>& peak) {
  const Bytes tensors = tensors_of(setup.training, memory, peak);
  Extras extras = extras_of(setup, memory, cluster);
  // A measured run has shown its PyTorch and its configuration of DeepSpeed. It may have had single
  // sequences, which need no padding.
  if (peak) extras.unfused_attention = extras.deepspeed_buckets = 0;
  if (peak && repeats(memory, *peak)) extras = {};
  const Bytes context = context_of(setup.layout, cluster);
  const auto gaps_of = [&](const Bytes& shares) {
    const double bytes =
        (memory.logits + memory.temporaries + activation_gap_weight * memory.activations) *
        tensors.value / memory.allocated();
    return Bytes{shares.low * bytes, shares.value * bytes, shares.high * bytes};
  };
  const Bytes few_gaps = gaps_of(expandable_gap_shares);
  const Bytes gaps = setup.training.tuned() ? few_gaps : gaps_of(gap_shares);
  Bytes total = total_of(tensors, gaps, context, extras);
  const double capacity = cluster.machine().memory_bytes;
  // A run that has taken its steps on a GPU of this size needs no more than that.
  if (peak && repeats(memory, *peak) && peak->capacity > 0 && tensors.value < capacity &&
      peak->capacity <= (1 + capacity_tolerance) * capacity)
    for (double* bytes : {&total.low, &total.value, &total.high})
      *bytes = std::min(*bytes, capacity);
  const bool refused = total.low > capacity || memory.host > cluster.host_capacity();
  return {.tensors = {tensors.low, tensors.value, tensors.high + most_of(extras)},
          .gaps = gaps,
          .context = context,
          .total = total,
          .extras = extras,
          .high_with_expandable_segments =
              std::min(total.high, total_of(tensors, few_gaps, context, extras).high),
          .fit = refused                 ? Fit::no
                 : total.high > capacity ? Fit::tight
                                         : Fit::yes};
}

}  // namespace parajoule::llm

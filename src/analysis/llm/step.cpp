#include "analysis/llm/step.h"

#include <algorithm>
#include <cmath>

namespace parajoule::llm {
namespace {

/// The transfers of weights and gradients among the data-parallel ranks of one part.
class Exchange {
 public:
  Exchange(const Setup& setup, const Cluster& cluster, const Units<Weights>& weights,
           const Part& part)
      : training_(setup.training), layout_(setup.layout), cluster_(cluster) {
    const Weights all = sum(part, weights);
    const Group shards{layout_.shard_ranks, layout_.tensor_parallel};
    const Group replicas{layout_.replicas(), layout_.tensor_parallel * layout_.shard_ranks};
    const double gradients = training_.sent_gradient_bytes * all.trained;
    const double units = part.embedding + part.idle_block + part.block + part.head;
    // FSDP has a collective for each unit. Overlap without it has buckets of at least 25 MiB, which
    // do not divide a matrix.
    const double buckets =
        std::clamp(std::ceil(gradients / (25 << 20)), 1.0, std::max(1.0, 4 * units));
    const double calls = layout_.zero >= 2 ? units : training_.overlap ? buckets : 1;
    gather_ = cluster.ring(2 * all.all(), shards, calls);
    scatter_ = cluster.ring(gradients, shards, calls);
    between_replicas_ = 2 * cluster.ring(gradients / double(layout_.shard_ranks), replicas, calls);
    // The output layer stays gathered for its backward pass. Of the units without one, FSDP
    // prefetches the last.
    const Part again{part.idle_block > 0 || setup.model.tied ? 0 : part.embedding,
                     std::min(1.0, part.idle_block), part.block, 0};
    if (layout_.zero == 3)
      second_gather_ = cluster.ring(2 * sum(again, weights).all(), shards, part.block);
    const double largest =
        std::max({weights.block.all(), part.embedding * weights.embedding.all()});
    edge_ = std::min(1.0, largest / std::max(1.0, all.all()));
  }

  /// The time is what the transfers add to a step, given the passes of one microbatch.
  Transfer added(double forward, double backward) const {
    if (layout_.zero < 2) {
      const Transfer reduce = scatter_ + between_replicas_;
      return {gather_.seconds + beside(reduce, backward), gather_.bytes + reduce.bytes};
    }
    // FSDP communicates for every microbatch, but between replicas only after the last.
    const auto microbatches = double(layout_.microbatches);
    const Transfer back = second_gather_ + scatter_;
    return {microbatches * beside(gather_, forward) + (microbatches - 1) * beside(back, backward) +
                beside(back + between_replicas_, backward),
            microbatches * (gather_.bytes + back.bytes) + between_replicas_.bytes};
  }

 private:
  /// Nothing hides the first unit's all-gather, or the last unit's reduction.
  double beside(const Transfer& transfer, double work) const {
    if (!training_.overlap) return transfer.seconds;
    return edge_ * transfer.seconds + cluster_.exposed((1 - edge_) * transfer.seconds, work);
  }

  const Training& training_;
  const Layout& layout_;
  const Cluster& cluster_;
  Transfer gather_, second_gather_, scatter_, between_replicas_;
  double edge_;  ///< that unit's share of the weights
};

/// An update reads the gradients for their norm and scales them, reads them again with the weights
/// and the optimizer's state, and writes these two.
double update_seconds(const Setup& setup, const Cluster& cluster, double weights) {
  const Training& training = setup.training;
  const double element = training.master_weights ? 4 : 2;
  return cluster.memory_bound(element * (4 + 2 * training.optimizer_states) * weights /
                              double(setup.layout.shard_ranks));
}

}  // namespace

Step step_of(const Setup& setup, const std::vector<Part>& parts, const Cluster& cluster) {
  const Layout& layout = setup.layout;
  const Passes passes = passes_of(setup, cluster);
  const Units<Weights> weights = weights_of(setup);
  const auto ranks = double(layout.pipeline_parallel), stages = double(layout.stages_per_rank),
             microbatches = double(layout.microbatches);
  // Each stage sends its output and the gradient of its input.
  Transfer sending, tied;
  if (ranks > 1) {
    const Transfer message = cluster.message(2 * setup.tokens() * double(setup.model.hidden) /
                                             double(layout.tensor_parallel));
    sending = 2 * stages * (message + Transfer{cluster.kernels().collective_launch_seconds});
    if (setup.model.tied)
      tied = cluster.message(setup.training.sent_gradient_bytes * weights.embedding.trained);
  }
  Step step;
  double slowest = 0, all = 0, longest_end = 0;
  for (const Part& part : parts) {
    const Work forward = sum(part, passes.forward), backward = sum(part, passes.backward);
    const double both = forward.seconds() + backward.seconds() + sending.seconds;
    slowest = std::max(slowest, both);
    all += both;
    const Transfer exchange =
        Exchange(setup, cluster, weights, part).added(forward.seconds(), backward.seconds());
    const double update = update_seconds(setup, cluster, sum(part, weights).trained);
    longest_end = std::max(longest_end, exchange.seconds + update);
    step.passes = step.passes + microbatches / ranks * (forward + backward);
    step.data_parallel += exchange.seconds / ranks;
    step.update += update / ranks;
    step.sent_bytes += exchange.bytes / ranks;
  }
  // The slowest rank sets the pace, and filling and draining add one stage of each other rank. With
  // few microbatches, the way of one through all stages is longer than that.
  const double paced = microbatches * slowest + (all - slowest) / stages;
  const double through = all + (microbatches - 1) * slowest / stages;
  step.seconds = std::max(paced, through) + tied.seconds + longest_end;
  if (ranks > 1)
    step.pipeline = step.seconds - step.passes.seconds() - step.data_parallel - step.update;
  step.sent_bytes += step.passes.tensor_parallel.bytes + 2 * tied.bytes / ranks +
                     microbatches * sending.bytes * (1 - 1 / double(layout.stages()));
  return step;
}

}  // namespace parajoule::llm

#include "analysis/llm/passes.h"

#include <algorithm>
#include <cmath>

namespace parajoule::llm {
namespace {

/// The keys that a query sees on average. A window hides earlier ones, and the mask later ones.
double keys_seen(const Model& model, const Training& training) {
  const auto context = double(training.context), window = std::min(context, double(model.window));
  return (1 - model.windowed) * context / 2 +
         model.windowed * (window - window * window / (2 * context));
}

class Operators {
 public:
  Operators(const Setup& setup, const Cluster& cluster)
      : setup_(setup),
        model_(setup.model),
        training_(setup.training),
        layout_(setup.layout),
        cluster_(cluster),
        kernels_(cluster.kernels()),
        widths_(widths_of(setup)),
        weights_(weights_of(setup)),
        tokens_(setup.tokens()) {}

  Passes passes() const {
    Passes all;
    block(all);
    tables(all);
    return all;
  }

 private:
  /// One pass of a linear layer. The gradients of its input and of its weights take as long each.
  double product(const Linear& layer) const {
    const double rows = tokens_ * layer.used, matrix = layer.inputs * layer.outputs;
    return cluster_.products(2 * rows * matrix,
                             rows * (layer.inputs + layer.outputs) + layer.stored * matrix);
  }

  /// An adapter has two thin products, and its result is scaled and added.
  Work adapter(const Linear& layer) const {
    const auto rank = double(training_.lora_rank);
    return {.products = layer.used * (product({"", layer.role, layer.inputs, rank}) +
                                      product({"", layer.role, rank, layer.outputs})),
            .memory_bound = pointwise(2 * layer.used * layer.outputs)};
  }

  /// The forward pass, without the projections.
  double attention() const {
    const auto context = double(training_.context);
    if (!training_.flash()) {
      // The scores are written, scaled, masked, normalised and read again.
      const double bytes_per_score = training_.attention == Attention::plain ? 28 : 14;
      return cluster_.products(4 * tokens_ * context * widths_.queries,
                               tokens_ * context * widths_.heads * bytes_per_score);
    }
    // FlashAttention skips masked tiles, and nears its best rate only on long rows.
    const double keys = keys_seen(model_, training_) + 256;
    return cluster_.attention(4 * tokens_ * keys * widths_.queries) /
           (training_.attention == Attention::flash1 ? kernels_.flash1_share : 1);
  }

  /// The time of operators that read and write so many 16-bit elements for a token.
  double pointwise(double elements) const {
    return (training_.compile ? 1 : kernels_.eager_factor) *
           cluster_.memory_bound(2 * tokens_ * elements);
  }

  double elements_of_block() const {
    const double norm = model_.rms_norms && !training_.fused_norms ? 10 : 2;
    const double residual = model_.residual_dropout ? 11 : 6;
    const double activation = model_.gated                                 ? 5
                              : model_.composed_gelu && !training_.compile ? 12
                                                                           : 2;
    const double on_heads = (model_.rotary ? 8 : 0) + (model_.head_norms ? norm : 0);
    const bool float32 = setup_.plain_ddp() && training_.master_weights && !training_.compile;
    return (float32 ? 2 : 1) * (model_.norms * norm + residual) * widths_.stream +
           activation * widths_.mlp + on_heads * (widths_.queries + widths_.keys) +
           6 * widths_.routed;
  }

  /// An all-reduce of the stream. Sequence parallelism makes it an all-gather and a reduce-scatter.
  Transfer all_reduce() const {
    return 2 * cluster_.ring(2 * tokens_ * double(model_.hidden), {layout_.tensor_parallel, 1});
  }

  /// Autocast copies the weights into 16 bits, and FSDP out of the buffer of its all-gather.
  double copying_weights(const Weights& unit) const {
    if (layout_.zero >= 2) return cluster_.memory_bound(4 * unit.all());
    return setup_.plain_ddp() && training_.master_weights ? cluster_.memory_bound(6 * unit.trained)
                                                          : 0;
  }

  /// Autocast copies the gradients back, and FSDP into the buffer of its reduce-scatter.
  double copying_gradients(const Weights& unit) const {
    if (layout_.zero < 2) return copying_weights(unit);
    return cluster_.memory_bound((2 + training_.sent_gradient_bytes) * unit.trained);
  }

  /// Accumulation reads the new gradient, and reads and writes the sum.
  double accumulating(const Weights& unit) const {
    if (layout_.microbatches == 1) return 0;
    const double shards = layout_.zero >= 2 ? double(layout_.shard_ranks) : 1;
    return cluster_.memory_bound((2 + 2 * training_.stored_gradient_bytes) * unit.trained / shards);
  }

  /// A unit takes as long as the GPU or as the CPU that launches it; the maximum is smooth, because
  /// either is ahead at times.
  static double waiting(double on_gpu, double on_cpu) {
    return std::sqrt(std::hypot(on_gpu * on_gpu, on_cpu * on_cpu)) - on_gpu;
  }

  void block(Passes& all) const {
    Work linears, adapters;
    double last_product = 0, operators = 20;
    if (model_.rms_norms && !training_.fused_norms) operators += 3 * model_.norms;
    if (model_.rotary && !training_.compile) operators += 4;
    for (const Linear& linear : model_.linears) {
      const Linear layer = local(linear, setup_);
      linears.products += product(layer);
      if (linear.role == Linear::Role::down && !linear.of_experts()) last_product = product(layer);
      if (!training_.adapts(linear)) continue;
      adapters = adapters + adapter(layer);
      operators += 4;
    }
    const Work scores{.attention = attention()}, exchange{.tensor_parallel = 2 * all_reduce()};
    const Work rest{.memory_bound = pointwise(elements_of_block())};
    const Work casts{.memory_bound = copying_weights(weights_.block)};
    Work forward = linears + adapters + scores + rest + exchange + casts;
    Work backward = (training_.lora_rank > 0 ? 1 : 2) * linears + 2 * adapters + 1.5 * rest +
                    (training_.flash() ? 2.5 : 1.7) * scores + exchange;
    backward.memory_bound += copying_gradients(weights_.block) + accumulating(weights_.block);
    const bool again = layout_.recompute == Recompute::blocks;
    if (layout_.recompute == Recompute::attention) backward = backward + scores;
    if (again) backward = backward + forward;
    if (layout_.zero == 3 && !again) backward = backward + casts;
    // PyTorch's checkpointing stops before the last product, whose output no gradient needs.
    if (again && (!training_.compile || layout_.zero >= 2) && training_.lora_rank == 0) {
      backward.products -= last_product;
      backward.tensor_parallel = backward.tensor_parallel + -1 * all_reduce();
    }
    const double collectives = layout_.tensor_parallel > 1 ? 2 : 0;
    const double sharded = layout_.zero >= 2 ? double(layout_.zero) : 0;
    const auto launching = [&](double passes, double calls) {
      return passes * operators * kernels_.launch_seconds +
             calls * kernels_.collective_launch_seconds;
    };
    all.forward.idle_block = forward;
    all.forward.idle_block.launches =
        waiting(forward.seconds(), launching(1, collectives + sharded / 3));
    const double wait = waiting(forward.seconds() + backward.seconds(),
                                launching(again ? 4 : 3, (again ? 3 : 2) * collectives + sharded));
    forward.launches = wait / 3;
    backward.launches = wait - forward.launches;
    all.forward.block = forward;
    all.backward.block = backward;
  }

  void tables(Passes& all) const {
    const auto ranks = double(layout_.tensor_parallel);
    const Weights table = model_.tied ? weights_.embedding : weights_.head;
    const bool trained = training_.lora_rank == 0 && (!model_.tied || training_.frozen_layers == 0);
    const double vocabulary = double(model_.vocabulary) / ranks;
    const double output = product({"", Linear::Role::up, double(model_.hidden), vocabulary});
    // The loss reads and writes its buffers three times, once forward and twice backward.
    const double loss = cluster_.memory_bound(training_.logit_bytes * tokens_ * vocabulary);
    const Transfer exchange = all_reduce(),
                   one_way = layout_.sequence_parallel ? 0.5 * exchange : Transfer();
    all.forward.head = {.products = output,
                        .memory_bound = loss + copying_weights(table),
                        .tensor_parallel = one_way};
    all.backward.head = {.products = (trained ? 2 : 1) * output,
                         .memory_bound = 2 * loss + copying_gradients(table) + accumulating(table),
                         .tensor_parallel = exchange + -1 * one_way};
    all.forward.embedding = {.tensor_parallel = exchange + -1 * one_way};
    if (weights_.embedding.trained > 0)  // Its gradient is dense.
      all.backward.embedding = {
          .memory_bound = cluster_.memory_bound(2 * weights_.embedding.trained) +
                          accumulating(weights_.embedding),
          .tensor_parallel = one_way};
  }

  const Setup& setup_;
  const Model& model_;
  const Training& training_;
  const Layout& layout_;
  const Cluster& cluster_;
  const simulate::Kernels& kernels_;
  Widths widths_;
  Units<Weights> weights_;
  double tokens_;
};

}  // namespace

Passes passes_of(const Setup& setup, const Cluster& cluster) {
  return Operators(setup, cluster).passes();
}

double flops_per_token(const Model& model, const Training& training) {
  double matrices = 0, adapters = 0;
  for (const Linear& linear : model.linears) {
    matrices += linear.used * linear.inputs * linear.outputs;
    if (training.adapts(linear))
      adapters += linear.used * double(training.lora_rank) * (linear.inputs + linear.outputs);
  }
  const double attention = 4 * keys_seen(model, training) * double(model.heads * model.head_width);
  const bool lora = training.lora_rank > 0;
  const bool frozen_head = lora || (model.tied && training.frozen_layers > 0);
  const double forward = matrices + adapters + attention;
  const double backward = (lora ? 1 : 2) * matrices + 2 * (adapters + attention);
  return 2 * (double(model.layers) * forward +
              double(model.layers - training.frozen_layers) * backward +
              (frozen_head ? 2 : 3) * model.table_parameters());
}

}  // namespace parajoule::llm

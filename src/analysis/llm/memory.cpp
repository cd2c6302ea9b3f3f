// The tensors that a block keeps are those of Transformers' models under PyTorch's autograd, and
// the buffers for transfers those of FSDP2 and DDP. test/gpu/language_test.py compares the sum with
// PyTorch's allocator.
#include "analysis/llm/memory.h"

#include <algorithm>

namespace parajoule::llm {
namespace {

constexpr double half = 2, single = 4;  // bytes of an element

/// A unit's bytes for one microbatch.
struct Activations {
  double kept = 0;
  double working = 0;  ///< more while its backward pass runs
};

class Tensors {
 public:
  explicit Tensors(const Setup& setup)
      : setup_(setup),
        model_(setup.model),
        training_(setup.training),
        widths_(widths_of(setup)),
        lora_(training_.lora_rank > 0),
        autocast_(setup.plain_ddp() && training_.master_weights && !training_.compile),
        element_(autocast_ && !lora_ && training_.frozen_layers == 0 ? single : half) {}

  Activations block() const {
    const Recompute recompute = setup_.layout.recompute;
    const double tensors = model_.norms * norm(widths_.stream) + inputs() + attention() + mlp() +
                           (model_.residual_dropout ? 2 * widths_.stream : 0);
    // The gradients of the MLP's activations, or of the scores, exist beside all that was kept.
    // Tensor parallelism has whole inputs and outputs of its collectives, and their gradients.
    const double whole = setup_.layout.tensor_parallel > 1 ? 3 * half * double(model_.hidden) : 0;
    const double working =
        element_ * widths_.stream + whole + std::max(2 * half * widths_.mlp, scores(single + half));
    const double all = tensors + scores(kept_for_a_score());
    const double kept = recompute == Recompute::blocks      ? element_ * widths_.stream
                        : recompute == Recompute::attention ? tensors
                                                            : all;
    return {setup_.tokens() * kept, setup_.tokens() * (all - kept + working)};
  }

  Activations head() const {
    return {setup_.tokens() * (norm(widths_.stream) + (lora_ ? 0 : shared_input()))};
  }

 private:
  /// An RMS norm that is not fused keeps its input in float32, and its result for the weight.
  double norm(double width) const {
    if (!model_.rms_norms || training_.fused_norms) return element_ * width;
    return (single + (lora_ ? 0 : element_)) * width;
  }

  double shared_input() const {
    return half * (training_.regather ? widths_.stream : double(model_.hidden));
  }

  /// A linear layer keeps its input if its weights or its adapter are trained. Layers share an
  /// input, unless autocast makes a copy for each.
  double inputs() const {
    double bytes = 0;
    bool before_attention = false, before_mlp = false;
    for (const Linear& linear : model_.linears) {
      if (lora_ && !training_.adapts(linear)) continue;
      bytes += half * double(training_.lora_rank);
      const double input = half * linear.used * local(linear, setup_).inputs;
      if (linear.role == Linear::Role::attention_output)
        bytes += (autocast_ && lora_) || !training_.flash() ? input : 0;  // Flash keeps it too.
      else if (linear.role == Linear::Role::down || (autocast_ && !linear.of_experts()))
        bytes += input;
      else
        (linear.in_attention() ? before_attention : before_mlp) = true;
    }
    return bytes + (int(before_attention) + int(before_mlp)) * shared_input();
  }

  /// Kernels that store the scores also repeat keys and values for each head.
  double attention() const {
    const double keys = training_.flash() ? widths_.keys : widths_.queries;
    const double output = training_.flash() ? half * widths_.queries + single * widths_.heads : 0;
    return half * (widths_.queries + 2 * keys) + output +
           (model_.head_norms ? norm(widths_.queries + widths_.keys) : 0);
  }

  double kept_for_a_score() const {
    return (training_.attention == Attention::plain ? single + half : half) +
           (model_.attention_dropout ? 1 + half : 0);
  }

  double scores(double bytes) const {
    return training_.flash() ? 0 : bytes * widths_.heads * double(training_.context);
  }

  /// The result lacks the input of the last layer.
  double mlp() const {
    const double tensors = model_.gated ? 3 : model_.composed_gelu && !training_.compile ? 4 : 1;
    return half * (tensors * widths_.mlp + 2 * widths_.routed);
  }

  const Setup& setup_;
  const Model& model_;
  const Training& training_;
  Widths widths_;
  bool lora_, autocast_;
  double element_;  ///< bytes of the residual stream's type
};

/// A moment of the backward pass, which goes from the last unit to the first.
struct Moment {
  Part before = {};                            ///< the units that are still to come
  Weights own = {}, previous = {}, next = {};  ///< of this unit, and of its neighbours in the model
  Activations activations = {};
  double logits = 0;
};

/// Follows one rank through its backward pass. Within a run of equal blocks the memory changes
/// linearly, so only the ends of the run can have the peak.
class Rank {
 public:
  explicit Rank(const Setup& setup)
      : setup_(setup),
        training_(setup.training),
        layout_(setup.layout),
        weights_(weights_of(setup)),
        block_(Tensors(setup).block()),
        head_(Tensors(setup).head()),
        master_(training_.master_weights ? single : half) {}

  void raise(Memory& peak, const Part& part, std::int64_t rank) const {
    const Weights none, block = part.block > 0 ? weights_.block : none;
    const Weights embedding = part.embedding * weights_.embedding;
    const double waiting = (in_flight(rank) - 1) * kept(part);
    const auto visit = [&](const Moment& moment) {
      for (Memory memory : {during(part, moment), after(part, moment)}) {
        memory.activations += waiting;
        if (memory.total() > peak.total()) peak = memory;
      }
    };
    Part before{part.embedding, part.idle_block, part.block, 0};
    if (part.head > 0) visit({before, weights_.head, block, none, head_, logits()});
    for (const double earlier : {part.block - 1, part.block - 2, 1.0, 0.0}) {
      if (earlier < 0 || earlier >= part.block) continue;
      before.block = earlier;
      visit({before, block, earlier + part.idle_block > 0 ? block : embedding,
             earlier + 1 < part.block ? block : part.head * weights_.head, block_});
    }
    // A tied table's two gradients are added into a third tensor.
    const double added = 3 * unreduced(tied({.before = {part.embedding}}).trained);
    visit({{}, embedding, none, block, {.working = added}});
  }

 private:
  /// The microbatches that a rank keeps under 1F1B, in units of all its stages.
  double in_flight(std::int64_t rank) const {
    const std::int64_t ranks = layout_.pipeline_parallel, stages = layout_.stages_per_rank;
    const std::int64_t passes =
        stages == 1 ? ranks - rank : 2 * (ranks - rank - 1) + (stages - 1) * ranks + 1;
    return double(std::min(passes, layout_.microbatches * stages)) / double(stages);
  }

  /// PyTorch's loss over a split vocabulary has one more tensor than the usual three.
  double logits() const {
    const auto ranks = double(layout_.tensor_parallel);
    return (ranks > 1 && !training_.compile ? 4.0 / 3 : 1) * training_.logit_bytes *
           setup_.tokens() * double(setup_.model.vocabulary) / ranks;
  }

  double kept(const Part& part) const { return part.block * block_.kept + part.head * head_.kept; }

  /// A tied table stays gathered, and keeps its gradient, from the head to the embedding.
  Weights tied(const Moment& at) const {
    const bool shared = setup_.model.tied && layout_.pipeline_parallel == 1;
    return shared ? at.before.embedding * weights_.embedding : Weights();
  }

  Memory state(const Part& part, const Moment& at) const {
    const Weights all = sum(part, weights_), needed = sum(at.before, weights_) + at.own;
    const auto shards = double(layout_.shard_ranks);
    Memory memory{.weights = (master_ * all.trained + half * all.frozen) / shards,
                  .gradients = training_.stored_gradient_bytes * all.trained,
                  .optimizer = master_ * training_.optimizer_states * all.trained / shards,
                  .activations = kept(at.before),
                  .gaps = layout_.data_parallel == training_.ranks ? 0.05 : 0.2};
    if (setup_.plain_ddp()) {
      // Autocast keeps a copy of each matrix until its backward pass. Embeddings are not cast.
      const double table = at.logits > 0 ? tied(at).trained : 0;
      const double cast =
          at.before.embedding * (needed.trained - weights_.embedding.trained + table);
      memory.copies = training_.master_weights ? half * cast : 0;
    } else if (layout_.zero < 2) {
      memory.copies = half * all.all();
    } else {
      const double reduced = all.trained - (layout_.microbatches > 1 ? 0 : needed.trained);
      memory.gradients = training_.stored_gradient_bytes * reduced / shards;
      memory.copies = half * (layout_.zero == 2 ? needed : at.own + at.previous + tied(at)).all();
    }
    return memory;
  }

  Memory during(const Part& part, const Moment& at) const {
    Memory memory = state(part, at);
    memory.activations += at.activations.kept;
    memory.logits = at.logits;
    if (at.logits > 0) return memory;
    memory.temporaries = at.activations.working + unreduced(tied(at).trained);
    if (layout_.zero >= 2) memory.temporaries += training_.sent_gradient_bytes * at.next.trained;
    return memory;
  }

  /// The unit's gradients are complete. FSDP copies them into the buffer of a reduce-scatter.
  Memory after(const Part& part, const Moment& at) const {
    Memory memory = state(part, at);
    const double sent = training_.sent_gradient_bytes * (1 + 1 / double(layout_.shard_ranks));
    memory.temporaries = unreduced(at.own.trained + tied(at).trained);
    if (layout_.zero >= 2) {
      memory.temporaries += sent * at.own.trained;
      memory.copies -= half * at.own.all();
    }
    return memory;
  }

  double unreduced(double gradients) const {
    return (setup_.plain_ddp() ? master_ : half) * gradients;
  }

  const Setup& setup_;
  const Training& training_;
  const Layout& layout_;
  Units<Weights> weights_;
  Activations block_, head_;
  double master_;  ///< bytes of a trained weight
};

}  // namespace

Memory peak_memory(const Setup& setup, const std::vector<Part>& parts) {
  const Rank rank(setup);
  Memory peak;
  for (std::size_t i = 0; i < parts.size(); ++i) rank.raise(peak, parts[i], std::int64_t(i));
  return peak;
}

}  // namespace parajoule::llm

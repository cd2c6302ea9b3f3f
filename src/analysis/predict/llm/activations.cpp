// The counts of tensors are derived from Transformers' models, PEFT and bitsandbytes under
// PyTorch's autograd, unless they are called assumed. bench/language_memory.py compares them.
#include "analysis/predict/llm/activations.h"

#include <algorithm>

namespace parajoule::llm {
namespace {

/// All bytes are for one token, except where a function says otherwise.
class Tensors {
 public:
  explicit Tensors(const Setup& setup)
      : setup_(setup),
        model_(setup.model),
        training_(setup.training),
        layout_(setup.layout),
        widths_(widths_of(setup)),
        lora_(training_.lora_rank > 0),
        eager_(!training_.compile),
        megatron_(training_.software == Software::megatron),
        casts_(setup.autocasts() && eager_) {
    if (casts_ && (lora_ ? has_float32_tables(setup) : training_.frozen_layers == 0))
      element_ = single;
    if (has_float32_tables(setup)) mlp_element_ = single;
    for (const Linear& linear : model_.linears) add(linear);
  }

  Activations block() const {
    const double tokens = setup_.tokens(), input = element_ * widths_.stream;
    const double all = norms() + attention() + mlp() + kept_scores() + copies();
    const double saved = std::clamp(saved_of(all), input, std::max(input, all));
    const double offloaded =
        std::max(layout_.offload.activations ? input : 0, training_.offloaded_share * saved);
    const double kept = saved - offloaded;
    const bool merges_again =
        layout_.recompute == Recompute::blocks || layout_.recompute == Recompute::mlp;
    return {
        tokens * (kept + pinned_inputs()) + (merges_again ? 0 : merged_),
        tokens * (all - kept + gradients() + transfers()) + (merges_again ? merged_ : 0) + matrix_,
        tokens * offloaded};
  }

  Activations head() const {
    return {setup_.tokens() * (norm(widths_.stream) + (lora_ ? 0 : half * gathered()))};
  }

 private:
  static constexpr double half = 2, single = 4;  // bytes of an element
  /// Derived from flash-linear-attention, and assumed for Mamba: the backward pass has the state,
  /// and its gradient, once for so many tokens.
  static constexpr double tokens_per_state = 64;

  /// The inputs that the linear layers of attention, or those of the MLP, keep.
  struct Inputs {
    double own = 0;
    double stream = 0, routed = 0;  ///< Several layers share these.
    double all() const { return own + stream + routed; }
  };

  double gathered() const { return training_.regather ? widths_.stream : double(model_.hidden); }

  /// A linear layer keeps its input if its weights or its adapter are trained. Layers share an
  /// input, unless a cast or dropout makes a copy for each.
  void add(const Linear& linear) {
    const Linear part = local(linear, setup_);
    const bool adapted = training_.adapts(linear);
    const bool merged = adapted && linear.routed && training_.software == Software::transformers;
    const bool quantised = training_.weight_bits < 16 && !megatron_;
    const double matrix = part.inputs * part.outputs;
    if (quantised) matrix_ = std::max(matrix_, element_ * matrix);
    if (merged) {  // PEFT adds the adapters to a copy of the experts, which gets a whole gradient.
      merged_ += half * part.stored * matrix;
      matrix_ = std::max(matrix_, half * part.stored * matrix);
    }
    Inputs& inputs = linear.in_attention() ? attention_inputs_ : mlp_inputs_;
    const bool dropout = adapted && training_.lora_dropout && !merged;
    const bool is_cast = casts_ && !linear.routed && (lora_ ? adapted : !linear.writes_stream());
    const double copy = casts_ && lora_ && !training_.lora_autocast ? single : half;
    if (adapted && !merged) inputs.own += copy * part.used * double(training_.lora_rank);
    if (is_cast || dropout) inputs.own += (copy + (dropout ? 1 : 0)) * part.used * part.inputs;
    if (adapted && casts_ && !merged) cast_ = std::max(cast_, part.used * part.inputs);
    // Older releases of bitsandbytes keep the input of a 4-bit layer, so it counts to be safe.
    const bool shares = ((adapted || !lora_) && !is_cast && !dropout) || (quantised && eager_);
    if (shares && !pins_inputs()) share_input(part, inputs);
  }

  bool pins_inputs() const {
    return training_.weight_bits == 8 && training_.software == Software::transformers;
  }

  /// A layer of bitsandbytes with 8-bit weights holds its input where recomputation cannot free it.
  double pinned_inputs() const {
    if (!pins_inputs()) return 0;
    return element_ * (2 * widths_.stream + widths_.mlp + widths_.routed) + half * widths_.outputs;
  }

  void share_input(const Linear& part, Inputs& inputs) const {
    if (part.role == Linear::Role::router) return;
    const double bytes = training_.product_bits < 16 && !lora_ && !eager_ ? 1 : half;
    const double input = bytes * part.used * part.inputs;
    if (part.role == Linear::Role::attention_output)  // Flash attention keeps it in 16 bits.
      inputs.own += training_.flash() && bytes >= half ? 0 : input;
    else if (part.role == Linear::Role::up && part.routed)
      inputs.routed = input;
    else if (part.writes_stream() || part.inputs != double(model_.hidden))
      inputs.own += input;
    else
      inputs.stream = bytes * gathered();
  }

  /// An RMS norm that is not fused keeps its input in float32, and its result for the weight.
  double norm(double width, double element) const {
    if (!model_.rms_norms || training_.fused_norms) return element * width;
    return (single + (lora_ ? 0 : model_.float32_norms ? single : element)) * width;
  }
  double norm(double width) const { return norm(width, element_); }

  double norms() const {
    return model_.norms * norm(widths_.stream) + (model_.residual_dropout ? 2 * widths_.stream : 0);
  }

  /// Kernels that store the scores also repeat keys and values for each head.
  double projections() const {
    const Widths& w = widths_;
    return half * (w.queries + (training_.flash() ? w.keys + w.values : w.queries + w.outputs));
  }

  /// Other mixers keep their inputs before and after a convolution, their output and its gate.
  double attention() const {
    const Widths& w = widths_;
    const double output = training_.flash() ? half * w.outputs + single * w.heads : 0;
    const double gate = model_.gated_attention ? (lora_ ? 1 : 2) * half * w.outputs : 0;
    const double normalised = (model_.head_norms ? w.queries + w.keys : 0) +
                              model_.latent_width * w.stream / double(model_.hidden);
    return attention_inputs_.all() + projections() + output + gate + norm(normalised, half) +
           (w.state > 0 ? 3 : 1.5) * half * w.recurrent;
  }

  double copies() const {
    return eager_ ? half * model_.eager_copies / double(layout_.tensor_parallel) : 0;
  }

  double scores(double bytes) const {
    return training_.flash() ? 0 : bytes * widths_.heads * double(training_.context);
  }

  double kept_scores() const {
    return scores((training_.attention == Attention::plain ? single + half : half) +
                  (model_.attention_dropout ? 1 + half : 0));
  }

  /// A fused activation function keeps only its inputs. Transformers keeps the experts' outputs in
  /// two orders. Assumed: Megatron weighs the experts before their last layer, and so keeps none.
  double mlp() const {
    const double composed = model_.clamped_gate ? 4 : model_.composed_gelu ? 3 : model_.gated;
    const double tensors = (model_.gated ? 2 : 1) + (training_.fused_activation ? 0 : composed);
    const double outputs = megatron_ ? 0 : eager_ ? 2 : 1;
    return mlp_inputs_.all() + router() +
           mlp_element_ * (tensors * widths_.mlp + outputs * widths_.routed);
  }

  /// The router keeps its input and its scores, and indices and weights for each chosen expert.
  double router() const {
    constexpr double bytes_per_choice = 32;
    const double input = lora_ || mlp_inputs_.stream > 0 ? 0 : half * widths_.stream;
    return model_.expert_blocks * (input + single * double(model_.experts) +
                                   bytes_per_choice * double(model_.experts_per_token));
  }

  /// Returns what recomputation leaves of `all`.
  double saved_of(double all) const {
    const Widths& w = widths_;
    switch (layout_.recompute) {
      case Recompute::none:
        return all;
      case Recompute::attention:
        return all - kept_scores();
      case Recompute::mlp:
        return all - mlp() - attention_inputs_.stream;
      case Recompute::light:
        return all - attention_inputs_.stream - mlp_inputs_.stream - mlp_inputs_.own -
               (model_.latent_width > 0 ? projections() : 0);
      case Recompute::selective:
        return element_ * w.stream +
               half * (w.queries + w.values + w.outputs + w.recurrent + w.mlp + w.stream);
      case Recompute::blocks:
        break;
    }
    return element_ * w.stream;
  }

  /// The gradients of the widest operator exist beside all that was kept.
  double gradients() const {
    return element_ * widths_.stream +
           std::max({2 * mlp_element_ * widths_.mlp, 2 * half * widths_.routed, 2 * single * cast_,
                     scores(single + half), 2 * half * widths_.state / tokens_per_state});
  }

  /// Tensor parallelism has whole inputs and outputs of its collectives, and their gradients.
  /// Assumed: context parallelism sends and receives keys, values and their gradients at once, and
  /// expert parallelism has one more copy of the routed tokens.
  double transfers() const {
    return half * ((layout_.tensor_parallel > 1 ? 3 * double(model_.hidden) : 0) +
                   (layout_.context_parallel > 1 ? 4 * (widths_.keys + widths_.values) : 0) +
                   (layout_.expert_parallel > 1 ? widths_.routed : 0));
  }

  const Setup& setup_;
  const Model& model_;
  const Training& training_;
  const Layout& layout_;
  Widths widths_;
  bool lora_, eager_, megatron_;
  bool casts_;                 ///< The trained weights are float32 in the passes.
  double element_ = half;      ///< bytes of the residual stream's type
  double mlp_element_ = half;  ///< A quantised layer returns its input's type, despite autocast.
  Inputs attention_inputs_, mlp_inputs_;
  double cast_ = 0;    ///< the widest input that an adapter turns into float32
  double merged_ = 0;  ///< bytes of a block's experts with their adapters added, for any tokens
  double matrix_ = 0;  ///< bytes of the largest matrix that a backward pass makes, for any tokens
};

}  // namespace

Units<Activations> activations_of(const Setup& setup) {
  const Tensors tensors(setup);
  return {.block = tensors.block(), .head = tensors.head()};
}

bool has_float32_tables(const Setup& setup) {
  const Training& training = setup.training;
  return training.weight_bits < 16 && training.master_weights && training.lora_autocast &&
         training.software == Software::transformers;
}

}  // namespace parajoule::llm

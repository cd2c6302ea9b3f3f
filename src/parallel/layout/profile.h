#pragma once

// What the layers of a model cost: plain values, for rehearsals and for cutting a model in stages.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace parajoule::layout {

/// One layer, per sample. Multiplying and adding one product counts as two operations; the
/// operations of normalisation, ReLU and pooling do not count, as in published figures.
struct LayerProfile {
  std::string name;
  std::int64_t parameters = 0;
  std::vector<std::int64_t> shape;  ///< of the output, without the batch
  std::int64_t forward_flops = 0;
  std::int64_t backward_flops = 0;    ///< twice the forward ones; once where no input needs them
  std::int64_t activation_bytes = 0;  ///< of the output, which the backward pass needs
  bool joined = false;                ///< It is in the same block as the layer before.
  bool tied = false;                  ///< The last block uses its parameters too.
  /// The shape that leaves the block, if this is its last layer and a pooling or the like follows.
  std::vector<std::int64_t> block_output = {};
  std::int64_t frozen_bytes = 0;  ///< of weights that are not trained, and not in `parameters`
  /// These times are for a whole batch, of each size in `Measurement::batch_sizes`.
  std::vector<double> forward_seconds = {}, backward_seconds = {};
  std::int64_t operators = 1;  ///< that its forward pass launches
  /// The key `freeze` has taken so many weights out of `parameters`. The method decides who holds
  /// them, whereas PyTorch does for those of `frozen_bytes`.
  std::int64_t frozen = 0;
  bool has_backward = true;

  std::int64_t weights() const { return parameters + frozen; }
};

/// How the times of a profile were measured.
struct Measurement {
  std::string device;
  std::string kind;  ///< cpu or gpu
  std::string precision;
  std::vector<std::int64_t> batch_sizes;  ///< ascending
};

/// The layers in the order of the forward pass.
struct Profile {
  std::vector<LayerProfile> layers;
  std::optional<Measurement> measured = {};
  bool pytorch = false;       ///< The model is a user's, and `parajoule train` does not have it.
  std::string no_chain = {};  ///< why the blocks cannot run one by one; empty if they can
  std::string name = {};      ///< in its file
  /// A profile without times may say in which precision, and for which batch, it was counted.
  std::string precision = {};
  std::int64_t batch_size = 0;

  /// `activation_bytes` are those of this precision.
  std::string counted_precision() const {
    return measured ? measured->precision : precision.empty() ? "float32" : precision;
  }

  LayerProfile total() const {
    LayerProfile sum;
    for (const LayerProfile& layer : layers) {
      sum.parameters += layer.parameters;
      sum.forward_flops += layer.forward_flops;
      sum.backward_flops += layer.backward_flops;
      sum.activation_bytes += layer.activation_bytes;
    }
    return sum;
  }
};

struct Layout;

/// Gives each block the costs of its layers, and the shape of its output.
void add_costs(const Profile& profile, Layout& model);

}  // namespace parajoule::layout

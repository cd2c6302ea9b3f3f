#pragma once

// What models are made of. Only sources of nn/ that know torch include this.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "training/nn/libtorch.h"
#include "training/nn/net.h"

namespace parajoule::nn {

/// Zeros that take no memory until they are written. A parameter is made of them, so that a net
/// costs nothing before it is bound.
at::Tensor lazy_zeros(at::IntArrayRef shape);

/// Whether a module has parameters of its own, and none of them trains.
bool is_frozen(const torch::nn::Module& module);

/// From what the first values of a parameter are drawn: around `mean`. A deviation of 0 gives the
/// mean itself.
struct Initial {
  enum class Spread : std::uint8_t { normal, uniform };
  double mean = 0;
  double deviation = 0;
  Spread spread = Spread::normal;
};

/// A module that may have parameters of its own, and has no modules below it.
class Layer : public torch::nn::Module {
 public:
  using Watch = std::function<void(Layer&, const at::Tensor& input, const at::Tensor& output)>;

  /// For each own parameter, in the order in which they were registered.
  virtual std::vector<Initial> initials() const = 0;

  /// Products that are added up in one forward pass of one sample.
  virtual std::int64_t multiply_adds(const at::Tensor& output) const = 0;

  /// Elements of one sample that the backward pass needs beside the output.
  virtual std::int64_t kept(const at::Tensor& /*output*/) const { return 0; }

  /// Called after each forward pass; an empty one ends it.
  void watch(Watch watch) { watch_ = std::move(watch); }

 protected:
  /// What a forward pass ends with.
  at::Tensor shown(const at::Tensor& input, at::Tensor output) {
    if (watch_) watch_(*this, input, output);
    return output;
  }

  /// The output for an input on the device `meta`.
  static at::Tensor without_values(at::IntArrayRef shape) {
    return at::empty(shape, at::kMeta).set_requires_grad(true);
  }

 private:
  Watch watch_;
};

/// All layers of a model. Modules are registered in the order in which the forward pass needs them,
/// so that the backward pass finishes their gradients in the reverse order.
class Body : public torch::nn::Module {
 public:
  /// A block must not write to its input. See layout::Block for the kinds; the block before a
  /// linear one ends with a row for each sample.
  struct Block {
    using Forward = std::function<at::Tensor(at::Tensor)>;
    enum class Kind : std::uint8_t { plain, linear, tied };
    Forward forward;
    Kind kind;
    const Module* last;  ///< of its modules, in the order of `modules()`
  };

  /// Runs the blocks one after the other.
  virtual at::Tensor forward(at::Tensor input);
  /// Whether `forward` does nothing else. If not, the whole model counts as one block.
  virtual bool is_chain() const { return !blocks_.empty(); }
  const std::vector<Block>& blocks() const { return blocks_; }

  std::vector<at::Tensor> trained_parameters() const;
  std::vector<at::Tensor> frozen_parameters() const;

  /// Whether an input without memory (on the device `meta`) goes through all layers.
  virtual bool shaped_without_values() const { return false; }

  /// Parameters that the output never depends on, on purpose: their gradients are zero, and nobody
  /// is told.
  virtual std::vector<std::string> unused() const { return {}; }

  Noise noise;

 protected:
  /// The new block has the parameters that were registered since the last one.
  void add_block(Block::Forward forward, Block::Kind kind = Block::Kind::plain);
  /// Appends an operation without parameters to the last block.
  void extend_block(Block::Forward more);

 private:
  std::vector<Block> blocks_;
};

}  // namespace parajoule::nn

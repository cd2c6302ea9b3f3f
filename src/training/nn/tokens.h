#pragma once

// Layers over tokens of D numbers: those of a text (B, T, D), or the patches of a picture
// (B, h, w, D). Only sources of nn/ that know torch include this.

#include <cstdint>
#include <optional>
#include <vector>

#include "training/nn/body.h"
#include "training/nn/gelu.h"

namespace parajoule::nn {

/// A layer whose output's shape follows from its input's: without memory (on the device `meta`) it
/// gives the shape alone, so that a net of any size is profiled in no time.
class TokenLayer : public Layer {
 public:
  at::Tensor forward(const at::Tensor& input);

 protected:
  virtual at::Tensor compute(const at::Tensor& input) = 0;
  virtual std::vector<std::int64_t> shape_of(const at::Tensor& input) const {
    return input.sizes().vec();
  }
};

/// (B, in, h patch, w patch) -> (B, h, w, out): a convolution whose stride is its kernel's size.
class PatchEmbedding final : public TokenLayer {
 public:
  struct Options {
    std::int64_t in;
    std::int64_t out;
    std::int64_t patch;
  };
  explicit PatchEmbedding(const Options& options);
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor& output) const override;

 protected:
  at::Tensor compute(const at::Tensor& input) override;
  std::vector<std::int64_t> shape_of(const at::Tensor& input) const override;

 private:
  Options options_;
  at::Tensor weight_;  ///< (out, in, patch, patch)
  at::Tensor bias_;    ///< (out)
};

/// Adds a learned token to each place.
class Positions final : public TokenLayer {
 public:
  Positions(std::int64_t tokens, std::int64_t depth);
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor&) const override { return 0; }

 protected:
  at::Tensor compute(const at::Tensor& input) override;

 private:
  at::Tensor weight_;  ///< (1, tokens, D), tokens row by row
};

/// Normalisation of each token (Ba, Kiros, Hinton 2016, arXiv:1607.06450).
class LayerNorm final : public TokenLayer {
 public:
  explicit LayerNorm(std::int64_t depth, double epsilon = 1e-6);
  /// Takes its turn and leaves the values as they are: of a model that has it and does not use it.
  at::Tensor pass(const at::Tensor& input) { return shown(input, input); }
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor&) const override { return 0; }

 protected:
  at::Tensor compute(const at::Tensor& input) override;

 private:
  at::Tensor weight_, bias_;  ///< (D)
  double epsilon_;
};

/// (B, ..., in) -> (B, ..., out), with the activation that may follow.
class Projection final : public TokenLayer {
 public:
  enum class Bias : std::uint8_t { none, learned };
  struct Options {
    std::int64_t in;
    std::int64_t out;
    Bias bias = Bias::learned;
    std::optional<Gelu> gelu = {};  ///< of layers with a bias
    double deviation = 0.02;        ///< of the weights at the start
  };
  explicit Projection(const Options& options);
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor& output) const override;

 protected:
  at::Tensor compute(const at::Tensor& input) override;
  std::vector<std::int64_t> shape_of(const at::Tensor& input) const override;

 private:
  Options options_;
  at::Tensor weight_;  ///< (out, in)
  at::Tensor bias_;    ///< (out), or undefined
};

/// Patches back into pictures: (B, h, w, patch patch C), the numbers of a token in the order row,
/// column, channel -> (B, C, h patch, w patch).
at::Tensor joined_patches(const at::Tensor& tokens, std::int64_t patch);

/// Numbers of rows (B, T), int64 -> those rows (B, T, depth). One later `linear` may use the same
/// weight; both gradients are then summed where they land, without a second matrix.
class Embedding final : public TokenLayer {
 public:
  Embedding(std::int64_t rows, std::int64_t depth, double deviation);
  const at::Tensor& weight() const { return weight_; }
  std::vector<Initial> initials() const override { return {{.deviation = deviation_}}; }
  std::int64_t multiply_adds(const at::Tensor&) const override { return 0; }

 protected:
  at::Tensor compute(const at::Tensor& input) override;
  std::vector<std::int64_t> shape_of(const at::Tensor& input) const override {
    return {input.size(0), input.size(1), weight_.size(1)};
  }

 private:
  at::Tensor weight_;  ///< (rows, depth)
  double deviation_;
};

}  // namespace parajoule::nn

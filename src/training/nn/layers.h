#pragma once

// The layers of the models here. Only sources of nn/ that know torch include this.

#include <cstdint>
#include <vector>

#include "training/nn/body.h"
#include "training/nn/channel_loops.h"
#include "training/nn/convolution.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {

/// What a layer of batch normalisation keeps; each (C).
struct BatchNorm {
  at::Tensor gamma;
  at::Tensor beta;
  at::Tensor running_mean;
  at::Tensor running_variance;

  static constexpr double momentum = 0.1;  ///< share of a batch in the running statistics
  static constexpr double epsilon = 1e-5;  ///< added to the variance; both as torchvision has them
};

/// Batch normalisation with what follows it, in two passes over memory each way:
/// y = gamma (x - mean) / sqrt(variance + epsilon) + beta (+ residual), then ReLU, with the mean
/// and the biased variance of the batch (Ioffe and Szegedy 2015, arXiv:1502.03167); moves the
/// running statistics. A batch with a single value a channel says nothing about their spread: it
/// leaves the running statistics alone, and y is beta (+ residual).
///
/// x (B, C, H, W) and `residual`, which may be undefined, lie on the host in channels-last order,
/// in float32 or float64 like everything else. Of 7 to 11 passes over memory that separate
/// operations take forward and back this leaves 4 to 6.
at::Tensor batch_norm(const at::Tensor& x, const at::Tensor& residual, const BatchNorm& norm,
                      channel_loops::Activation activation);

/// The same with the running statistics in place of the batch's, without gradients.
at::Tensor batch_norm_evaluated(const at::Tensor& x, const at::Tensor& residual,
                                const BatchNorm& norm, channel_loops::Activation activation);

/// Convolution of a square kernel, padded so that stride 1 keeps the image's size.
///   input (B, in, H, W) -> output (B, out, H / stride, W / stride)
class Convolution final : public Layer {
 public:
  struct Options {
    std::int64_t in;
    std::int64_t out;
    std::int64_t kernel = 3;  ///< odd
    std::int64_t stride = 1;
    bool bias = false;
  };
  explicit Convolution(const Options& options);
  at::Tensor forward(const at::Tensor& input);
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor& output) const override;

  const Options& options() const { return options_; }
  /// The algorithm is libtorch's until `use` is called.
  const ConvolutionAlgorithm& algorithm() const { return *algorithm_; }
  void use(const ConvolutionAlgorithm& algorithm) { algorithm_ = &algorithm; }

 private:
  Options options_;
  const ConvolutionAlgorithm* algorithm_ = &convolution_algorithms().front();
  at::Tensor weight_;  ///< (out, in, kernel, kernel)
  at::Tensor bias_;    ///< (out), or undefined
};

/// Applied to the output of a layer at once.
using channel_loops::Activation;

/// input (B, in) -> output (B, out), with the ReLU that may follow.
class Linear final : public Layer {
 public:
  struct Options {
    std::int64_t in;
    std::int64_t out;
    Activation activation = Activation::none;
    double deviation = 0;  ///< of the weights at the start; 0: as He et al. have it
  };
  explicit Linear(const Options& options);
  at::Tensor forward(const at::Tensor& input);
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor& output) const override;

 private:
  Options options_;
  at::Tensor weight_;  ///< (out, in)
  at::Tensor bias_;    ///< (out)
};

/// Normalisation of each channel over the batch (Ioffe and Szegedy 2015, arXiv:1502.03167) or of
/// each sample over groups of channels (Wu and He 2018, arXiv:1803.08494).
class Norm final : public Layer {
 public:
  enum class Kind : std::uint8_t { batch, group };
  struct Options {
    Kind kind = Kind::batch;
    std::int64_t channels = 0;
    std::int64_t groups = 32;  ///< of group normalisation; divides the channels
    double gamma = 1;          ///< first value of the scale
  };
  explicit Norm(const Options& options);
  /// input (B, C, H, W) -> normalised input (+ residual), then ReLU. `residual` may be undefined.
  at::Tensor forward(const at::Tensor& input, Activation activation = Activation::none,
                     const at::Tensor& residual = {});
  std::vector<Initial> initials() const override;
  std::int64_t multiply_adds(const at::Tensor& output) const override;

 private:
  /// A frozen layer uses its running statistics in training too, and leaves them as they are.
  bool learns() const { return is_training() && !is_frozen(*this); }
  bool fused(const at::Tensor& input, const at::Tensor& residual) const;
  at::Tensor separate(const at::Tensor& input) const;

  Options options_;
  BatchNorm values_;  ///< the running statistics are undefined in group normalisation
};

}  // namespace parajoule::nn

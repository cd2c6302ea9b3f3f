#pragma once

// What a convolution algorithm is given, as plain memory, and what it tells about itself.

#include <cstdint>
#include <string_view>

namespace parajoule::nn {

struct ConvolutionShape {
  std::int64_t batch = 1;
  std::int64_t in = 1, out = 1;        ///< channels
  std::int64_t height = 1, width = 1;  ///< of the input
  std::int64_t kernel = 3;             ///< odd
  std::int64_t stride = 1;
  bool input_gradient = true;  ///< false for the first layer

  std::int64_t out_height() const { return (height - 1) / stride + 1; }
  std::int64_t out_width() const { return (width - 1) / stride + 1; }
  std::int64_t out_pixels() const { return batch * out_height() * out_width(); }
  double activations() const {
    return double(batch * height * width) * double(in) + double(out_pixels()) * double(out);
  }
  double weights() const { return double(out * in * kernel * kernel); }
  double products() const { return input_gradient ? 3 : 2; }  ///< in both passes
  bool operator==(const ConvolutionShape&) const = default;
};

/// All memory is in channels-last order, and results are overwritten. The batch is not empty.
template <class T>
struct ConvolutionCall {
  ConvolutionShape shape;
  int threads = 1;
  T* workspace = nullptr;
  const T* x = nullptr;
  const T* weight = nullptr;
  const T* bias = nullptr;  ///< optional
  T* y = nullptr;           ///< only in the forward pass
  const T* dy = nullptr;    ///< only in the backward pass, like the next two
  T* dx = nullptr;          ///< optional
  T* dweight = nullptr;     ///< optional
};

struct ConvolutionAlgorithm {
  std::string_view name;  ///< stored in checkpoints
  /// Whether it can compute this layer. Batch, height and width do not matter.
  bool (*applies)(const ConvolutionShape&);
  /// The estimated time of both passes, in multiply-adds of a large matrix product. It is the same
  /// on all machines, with constants that were fitted to the layers of ResNets and VGG on one.
  double (*cost)(const ConvolutionShape&);
  /// The elements that a pass allocates beside its results. They are freed when the pass ends.
  std::int64_t (*workspace)(const ConvolutionShape&, int threads);
  void (*float32)(const ConvolutionCall<float>&);
  void (*float64)(const ConvolutionCall<double>&);
};

/// A convolution as the matrix product of its weights and the input's patches (im2col). With a
/// 1 x 1 kernel and stride 1, channels-last memory already is the matrix of patches.
ConvolutionAlgorithm gemm_convolution();

/// 3 x 3 convolutions of stride 1 with fewer multiplications (Lavin and Gray, arXiv:1509.09308).
ConvolutionAlgorithm winograd2_convolution();  ///< F(2 x 2, 3 x 3): 16 in place of 36
ConvolutionAlgorithm winograd4_convolution();  ///< F(4 x 4, 3 x 3): 36 in place of 144

}  // namespace parajoule::nn

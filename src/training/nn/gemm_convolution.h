#pragma once

// A convolution as the matrix product of its weights and the input's patches (im2col). With a 1 x 1
// kernel and stride 1, channels-last memory already is the matrix of patches.

#include "training/nn/convolution_call.h"

namespace parajoule::nn {

ConvolutionAlgorithm gemm_convolution();

}  // namespace parajoule::nn

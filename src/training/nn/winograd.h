#pragma once

// 3 x 3 convolutions of stride 1 with fewer multiplications (Lavin and Gray, arXiv:1509.09308).

#include "training/nn/convolution_call.h"

namespace parajoule::nn {

ConvolutionAlgorithm winograd2_convolution();  ///< F(2 x 2, 3 x 3): 16 in place of 36
ConvolutionAlgorithm winograd4_convolution();  ///< F(4 x 4, 3 x 3): 36 in place of 144

}  // namespace parajoule::nn

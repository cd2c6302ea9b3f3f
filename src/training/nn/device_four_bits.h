#pragma once

// The kernels `pack_four_bits` and `sum_four_bits` as calls of libtorch. `x` has one dimension,
// and `packed` a row for each rank.

#include "training/nn/libtorch.h"

namespace parajoule::nn::device_math {

void encode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor);
void decode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor);

}  // namespace parajoule::nn::device_math

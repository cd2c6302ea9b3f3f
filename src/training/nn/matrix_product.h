#pragma once

// The matrix products of linear layers and convolutions.

#include <ATen/core/Tensor.h>

#include "training/nn/block_product.h"

namespace parajoule::nn {

/// Returns a b, without gradients, in `out` if that is given, or `adds` it there. A libtorch
/// without MKL, such as Debian's, multiplies with OpenBLAS although it has loaded oneDNN, which is
/// about a tenth faster. This takes oneDNN there, for float32.
at::Tensor matrix_product(const at::Tensor& a, const at::Tensor& b, at::Tensor out = {},
                          bool adds = false);

/// The same for blocks in the host's memory.
template <class T>
void multiply_by_blas(const BlockProduct<T>& product);

}  // namespace parajoule::nn

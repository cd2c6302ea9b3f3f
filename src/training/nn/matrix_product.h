#pragma once

// The matrix products of linear layers.

#include <ATen/core/Tensor.h>

namespace parajoule::nn {

/// Returns a b, without gradients, in `out` if that is given, or `adds` it there. A libtorch
/// without MKL, such as Debian's, multiplies with OpenBLAS although it has loaded oneDNN, which is
/// about a tenth faster. This takes oneDNN there, for float32.
at::Tensor matrix_product(const at::Tensor& a, const at::Tensor& b, at::Tensor out = {},
                          bool adds = false);

}  // namespace parajoule::nn

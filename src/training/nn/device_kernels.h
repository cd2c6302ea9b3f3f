#pragma once

// The kernels of compression as calls of libtorch. None makes the host wait, and all ranks get
// equal bits from equal operands.

#include <cstddef>
#include <cstdint>

#include "parallel/kernels/batched.h"
#include "training/nn/libtorch.h"
#include "training/nn/replica.h"

namespace parajoule::nn::device_math {

using base::Vector;
using kernels::LowRank, kernels::Matrix, kernels::Part, kernels::Parts;

inline at::Tensor flat(Vector values) { return view(values, {std::int64_t(values.count())}); }

inline at::Tensor matrix(const Matrix& m) {
  return view(m.memory, {std::int64_t(m.rows), std::int64_t(m.memory.count() / m.rows)})
      .slice(1, std::int64_t(m.columns.begin), std::int64_t(m.columns.end));
}

/// `value` in the precision in which `x` is computed. A value beyond float32 becomes infinite, as
/// in the host's loops; libtorch would throw.
inline double scalar_for(const at::Tensor& x, double value) {
  return x.scalar_type() == at::kDouble ? value : double(float(value));
}

/// `base::to_odd` for a tensor. libtorch may convert float64 to 16 bits through float32, and so
/// round twice.
inline at::Tensor rounded_to_odd(const at::Tensor& values) {
  const at::Tensor near = values.to(at::kFloat), back = near.to(at::kDouble);
  const at::Tensor truncated = near.view(at::kInt).sub(back.abs().gt(values.abs()).to(at::kInt));
  return truncated.bitwise_or(back.ne(values).to(at::kInt)).view(at::kFloat);
}

/// Selection and signs cut the vector into a fixed number of pieces. Their launches then grow
/// neither with the model nor with the ranks, but their temporary tensors do, as
/// kernels/device_pieces.h estimates. python/parajoule/torch/kernels/ has the same algorithms.
class DeviceKernels : public kernels::Runner, public kernels::Batched {
 public:
  explicit DeviceKernels(std::size_t least_piece) : least_piece_(least_piece) {}

  /// Runs only the kernels that have no batched form.
  void run(const kernels::Call& call) const override;

  /// Ties are broken in any way.
  void take_largest(Vector x, Vector values, Vector indices, Vector masked,
                    Parts parts) const override;
  void add_at(Vector x, const Matrix& values, const Matrix& indices, double factor,
              Parts parts) const override;
  void take_signs(Vector x, Vector means, Vector bits, Parts parts) const override;
  void add_signs(Vector x, const Matrix& means, const Matrix& bits, double factor,
                 Parts parts) const override;
  void project(const LowRank& matrices, Vector from) const override;
  void project_transposed(const LowRank& matrices, Vector from) const override;
  void subtract_product(const LowRank& matrices, Vector product) const override;
  void take(Vector x, Vector packed, Parts parts) const override;
  void put(Vector x, Vector packed, Parts parts) const override;
  void cast_rows(const Matrix& to, const Matrix& from) const override;
  void chunk_norms(Vector x, std::size_t chunk, Vector norms) const override;

 private:
  std::size_t least_piece_;  ///< elements
};

}  // namespace parajoule::nn::device_math

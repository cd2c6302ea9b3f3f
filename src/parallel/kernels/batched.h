#pragma once

// Kernels that take all parameters of a model at once, so that a GPU needs few launches for them.

#include <cstddef>
#include <span>

#include "base/vector.h"
#include "parallel/kernels/kernels.h"

namespace parajoule::kernels {

/// Where a parameter lies in the flat vector `x`, and in the next two arguments of a kernel.
struct Part {
  base::Range x, first, second = {};
};
/// No part is empty.
using Parts = std::span<const Part>;

/// PowerSGD's matrices. A part gives M in `x`, then P and Q, which are stored transposed.
struct LowRank {
  base::Vector x, p, q;
  std::size_t rank;
  Parts parts;
};

/// This class calls the functions of kernels.h for each part. The `base::Operations` of a device
/// may derive from it.
class Batched {
 public:
  virtual ~Batched() = default;

  // The parts of these four lie end to end, and cover each argument.

  /// `select_largest`; the chosen elements become zero in `x`, and in `masked` unless it is empty.
  virtual void take_largest(base::Vector x, base::Vector values, base::Vector indices,
                            base::Vector masked, Parts parts) const;
  virtual void add_at(base::Vector x, const Matrix& values, const Matrix& indices, double factor,
                      Parts parts) const;
  /// `pack_signs`; what the signs stand for is subtracted from `x`.
  virtual void take_signs(base::Vector x, base::Vector means, base::Vector bits, Parts parts) const;
  virtual void add_signs(base::Vector x, const Matrix& means, const Matrix& bits, double factor,
                         Parts parts) const;

  /// Q = orthonormalise(`from`); P = M Q
  virtual void project(const LowRank& matrices, base::Vector from) const;
  /// P = orthonormalise(`from`); Q = M^T P
  virtual void project_transposed(const LowRank& matrices, base::Vector from) const;
  /// product = P Q^T; M -= product
  virtual void subtract_product(const LowRank& matrices, base::Vector product) const;

  /// Copies the parts of `x` into `packed`, and leaves zeros.
  virtual void take(base::Vector x, base::Vector packed, Parts parts) const;
  /// Copies them back.
  virtual void put(base::Vector x, base::Vector packed, Parts parts) const;

  virtual void cast_rows(const Matrix& to, const Matrix& from) const;
  /// The sum of the magnitudes of each `chunk` elements of `x`; the last chunk may be shorter.
  virtual void chunk_norms(base::Vector x, std::size_t chunk, base::Vector norms) const;
};

/// The kernels for the place of `x`.
const Batched& batched(base::Vector x);

}  // namespace parajoule::kernels

#include "parallel/kernels/batched.h"

#include <algorithm>

namespace parajoule::kernels {
namespace {

using base::Vector;

struct Factored {
  Matrix m, p, q;
};

Factored factored(const LowRank& all, const Part& part) {
  return {{all.x[part.x], part.first.size() / all.rank},
          {all.p[part.first], all.rank},
          {all.q[part.second], all.rank}};
}

}  // namespace

void Batched::take_largest(Vector x, Vector values, Vector indices, Vector masked,
                           Parts parts) const {
  for (const Part& part : parts) {
    select_largest(x[part.x], values[part.first], indices[part.second]);
    zero_at(x[part.x], indices[part.second]);
    if (!masked.empty()) zero_at(masked[part.x], indices[part.second]);
  }
}

void Batched::add_at(Vector x, const Matrix& values, const Matrix& indices, double factor,
                     Parts parts) const {
  for (const Part& part : parts)
    kernels::add_at(x[part.x], {values.memory, values.rows, part.first},
                    {indices.memory, indices.rows, part.second}, factor);
}

void Batched::take_signs(Vector x, Vector means, Vector bits, Parts parts) const {
  for (const Part& part : parts) {
    pack_signs(x[part.x], means[part.first], bits[part.second]);
    kernels::add_signs(x[part.x], {means[part.first]}, {bits[part.second]}, -1);
  }
}

void Batched::add_signs(Vector x, const Matrix& means, const Matrix& bits, double factor,
                        Parts parts) const {
  for (const Part& part : parts)
    kernels::add_signs(x[part.x], {means.memory, means.rows, part.first},
                       {bits.memory, bits.rows, part.second}, factor);
}

void Batched::project(const LowRank& matrices, Vector from) const {
  for (const Part& part : matrices.parts) {
    const auto [m, p, q] = factored(matrices, part);
    orthonormalise(q, {from[part.second], matrices.rank});
    kernels::multiply(m, p, q);
  }
}

void Batched::project_transposed(const LowRank& matrices, Vector from) const {
  for (const Part& part : matrices.parts) {
    const auto [m, p, q] = factored(matrices, part);
    orthonormalise(p, {from[part.first], matrices.rank});
    kernels::multiply_transposed(m, p, q);
  }
}

void Batched::subtract_product(const LowRank& matrices, Vector product) const {
  for (const Part& part : matrices.parts) {
    const auto [m, p, q] = factored(matrices, part);
    kernels::subtract_product(m, p, q, product[part.x]);
  }
}

void Batched::take(Vector x, Vector packed, Parts parts) const {
  for (const Part& part : parts) {
    packed[part.first].copy(x[part.x]);
    x[part.x].fill(0);
  }
}

void Batched::put(Vector x, Vector packed, Parts parts) const {
  for (const Part& part : parts) x[part.x].copy(packed[part.first]);
}

void Batched::cast_rows(const Matrix& to, const Matrix& from) const {
  for (std::size_t row = 0; row < to.rows; ++row) to.row(row).cast(from.row(row));
}

void Batched::chunk_norms(Vector x, std::size_t chunk, Vector norms) const {
  for (std::size_t i = 0; i < norms.count(); ++i)
    norms[{i, i + 1}].fill(
        x[{i * chunk, std::min((i + 1) * chunk, x.count())}].sum_of_magnitudes());
}

const Batched& batched(Vector x) {
  static const Batched one_by_one;
  const auto* const own = dynamic_cast<const Batched*>(&x.operations());
  return own != nullptr ? *own : one_by_one;
}

}  // namespace parajoule::kernels

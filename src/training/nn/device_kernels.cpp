#include "training/nn/device_kernels.h"

#include <tuple>
#include <vector>

#include "base/host_elements.h"
#include "training/nn/device_tensors.h"

namespace parajoule::nn::device_math {
namespace {

using base::Vector;
using kernels::Matrix;

at::Tensor matrix(const Matrix& m) {
  return view(m.memory, {std::int64_t(m.rows), std::int64_t(m.memory.count() / m.rows)})
      .slice(1, std::int64_t(m.columns.begin), std::int64_t(m.columns.end));
}

at::Tensor indices_in(Vector bytes) { return flat(bytes).view(at::kInt); }

void cast_scaled(Vector to, Vector from, double factor, std::size_t piece) {
  if (!base::host::is_narrow(to)) {
    to.cast(from);
    return to.scale(factor);
  }
  const auto type = from.element() == base::Element::float64 ? at::kDouble : at::kFloat;
  for (const base::Range range : pieces({0, to.count()}, piece)) {
    const at::Tensor wide = flat(from[range]).to(type);
    flat(to[range]).copy_(wide * scalar_for(wide, factor));
  }
}

void select_top(const at::Tensor& x, Vector values, Vector indices) {
  if (values.empty()) return;
  at::Tensor out = flat(values);
  const at::Tensor chosen =
      std::get<1>(x.abs().topk(out.numel(), 0, /*largest=*/true, /*sorted=*/false));
  at::index_select_out(out, x, 0, chosen);
  indices_in(indices).copy_(chosen);
}

void zero_sparse(const at::Tensor& x, Vector indices) {
  if (!indices.empty()) x.index_fill_(0, indices_in(indices).to(at::kLong), 0);
}

/// A row has no index twice, so the order of atomic additions does not matter.
void add_sparse(const at::Tensor& x, const Matrix& values, const Matrix& indices, double factor) {
  if (values.columns.size() == 0) return;
  for (std::size_t row = 0; row < values.rows; ++row)
    x.index_add_(0, indices_in(indices.row(row)), flat(values.row(row)), scalar_for(x, factor));
}

/// Equally long blocks of signs. Each tensor has a row for each block.
struct SignBlocks {
  at::Tensor values, means, bits;
};

/// The blocks of a call for one row of its means and bits. A short last block comes by itself.
std::vector<SignBlocks> sign_blocks(const kernels::Call& call, std::size_t row, std::size_t piece) {
  using kernels::sign_bytes, kernels::sign_means;
  const Vector x = call.operands[0].memory;
  const Vector means = call.operands[1].row(row), bits = call.operands[2].row(row);
  const std::size_t whole = x.count() - x.count() % kernels::sign_block;
  std::vector<base::Range> ranges = pieces({0, whole}, piece);
  if (whole < x.count()) ranges.push_back({whole, x.count()});
  std::vector<SignBlocks> all;
  for (const auto& [begin, end] : ranges) {
    const std::size_t rows = sign_means(end - begin) / 2;
    all.push_back({matrix({x[{begin, end}], rows}),
                   matrix({means[{sign_means(begin), sign_means(end)}], rows}),
                   matrix({bits[{sign_bytes(begin), sign_bytes(end)}], rows})});
  }
  return all;
}

/// 0 ... 7, computed beside `x`: a copy from the host would wait.
at::Tensor bit_positions(Vector x) { return at::arange(8, flat(x).options().dtype(at::kByte)); }

void encode_signs(const kernels::Call& call, std::size_t piece) {
  const at::Tensor shifts = bit_positions(call.operands[0].memory);
  for (const auto& [x, means, bits] : sign_blocks(call, 0, piece)) {
    const std::int64_t rows = x.size(0), length = x.size(1);
    const at::Tensor signs = at::zeros({rows, 8 * bits.size(1)}, bits.options());
    signs.narrow(1, 0, length).copy_(x > 0);
    const at::Tensor positive = signs.sum(1, /*keepdim=*/false, x.scalar_type());
    means.select(1, 0).copy_(x.clamp_max(0).sum(1) / at::rsub(positive, length).clamp_min(1));
    means.select(1, 1).copy_(x.clamp_min(0).sum(1) / positive.clamp_min(1));
    bits.copy_(
        signs.view({rows, -1, 8}).bitwise_left_shift(shifts).sum(2, /*keepdim=*/false, at::kByte));
  }
}

void decode_signs(const kernels::Call& call, std::size_t piece) {
  const at::Tensor shifts = bit_positions(call.operands[0].memory);
  const at::Tensor masks = at::ones_like(shifts).bitwise_left_shift(shifts);
  for (std::size_t row = 0; row < call.operands[2].rows; ++row)
    for (const auto& [x, means, bits] : sign_blocks(call, row, piece)) {
      const at::Tensor set =
          bits.unsqueeze(2).bitwise_and(masks).flatten(1).narrow(1, 0, x.size(1)) != 0;
      x.add_(at::where(set, means.narrow(1, 1, 1), means.narrow(1, 0, 1)),
             scalar_for(x, call.factor));
    }
}

/// A product with a given output keeps its type under autocast.
void multiply_into(at::Tensor out, const at::Tensor& left, const at::Tensor& right) {
  at::mm_out(out, left, right);
}

/// Replicas need equal bits here, and a matrix product might round differently on another GPU.
void subtract_outer_products(const at::Tensor& m, const at::Tensor& p, const at::Tensor& q,
                             const at::Tensor& product) {
  product.zero_();
  for (std::int64_t j = 0; j < p.size(0); ++j) product.addcmul_(p[j].unsqueeze(1), q[j]);
  m.sub_(product);
}

void gram_schmidt(const at::Tensor& basis, const at::Tensor& from) {
  constexpr double independent = 1e-6;  // the least part of a row's length that has to remain
  // Squares might overflow or vanish without the division. A row of zeros becomes NaN.
  const at::Tensor rows = from.to(at::kDouble) / from.abs().amax(1, /*keepdim=*/true);
  const at::Tensor least = rows.norm(2, 1) * independent;
  for (std::int64_t j = 0; j < rows.size(0); ++j) {
    const at::Tensor row = rows[j], length = row.norm();
    const at::Tensor unusable = (length > least[j]).logical_not();
    row.div_(length).masked_fill_(unusable, 0);
    basis[j].copy_(at::where(unusable, basis[j], row.to(basis.scalar_type())));
    const at::Tensor later = rows.slice(0, j + 1);
    if (later.size(0) > 0) later.addcmul_((later * row).sum(1, /*keepdim=*/true), row, -1);
  }
}

}  // namespace

void run_kernel(const kernels::Call& call, std::size_t piece) {
  using Kernel = kernels::Call::Kernel;
  const auto& [a, b, c, d] = call.operands;
  if (a.memory.empty()) return;
  switch (call.kernel) {
    case Kernel::scaled_cast:
      return cast_scaled(a.memory, b.memory, call.factor, piece);
    case Kernel::select_largest:
      return select_top(flat(a.memory), b.memory, c.memory);
    case Kernel::zero_at:
      return zero_sparse(flat(a.memory), b.memory);
    case Kernel::add_at:
      return add_sparse(flat(a.memory), b, c, call.factor);
    case Kernel::pack_signs:
      return encode_signs(call, piece);
    case Kernel::add_signs:
      return decode_signs(call, piece);
    case Kernel::multiply:
      return multiply_into(matrix(b), matrix(c), matrix(a).t());
    case Kernel::multiply_transposed:
      return multiply_into(matrix(c), matrix(b), matrix(a));
    case Kernel::subtract_product:
      return subtract_outer_products(matrix(a), matrix(b), matrix(c), matrix(d));
    case Kernel::orthonormalise:
      return gram_schmidt(matrix(a), matrix(b));
  }
}

}  // namespace parajoule::nn::device_math

#include "parallel/kernels/kernels.h"

#include <algorithm>

#include "parallel/kernels/host.h"

namespace parajoule::kernels {
namespace {

using base::Vector;
using Kernel = Call::Kernel;

constexpr std::size_t cache_line = 64;

void dispatch(const Call& call) {
  const base::Operations& operations = call.operands[0].memory.operations();
  if (&operations == &base::host_operations()) return run_on_host(call);
  dynamic_cast<const Runner&>(operations).run(call);
}

/// The bytes that reading and writing so many scattered elements of `x` moves.
std::size_t scattered_bytes(Vector x, std::size_t count) {
  return 2 * std::min(x.bytes(), count * cache_line);
}

template <class T>
void cast_in_blocks(Vector to, Vector from, double factor) {
  std::array<T, 2048> memory = {};
  for (std::size_t begin = 0; begin < to.count(); begin += memory.size()) {
    const base::Range range{begin, std::min(begin + memory.size(), to.count())};
    const Vector block(memory.data(), range.size(), base::element_of<T>());
    block.cast(from[range]);
    block.scale(factor);
    base::host_operations().cast(to[range], block);
  }
}

}  // namespace

void scaled_cast(Vector to, Vector from, double factor) {
  dispatch({Kernel::scaled_cast, {{{to}, {from}}}, to.bytes() + from.bytes(), factor});
}

void select_largest(Vector x, Vector values, Vector indices) {
  const std::size_t bytes = x.bytes() + 8 * cache_line * values.count();
  dispatch({Kernel::select_largest, {{{x}, {values}, {indices}}}, bytes});
}

void zero_at(Vector x, Vector indices) {
  const std::size_t bytes = scattered_bytes(x, indices.count() / index_bytes);
  dispatch({Kernel::zero_at, {{{x}, {indices}}}, bytes});
}

void add_at(Vector x, const Matrix& values, const Matrix& indices, double factor) {
  const std::size_t bytes = values.rows * scattered_bytes(x, values.columns.size());
  dispatch({Kernel::add_at, {{{x}, values, indices}}, bytes, factor});
}

void pack_signs(Vector x, Vector means, Vector bits) {
  dispatch({Kernel::pack_signs, {{{x}, {means}, {bits}}}, 3 * x.bytes()});
}

void add_signs(Vector x, const Matrix& means, const Matrix& bits, double factor) {
  dispatch({Kernel::add_signs, {{{x}, means, bits}}, (4 + bits.rows) * x.bytes() / 2, factor});
}

void pack_four_bits(Vector x, Vector bytes, double factor) {
  dispatch({Kernel::pack_four_bits, {{{x}, {bytes}}}, 3 * x.bytes(), factor});
}

void sum_four_bits(Vector x, const Matrix& bytes, double factor) {
  dispatch({Kernel::sum_four_bits, {{{x}, bytes}}, (2 + bytes.rows) * x.bytes(), factor});
}

void multiply(const Matrix& m, const Matrix& p, const Matrix& q) {
  dispatch({Kernel::multiply, {m, p, q}, (4 + p.rows) * m.bytes() / 4});
}

void multiply_transposed(const Matrix& m, const Matrix& p, const Matrix& q) {
  dispatch({Kernel::multiply_transposed, {m, p, q}, (4 + p.rows) * m.bytes() / 4});
}

void subtract_product(const Matrix& m, const Matrix& p, const Matrix& q, Vector product) {
  dispatch({Kernel::subtract_product, {m, p, q, {product, m.rows}}, (12 + p.rows) * m.bytes() / 4});
}

void orthonormalise(const Matrix& basis, const Matrix& from) {
  dispatch({Kernel::orthonormalise, {basis, from}, (2 + basis.rows) * basis.bytes()});
}

void run_on_host(const Call& call) {
  if (call.kernel >= Kernel::pack_four_bits) return host::four_bits(call);
  if (call.kernel >= Kernel::multiply) return host::low_rank(call);
  if (call.kernel >= Kernel::pack_signs) return host::signs(call);
  if (call.kernel >= Kernel::select_largest) return host::sparse(call);
  const Vector to = call.operands[0].memory, from = call.operands[1].memory;
  if (to.element() == base::Element::float64 || from.element() == base::Element::float64)
    return cast_in_blocks<double>(to, from, call.factor);
  cast_in_blocks<float>(to, from, call.factor);
}

}  // namespace parajoule::kernels

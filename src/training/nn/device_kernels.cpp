#include "training/nn/device_kernels.h"

#include <algorithm>
#include <tuple>

#include "base/error.h"
#include "parallel/kernels/device_pieces.h"
#include "training/nn/device_four_bits.h"
#include "training/nn/device_indices.h"

namespace parajoule::nn::device_math {
namespace {

/// A product is computed in the type of its input, and rounded when it is stored.
void cast_scaled(at::Tensor to, const at::Tensor& from, double factor) {
  if (from.scalar_type() == at::kDouble && to.element_size() == 2)
    to.copy_(rounded_to_odd(from * factor));
  else if (factor == 1)
    to.copy_(from);
  else if (to.element_size() > 2)
    to.copy_(from).mul_(scalar_for(to, factor));
  else
    at::mul_out(to, from.element_size() > 2 ? from : from.to(at::kFloat),
                at::scalar_tensor(scalar_for(from, factor), at::kDouble));
}

/// The indices of `magnitudes`, which are those of `parts`, by part and then by falling magnitude.
at::Tensor order_within(Parts parts, const at::Tensor& magnitudes) {
  const at::Tensor order = std::get<1>(magnitudes.sort(/*stable=*/true, 0, /*descending=*/true));
  const at::Tensor ends = for_each_part(
      parts, order, [&](const Part& part) { return part.x.end - parts.front().x.begin; });
  // A radix sort takes a pass for each byte of its keys.
  const at::Tensor owners = at::bucketize(order, ends, /*out_int32=*/true, /*right=*/true)
                                .to(parts.size() <= 256 ? at::kByte : at::kInt);
  return order.index_select(0, std::get<1>(owners.sort(/*stable=*/true, 0, /*descending=*/false)));
}

/// Where the blocks of signs lie. Each tensor has a row for each block.
struct SignBlocks {
  SignBlocks(Parts parts, const at::Tensor& x)
      : items(parts, x, 2),
        begins(items.positions(&Part::x, kernels::sign_block)),
        ends(ends_of(begins, parts.back().x.end)),
        bytes(bytes_of(items.positions(&Part::second, width), parts.back().second.end)) {}

  static at::Tensor ends_of(const at::Tensor& firsts, std::size_t end) {
    return at::constant_pad_nd(firsts.slice(0, 1), {0, 1}, std::int64_t(end));
  }
  static PaddedRows bytes_of(const at::Tensor& firsts, std::size_t end) {
    return {firsts, ends_of(firsts, end), width};
  }

  /// Calls act(elements, first block, blocks) up to `count` times, for `least` elements or more.
  template <class Act>
  void in_pieces(std::size_t count, std::size_t least, Act act) const {
    const std::int64_t all = begins.size(0);
    const auto step =
        std::int64_t(std::max(std::size_t(all) / count + 1, least / kernels::sign_block));
    for (std::int64_t first = 0; first < all; first += step) {
      const std::int64_t n = std::min(step, all - first);
      act(PaddedRows(begins.narrow(0, first, n), ends.narrow(0, first, n), kernels::sign_block),
          first, n);
    }
  }

  static constexpr std::size_t width = kernels::sign_block / 8;
  Items items;
  at::Tensor begins, ends;
  PaddedRows bytes;
};

}  // namespace

void DeviceKernels::run(const kernels::Call& call) const {
  using Kernel = kernels::Call::Kernel;
  if (call.operands[0].memory.empty()) return;
  const at::Tensor x = flat(call.operands[0].memory);
  const Matrix& other = call.operands[1];
  if (call.kernel == Kernel::pack_four_bits) return encode_four_bits(x, matrix(other), call.factor);
  if (call.kernel == Kernel::sum_four_bits) return decode_four_bits(x, matrix(other), call.factor);
  base::ensure(call.kernel == Kernel::scaled_cast, "a GPU takes this kernel in its batched form");
  cast_scaled(x, flat(other.memory), call.factor);
}

void DeviceKernels::take_largest(Vector x, Vector values, Vector indices, Vector masked,
                                 Parts parts) const {
  const Items items(parts, flat(x));
  const at::Tensor chosen = items.positions(&Part::x, 1);
  for (const Parts some : kernels::selection_pieces(parts, least_piece_)) {
    const Part &first = some.front(), &last = some.back();
    const auto offset = std::int64_t(first.x.begin);
    const at::Tensor magnitudes = flat(x[{first.x.begin, last.x.end}]).abs();
    at::Tensor own = chosen.slice(0, std::int64_t(first.first.begin), std::int64_t(last.first.end));
    const at::Tensor found =
        some.size() > 1
            ? order_within(some, magnitudes).index_select(0, own - offset)
            : std::get<1>(magnitudes.topk(own.numel(), 0, /*largest=*/true, /*sorted=*/false));
    at::add_out(own, found, at::scalar_tensor(offset, at::kLong));
  }
  at::Tensor sent = flat(values), where = flat(indices).view(at::kInt);
  at::index_select_out(sent, flat(x), 0, chosen);
  at::sub_out(where, chosen, items.positions(&Part::x, 0));
  flat(x).index_fill_(0, chosen, 0);
  if (!masked.empty()) flat(masked).index_fill_(0, chosen, 0);
}

// Ranks may send the same index. On a GPU, `index_put_` sorts the indices and adds in a fixed
// order, unlike `index_add_`.
void DeviceKernels::add_at(Vector x, const Matrix& values, const Matrix& indices, double factor,
                           Parts parts) const {
  at::Tensor sum = flat(x);
  const at::Tensor where =
      matrix(indices).view(at::kInt) + Items(parts, sum).positions(&Part::x, 0);
  at::_index_put_impl_(sum, {where}, matrix(values) * scalar_for(sum, factor), /*accumulate=*/true,
                       /*unsafe=*/true);
}

void DeviceKernels::take_signs(Vector x, Vector means, Vector bits, Parts parts) const {
  const SignBlocks blocks(parts, flat(x));
  const at::Tensor lengths = blocks.ends - blocks.begins, pairs = flat(means).view({-1, 2});
  const at::Tensor shifts = at::arange(8, flat(bits).options());
  const at::Tensor packed = shifts.new_empty({lengths.size(0), SignBlocks::width});
  const std::size_t pieces = kernels::take_signs_pieces;
  blocks.in_pieces(pieces, least_piece_, [&](const PaddedRows& rows, auto first, auto n) {
    const at::Tensor values = rows.read(flat(x)), signs = values > 0;
    const at::Tensor positive = signs.sum(1, /*keepdim=*/false, at::kShort);
    at::Tensor low = pairs.narrow(0, first, n).select(1, 0), bytes = packed.narrow(0, first, n),
               high = pairs.narrow(0, first, n).select(1, 1);
    at::div_out(low, values.clamp_max(0).sum(1),
                (lengths.narrow(0, first, n) - positive).clamp_min(1));
    at::div_out(high, values.clamp_min(0).sum(1), positive.clamp_min(1));
    at::sum_out(bytes, signs.view(at::kByte).view({n, -1, 8}).bitwise_left_shift(shifts), {2},
                /*keepdim=*/false, at::kByte);
    rows.add(flat(x), at::where(signs, high.unsqueeze(1), low.unsqueeze(1)), -1);
  });
  blocks.bytes.write(flat(bits), packed);
}

void DeviceKernels::add_signs(Vector x, const Matrix& means, const Matrix& bits, double factor,
                              Parts parts) const {
  const SignBlocks blocks(parts, flat(x));
  const at::Tensor packed = blocks.bytes.read(matrix(bits)).unsqueeze(3);
  const at::Tensor shifts = at::arange(8, packed.options());
  const at::Tensor pairs = matrix(means).unflatten(1, {-1, 2}) * scalar_for(flat(x), factor);
  const std::size_t pieces = kernels::add_signs_pieces, least = least_piece_ / bits.rows;
  blocks.in_pieces(pieces, least, [&](const PaddedRows& rows, auto first, auto n) {
    const at::Tensor pair = pairs.narrow(1, first, n);
    const at::Tensor signs =
        packed.narrow(1, first, n).bitwise_right_shift(shifts).bitwise_and_(1).flatten(2);
    rows.add(flat(x),
             at::where(signs.view(at::kBool), pair.narrow(2, 1, 1), pair.narrow(2, 0, 1)).sum(0),
             1);
  });
}

void DeviceKernels::take(Vector x, Vector packed, Parts parts) const {
  if (parts.empty()) return;
  const Items items(parts, flat(x));
  const at::Tensor from = items.positions(&Part::x, 1);
  flat(packed).index_copy_(0, items.positions(&Part::first, 1), flat(x).index_select(0, from));
  flat(x).index_fill_(0, from, 0);
}

void DeviceKernels::put(Vector x, Vector packed, Parts parts) const {
  if (parts.empty()) return;
  const Items items(parts, flat(x));
  flat(x).index_copy_(0, items.positions(&Part::x, 1),
                      flat(packed).index_select(0, items.positions(&Part::first, 1)));
}

void DeviceKernels::cast_rows(const Matrix& to, const Matrix& from) const {
  if (to.bytes() > 0) matrix(to).copy_(matrix(from));
}

void DeviceKernels::chunk_norms(Vector x, std::size_t chunk, Vector norms) const {
  const std::size_t whole = x.count() / chunk;
  for (const auto& [begin, end] : {base::Range{0, whole}, base::Range{whole, norms.count()}}) {
    if (begin == end) continue;
    const Matrix chunks(x[{begin * chunk, std::min(end * chunk, x.count())}], end - begin);
    flat(norms[{begin, end}]).copy_(matrix(chunks).norm(1, 1));
  }
}

}  // namespace parajoule::nn::device_math

#include "training/nn/device_four_bits.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <span>
#include <vector>

#include "parallel/kernels/kernels.h"

namespace parajoule::nn::device_math {
namespace {

/// Equally long chunks of four bits. Both tensors have a row for each chunk.
struct Chunks {
  at::Tensor values, bytes;
};

/// A short last chunk comes by itself.
std::vector<Chunks> chunks_of(const at::Tensor& x, const at::Tensor& bytes) {
  using kernels::four_bit_bytes, kernels::four_bit_chunk;
  const auto count = std::size_t(x.numel()), whole = count - count % four_bit_chunk;
  std::vector<Chunks> all;
  for (const auto& [begin, end] : {base::Range{0, whole}, base::Range{whole, count}}) {
    if (begin == end) continue;
    const std::size_t rows = std::max<std::size_t>(1, (end - begin) / four_bit_chunk);
    const at::Tensor own =
        bytes.slice(-1, std::int64_t(four_bit_bytes(begin)), std::int64_t(four_bit_bytes(end)));
    all.push_back(
        {x.slice(0, std::int64_t(begin), std::int64_t(end)).view({std::int64_t(rows), -1}),
         own.unflatten(-1, {std::int64_t(rows), -1})});
  }
  return all;
}

/// Row b has the two values of the byte b, in units of s/128, and then that unit for the scale b.
at::Tensor byte_table(const at::Tensor& like, at::ScalarType type) {
  constexpr int bytes = 256, columns = 3;
  const at::Tensor host =
      at::empty({bytes, columns}, at::dtype(at::kFloat).pinned_memory(like.is_cuda()));
  const std::span table(host.data_ptr<float>(), std::size_t(host.numel()));
  const auto units = [](int code) {
    return float(((1 << (code & 7)) & 254) * (code < 8 ? 1 : -1));
  };
  auto next = table.begin();
  for (int byte = 0; byte < bytes; ++byte)
    for (const float value :
         {units(byte & 15), units(byte >> 4), byte == 255 ? NAN : std::ldexp(1.0F, byte - 134)})
      *next++ = value;
  return host.to(like.device(), at::kFloat, /*non_blocking=*/true).to(type);
}

/// (...) -> (..., columns of the table)
at::Tensor looked_up(const at::Tensor& table, const at::Tensor& bytes) {
  return table.index_select(0, bytes.to(at::kInt).flatten()).unflatten(0, bytes.sizes());
}

}  // namespace

/// It rounds the bits of each value, as parallel/kernels/four_bits.cpp explains.
void encode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor) {
  const bool wide = x.scalar_type() == at::kDouble;
  const std::int64_t mantissa = wide ? 52 : 23, bias = wide ? 1023 : 127;
  for (const auto& [chunk, bytes] : chunks_of(x, packed[0])) {
    const at::Tensor values = chunk.to(wide ? at::kDouble : at::kFloat) * factor;
    const at::Tensor negative = values < 0;
    const at::Tensor bits = values.abs_().view(wide ? at::kLong : at::kInt);
    const at::Tensor scale = bits.amax(1, /*keepdim=*/true)
                                 .bitwise_right_shift(mantissa)
                                 .add_(128 - bias)
                                 .clamp_(8, 255);
    bytes.narrow(1, 0, 1).copy_(scale);
    const at::Tensor vanishes = bits.sub_((scale + (bias - 134)).bitwise_left_shift(mantissa)) < 0;
    bits.add_(std::int64_t(1) << (mantissa - 1)).bitwise_right_shift_(mantissa);
    const at::Tensor codes = bits.clamp_(1, 7).masked_fill_(vanishes, 0).add_(negative, 8);
    const std::int64_t half = bytes.size(1) - 1;
    bytes.narrow(1, 1, half).copy_(codes.narrow(1, 0, half));
    bytes.narrow(1, 1, chunk.size(1) - half).add_(codes.slice(1, half), 16);
  }
}

/// One row at a time is expanded, so the temporaries do not grow with the ranks. Products of powers
/// of two are exact, so a fused multiply-add gives the same bits.
void decode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor) {
  const at::Tensor table = byte_table(x, at::promote_types(x.scalar_type(), at::kFloat));
  for (auto [chunk, bytes] : chunks_of(x, packed)) {
    const std::int64_t half = bytes.size(2) - 1;
    const at::Tensor units = looked_up(table.narrow(1, 2, 1), bytes.narrow(2, 0, 1));
    const bool in_place = x.element_size() > 2 && chunk.size(1) == 2 * half;
    const at::Tensor sum = in_place ? chunk.zero_() : table.new_zeros({chunk.size(0), 2 * half});
    for (std::int64_t row = 0; row < bytes.size(0); ++row)
      sum.unflatten(1, {2, half})
          .addcmul_(looked_up(table.narrow(1, 0, 2), bytes[row].slice(1, 1)).mT(), units[row]);
    at::mul_out(chunk, sum.narrow(1, 0, chunk.size(1)), at::scalar_tensor(factor, at::kDouble));
  }
}

}  // namespace parajoule::nn::device_math

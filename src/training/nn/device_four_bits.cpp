#include "training/nn/device_four_bits.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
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

}  // namespace

/// It rounds the bits of each value, as parallel/kernels/four_bits.cpp explains.
void encode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor) {
  const bool wide = x.scalar_type() == at::kDouble;
  const std::int64_t mantissa = wide ? 52 : 23, bias = wide ? 1023 : 127;
  for (const auto& [chunk, bytes] : chunks_of(x, packed[0])) {
    const at::Tensor values = chunk.to(wide ? at::kDouble : at::kFloat) * factor;
    const at::Tensor codes = (values < 0).to(at::kByte).mul_(8);
    const at::Tensor bits = values.abs_().view(wide ? at::kLong : at::kInt);
    const at::Tensor scale = bits.amax(1, /*keepdim=*/true)
                                 .bitwise_right_shift(mantissa)
                                 .add_(128 - bias)
                                 .clamp_(8, 255);
    bytes.narrow(1, 0, 1).copy_(scale);
    const at::Tensor vanishes = bits.sub_((scale + (bias - 134)).bitwise_left_shift(mantissa)) < 0;
    bits.add_(std::int64_t(1) << (mantissa - 1)).bitwise_right_shift_(mantissa);
    codes.add_(bits.clamp_(1, 7).masked_fill_(vanishes, 0).to(at::kByte));
    const std::int64_t half = bytes.size(1) - 1;
    bytes.narrow(1, 1, half).copy_(codes.narrow(1, 0, half));
    bytes.narrow(1, 1, chunk.size(1) - half).add_(codes.slice(1, half), 16);
  }
}

void decode_four_bits(const at::Tensor& x, const at::Tensor& packed, double factor) {
  for (const auto& [chunk, bytes] : chunks_of(x, packed)) {
    const at::Tensor scale = bytes.narrow(2, 0, 1).to(at::kInt), pairs = bytes.slice(2, 1);
    const at::Tensor unit = (scale - 7).bitwise_left_shift(23).view(at::kFloat);  // s/128
    unit.masked_fill_(scale == 255, NAN);
    const at::Tensor codes = at::cat({pairs.bitwise_and(15), pairs.bitwise_right_shift(4)}, 2)
                                 .narrow(2, 0, chunk.size(1));
    const at::Tensor units = at::ones_like(codes)
                                 .bitwise_left_shift(codes.bitwise_and(7))
                                 .bitwise_and_(254)
                                 .to(at::promote_types(x.scalar_type(), at::kFloat));
    units.mul_(codes.bitwise_right_shift(3).view(at::kChar).mul_(-2).add_(1));
    chunk.copy_(units.mul_(unit).cumsum_(0)[-1].mul_(factor));  // `sum` adds in another order
  }
}

}  // namespace parajoule::nn::device_math

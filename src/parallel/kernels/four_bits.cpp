// Four bits for each element, and one scale for each chunk.
//
// The scale's byte is its exponent in float32. The bits of a magnitude, read as an integer, grow
// with it, and those of NaN are the largest. Adding half of the mantissa's range to them carries
// into the exponent exactly if the next power of two is at least as near as the one below.

#include <algorithm>
#include <bit>
#include <limits>
#include <type_traits>

#include "parallel/kernels/host.h"

namespace parajoule::kernels::host {
namespace {

constexpr int least_scale = 8;  // s/128 is a normal number
constexpr int not_finite = 255;

template <class T>
using Chunk = std::array<T, four_bit_chunk>;

/// `x` has zeros after the chunk's values, and `pairs` bytes follow the scale.
template <class T>
[[gnu::always_inline]] inline void pack_chunk(Chunk<T>& x, T factor, std::uint8_t* bytes,
                                              std::size_t pairs) {
  using Bits = std::conditional_t<sizeof(T) == 8, std::int64_t, std::int32_t>;
  constexpr Bits mantissa = std::numeric_limits<T>::digits - 1;
  constexpr Bits bias = std::numeric_limits<T>::max_exponent - 1;
  const auto magnitude = [](T value) {
    return std::bit_cast<Bits>(value) & std::numeric_limits<Bits>::max();
  };
  Bits largest = 0;
  for (T& value : x) largest = std::max(largest, magnitude(value *= factor));
  const Bits scale = std::clamp<Bits>((largest >> mantissa) - bias + 128, least_scale, not_finite);
  const Bits least = (scale - 127 + bias - 7) << mantissa;  // s/128, which rounds up to s/64
  Chunk<std::uint8_t> codes = {};
  for (std::size_t i = 0; i < x.size(); ++i) {
    const Bits above = magnitude(x[i]) - least;
    const Bits level = (above + (Bits(1) << (mantissa - 1))) >> mantissa;
    codes[i] = std::uint8_t((above < 0 ? 0 : std::clamp<Bits>(level, 1, 7)) + (x[i] < 0 ? 8 : 0));
  }
  bytes[0] = std::uint8_t(scale);
  for (std::size_t i = 0; i < pairs; ++i)
    bytes[1 + i] = std::uint8_t(codes[i] + 16 * codes[pairs + i]);
}

template <class T>
[[gnu::always_inline]] inline void add_chunk(Chunk<T>& sum, const std::uint8_t* bytes,
                                             std::size_t pairs) {
  const std::uint32_t scale = bytes[0];
  if (scale == not_finite) return sum.fill(std::numeric_limits<T>::quiet_NaN());
  const auto value_of = [scale](std::uint32_t code) {
    const std::uint32_t level = code & 7, bits = (scale + level - 7) << 23 | (code & 8) << 28;
    return T(std::bit_cast<float>(level == 0 ? 0 : bits));
  };
  for (std::size_t i = 0; i < pairs; ++i) sum[i] += value_of(bytes[1 + i]);
  for (std::size_t i = 0; i < pairs; ++i) sum[pairs + i] += value_of(bytes[1 + i] >> 4);
}

template <class T>
[[gnu::always_inline]] inline void four_bits_as(const Call& call) {
  const base::Vector x = call.operands[0].memory;
  const Matrix& bytes = call.operands[1];
  for (std::size_t begin = 0; begin < x.count(); begin += four_bit_chunk) {
    const base::Vector values = x[{begin, std::min(begin + four_bit_chunk, x.count())}];
    const std::size_t pairs = (values.count() + 1) / 2;
    const auto in_row = [&](std::size_t row) {
      return static_cast<std::uint8_t*>(bytes.row(row).data()) + four_bit_bytes(begin);
    };
    Chunk<T> memory = {};
    const base::Vector wide(memory.data(), values.count(), base::element_of<T>());
    if (call.kernel == Call::Kernel::pack_four_bits) {
      wide.cast(values);
      pack_chunk(memory, T(call.factor), in_row(0), pairs);
      continue;
    }
    for (std::size_t row = 0; row < bytes.rows; ++row) add_chunk(memory, in_row(row), pairs);
    for (T& value : memory) value *= T(call.factor);
    base::host_operations().cast(values, wide);
  }
}

}  // namespace

PARAJOULE_VECTORISED void four_bits(const Call& call) {
  is_double(call) ? four_bits_as<double>(call) : four_bits_as<float>(call);
}

}  // namespace parajoule::kernels::host

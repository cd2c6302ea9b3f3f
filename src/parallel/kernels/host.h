#pragma once

// The kernels on host memory. Each family is one function, which is compiled for several
// instruction sets with its loops inlined. The order of additions is the same in all of them.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "parallel/kernels/kernels.h"

namespace parajoule::kernels::host {

void sparse(const Call& call);
void signs(const Call& call);
void low_rank(const Call& call);
void four_bits(const Call& call);

inline bool is_double(const Call& call) {
  return call.operands[0].memory.element() == base::Element::float64;
}

inline std::span<std::uint32_t> words_in(base::Vector bytes) {
  return {static_cast<std::uint32_t*>(bytes.data()), bytes.count() / sizeof(std::uint32_t)};
}

inline constexpr std::size_t word_bits = 32;

/// Loops that read this table vectorise also without variable shifts.
inline constexpr auto bit_at = [] {
  std::array<std::uint32_t, word_bits> bits = {};
  for (std::size_t i = 0; i < word_bits; ++i) bits[i] = 1U << i;
  return bits;
}();

/// A bit for each of the first 32 elements that passes the test.
template <class T, class Test>
[[gnu::always_inline]] inline std::uint32_t mask_of(std::span<T> x, Test test) {
  const T* const in = x.data();
  std::uint32_t mask = 0;
  if (x.size() < word_bits)
    for (std::size_t i = 0; i < x.size(); ++i) mask |= std::uint32_t(test(in[i])) << i;
  else
    for (std::size_t i = 0; i < word_bits; ++i) mask |= -std::uint32_t(test(in[i])) & bit_at[i];
  return mask;
}

/// term(0) + ... + term(count - 1), in 32 running sums.
template <class T, class Term>
[[gnu::always_inline]] inline T sum_of(std::size_t count, Term term) {
  constexpr std::size_t lanes = 32;
  std::array<T, lanes> sums = {};
  std::size_t i = 0;
  for (; i + lanes <= count; i += lanes)
    for (std::size_t lane = 0; lane < lanes; ++lane) sums[lane] += term(i + lane);
  T all = 0;
  for (; i < count; ++i) all += term(i);
  for (const T sum : sums) all += sum;
  return all;
}

}  // namespace parajoule::kernels::host

// The host's kernels against their definitions, at lengths around those of words and blocks.
#include "parallel/kernels/kernels.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <vector>

#include <gmock/gmock.h>

#include "base/narrow.h"
#include "base/seed.h"

namespace parajoule::kernels::kernels_test {

using Floats = std::vector<float>;
using Words = std::vector<std::uint32_t>;

constexpr std::size_t lengths[] = {1, 31, 32, 33, 511, 512, 513, 20'011};

base::Vector of(Floats& values) { return base::Vector(std::span(values)); }
base::Vector of(Words& words) { return base::Vector(std::as_writable_bytes(std::span(words))); }

/// Whole numbers, whose sums are exact. A small `spread` gives ties, and then mostly zeros.
Floats drawn(std::size_t count, double spread) {
  base::Stream random{count};
  Floats values(count);
  for (float& value : values) value = float(std::round(spread * random.normal()));
  return values;
}

TEST(Kernels, SelectWhatAStableSortPutsFirst) {
  for (const std::size_t count : lengths)
    for (const double spread : {0.0, 0.17, 0.4, 1e5}) {
      Floats x = drawn(count, spread);
      Words order(count);
      std::iota(order.begin(), order.end(), 0);
      std::ranges::stable_sort(order, {}, [&](std::uint32_t i) { return -std::fabs(x[i]); });
      for (const std::size_t k : {std::size_t(1), count / 100 + 1, count / 4 + 1, count}) {
        Floats values(k), rest = x;
        Words indices(k), wanted(order.begin(), order.begin() + std::ptrdiff_t(k));
        select_largest(of(x), of(values), of(indices));
        zero_at(of(rest), of(indices));
        add_at(of(rest), {of(values)}, {of(indices)}, 1);
        ASSERT_EQ(rest, x);
        std::ranges::sort(indices);
        std::ranges::sort(wanted);
        ASSERT_EQ(indices, wanted) << k << " of " << count << ", spread " << spread;
      }
    }
}

TEST(Kernels, ReplaceAnElementByTheMeanOfItsSignInItsBlock) {
  for (const std::size_t count : lengths) {
    Floats x = drawn(count, 9), means(sign_means(count)), found(count, 1);
    Words bits(sign_bytes(count) / 4);
    pack_signs(of(x), of(means), of(bits));
    add_signs(of(found), {of(means)}, {of(bits)}, 2);
    Floats sums(means.size()), counts(means.size());
    const auto group = [&](std::size_t i) { return i / sign_block * 2 + (x[i] > 0 ? 1 : 0); };
    for (std::size_t i = 0; i < count; ++i) {
      sums[group(i)] += x[i];
      ++counts[group(i)];
    }
    for (std::size_t i = 0; i < count; ++i)
      ASSERT_EQ(found[i], 1 + 2 * (sums[group(i)] / counts[group(i)])) << i << " of " << count;
  }
}

Floats through_four_bits(Floats x) {
  std::vector<std::byte> memory(four_bit_bytes(x.size()));
  const base::Vector bytes{std::span(memory)};
  pack_four_bits(of(x), bytes, 1);
  sum_four_bits(of(x), {bytes}, 1);
  return x;
}

TEST(Kernels, RoundToTheNearestOfFourBits) {
  EXPECT_EQ(through_four_bits({1.5F, 1.4F, 0.74F, -0.3F, 0.1F, 0.016F, -0.015F, 0}),
            (Floats{2, 1, 0.5F, -0.25F, 0.125F, 0.03125F, 0, 0}));
  EXPECT_EQ(through_four_bits({64, -3, 1, -1, 0.99F}), (Floats{64, -4, 2, -2, 0})) << "s is 128";
  EXPECT_EQ(through_four_bits({0x1.8p126F}), Floats{0x1p127F});
  EXPECT_EQ(through_four_bits({0x1p-125F, 0x1p-140F}), (Floats{0x1p-125F, 0}));
}

TEST(Kernels, SpoilOnlyTheChunkOfAValueBeyondFourBits) {
  for (const float bad : {NAN, -INFINITY, 0x1p127F}) {
    Floats x(257, 1);
    x[3] = bad;
    x = through_four_bits(x);
    EXPECT_EQ(std::ranges::count_if(x, [](float value) { return std::isnan(value); }), 256);
    EXPECT_EQ(x.back(), 1);
  }
}

TEST(Kernels, MultiplyThinMatrices) {
  constexpr std::size_t rows = 7, rank = 3;
  for (const std::size_t columns : lengths) {
    Floats m = drawn(rows * columns, 3), p = drawn(rank * rows, 3), q = drawn(rank * columns, 3);
    Floats mq(p.size()), mp(q.size()), pq(m.size()), rest = m;
    for (std::size_t at = 0; at < m.size(); ++at)
      for (std::size_t j = 0; j < rank; ++j) {
        const std::size_t in_p = j * rows + at / columns, in_q = j * columns + at % columns;
        mq[in_p] += m[at] * q[in_q];
        mp[in_q] += m[at] * p[in_p];
        pq[at] += p[in_p] * q[in_q];
        rest[at] -= p[in_p] * q[in_q];
      }
    Floats new_p = p, new_q = q, product = m;
    multiply({of(m), rows}, {of(new_p), rank}, {of(q), rank});
    multiply_transposed({of(m), rows}, {of(p), rank}, {of(new_q), rank});
    subtract_product({of(m), rows}, {of(p), rank}, {of(q), rank}, of(product));
    ASSERT_EQ((std::vector{new_p, new_q, product, m}), (std::vector{mq, mp, pq, rest}));
  }
}

TEST(Kernels, OrthonormaliseAllButZeroAndDependentRows) {
  Floats from = {0, 0, 3e30F, 4e30F, 6, 8, 1e-30F, 0}, basis(8, 9);
  orthonormalise({of(basis), 4}, {of(from), 4});
  EXPECT_THAT(basis,
              testing::Pointwise(testing::FloatEq(), Floats{9, 9, 0.6F, 0.8F, 9, 9, 0.8F, -0.6F}));
}

TEST(Kernels, ScaleBeforeTheyRoundTo16Bits) {
  Floats x = drawn(5000, 1e6), back(x.size());
  std::vector<std::uint16_t> bits(x.size());
  const base::Vector narrow(bits.data(), bits.size(), base::Element::float16);
  scaled_cast(narrow, of(x), 1.0 / 1024);
  scaled_cast(of(back), narrow, 1024);
  for (float& value : x) value = 1024 * base::from_float16(base::to_float16(value / 1024));
  EXPECT_EQ(back, x);
}

}  // namespace parajoule::kernels::kernels_test

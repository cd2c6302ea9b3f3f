#include <numeric>
#include <tuple>

#include <gtest/gtest.h>

#include "training/nn/fourcastnet.h"

namespace parajoule::nn {
namespace spectrum_test {

Modes all_of(std::int64_t height, std::int64_t width) {
  Modes modes = {.rows = std::vector<std::int64_t>(std::size_t(height)), .columns = width / 2 + 1};
  std::iota(modes.rows.begin(), modes.rows.end(), 0);
  return modes;
}

class Sizes : public testing::TestWithParam<std::tuple<int, int>> {
 protected:
  const std::int64_t height = std::get<0>(GetParam()), width = std::get<1>(GetParam());
};

// libtorch's fast transforms know nothing of matrices of waves.
TEST_P(Sizes, TransformIsThatOfLibtorch) {
  torch::manual_seed(1);
  const at::Tensor field = torch::randn({2, height, width, 3}, at::kDouble);
  const Spectrum spectrum(height, width, all_of(height, width));
  const at::Tensor expected = at::fft_rfft2(field, {}, {1, 2}, "ortho");
  const at::Tensor parts = at::stack({at::real(expected), at::imag(expected)}, 1);
  EXPECT_TRUE(spectrum.transform(field).allclose(parts, 1e-12, 1e-12));
}

/// Any numbers, as a filter leaves them: not the spectrum of a real field.
TEST_P(Sizes, InverseIsThatOfLibtorch) {
  torch::manual_seed(2);
  const at::Tensor parts = torch::randn({2, 2, height, width / 2 + 1, 3}, at::kDouble);
  const Spectrum spectrum(height, width, all_of(height, width));
  const std::vector<std::int64_t> size = {height, width};
  const at::Tensor numbers = at::complex(parts.select(1, 0), parts.select(1, 1));
  const at::Tensor expected = at::fft_irfft2(numbers, size, {1, 2}, "ortho");
  EXPECT_TRUE(spectrum.inverse(parts).allclose(expected, 1e-12, 1e-12));
}

TEST_P(Sizes, SomeFrequenciesAreThoseOfAllWithZerosForTheOthers) {
  torch::manual_seed(3);
  const at::Tensor field = torch::randn({1, height, width, 2}, at::kDouble);
  const Spectrum whole(height, width, all_of(height, width));
  const Modes modes = {.rows = {height - 1, 0}, .columns = 1};
  const Spectrum some(height, width, modes);
  const at::Tensor all = whole.transform(field), few = some.transform(field);
  EXPECT_TRUE(
      few.allclose(all.index_select(2, torch::tensor(modes.rows)).narrow(3, 0, 1), 1e-12, 1e-12));
  const at::Tensor kept = torch::zeros_like(all);
  for (const std::int64_t row : modes.rows)
    kept.select(2, row).narrow(2, 0, 1).copy_(all.select(2, row).narrow(2, 0, 1));
  EXPECT_TRUE(some.inverse(few).allclose(whole.inverse(kept), 1e-12, 1e-12));
}

INSTANTIATE_TEST_SUITE_P(Spectrum, Sizes,
                         testing::Values(std::tuple(4, 6), std::tuple(6, 4), std::tuple(5, 7),
                                         std::tuple(2, 1), std::tuple(9, 180)));

}  // namespace spectrum_test
}  // namespace parajoule::nn

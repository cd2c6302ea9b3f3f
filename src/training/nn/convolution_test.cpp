#include "training/nn/convolution.h"

#include <algorithm>
#include <cmath>
#include <random>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "training/nn/libtorch.h"
#include "training/nn/simd.h"

namespace parajoule::nn {
namespace {

class ConvolutionNumbers : public testing::Test {
 protected:
  void TearDown() override {
    simd::most_lanes = lanes_;
    at::set_num_threads(threads_);
  }

  /// Returns y and the gradients. `given` is x, weight, bias and dy.
  static std::vector<at::Tensor> both_passes(const ConvolutionAlgorithm& algorithm,
                                             const ConvolutionShape& s,
                                             const std::vector<at::Tensor>& given,
                                             at::ScalarType type) {
    const auto leaf = [&](std::size_t i) {
      return given[i].to(type).detach().requires_grad_(i > 0 || s.input_gradient);
    };
    const at::Tensor x = leaf(0), weight = leaf(1),
                     bias = s.height % 2 == 1 ? leaf(2) : at::Tensor();
    const at::Tensor y = convolve(algorithm, x, weight, bias, s.stride);
    y.backward(given[3].to(type));
    std::vector<at::Tensor> results = {y.detach(), weight.grad()};
    if (s.input_gradient) results.push_back(x.grad());
    if (bias.defined()) results.push_back(bias.grad());
    return results;
  }

  /// The error is relative to the largest element.
  static void expect_close(const std::vector<at::Tensor>& got,
                           const std::vector<at::Tensor>& wanted, double error) {
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      ASSERT_EQ(got[i].sizes(), wanted[i].sizes());
      if (wanted[i].numel() == 0) continue;
      EXPECT_LE((got[i] - wanted[i]).abs().max().item<double>(),
                error * wanted[i].abs().max().item<double>())
          << "result " << i;
    }
  }

  /// Memory holds NaN at first, which must neither reach a result nor change behind an array.
  static void expect_clean_memory(const ConvolutionAlgorithm& algorithm, const ConvolutionShape& s,
                                  int threads) {
    const std::vector<float> ones(std::size_t(s.activations() + s.weights()), 1);
    constexpr std::int64_t guard = 1024;
    const auto poisoned = [](std::int64_t count) {
      return std::vector<float>(std::size_t(count + guard), NAN);
    };
    auto work = poisoned(algorithm.workspace(s, threads)), y = poisoned(s.out_pixels() * s.out);
    auto dx = poisoned(s.batch * s.height * s.width * s.in),
         dweight = poisoned(std::int64_t(s.weights()));
    const float* const in = ones.data();
    algorithm.float32({s, threads, work.data(), in, in, nullptr, y.data()});
    std::fill(work.begin(), work.end() - guard, NAN);
    algorithm.float32(
        {s, threads, work.data(), in, in, nullptr, nullptr, in, dx.data(), dweight.data()});
    const auto is_nan = [](float value) { return std::isnan(value); };
    for (const auto* array : {&work, &y, &dx, &dweight}) {
      EXPECT_TRUE(std::all_of(array->end() - guard, array->end(), is_nan));
      EXPECT_TRUE(array == &work || std::none_of(array->begin(), array->end() - guard, is_nan));
    }
  }

  static void expect_as_libtorch(const ConvolutionShape& s, int threads = 1) {
    torch::manual_seed(1);
    at::set_num_threads(1);
    const auto random = [](at::IntArrayRef shape) { return torch::randn(shape, at::kDouble); };
    const std::vector<at::Tensor> given = {
        random({s.batch, s.in, s.height, s.width}), random({s.out, s.in, s.kernel, s.kernel}),
        random({s.out}), random({s.batch, s.out, s.out_height(), s.out_width()})};
    const auto wanted = both_passes(convolution_algorithms().front(), s, given, at::kDouble);
    at::set_num_threads(threads);
    for (const ConvolutionAlgorithm& algorithm : convolution_algorithms().subspan(1)) {
      if (!algorithm.applies(s)) continue;
      SCOPED_TRACE(fmt::format(
          "{}: batch {}, {} to {} channels, {} x {}, kernel {}, stride {}, {} threads",
          algorithm.name, s.batch, s.in, s.out, s.height, s.width, s.kernel, s.stride, threads));
      expect_close(both_passes(algorithm, s, given, at::kDouble), wanted, 1e-12);
      for (const int lanes : {4, 8, 16}) {
        simd::most_lanes = lanes;
        expect_close(both_passes(algorithm, s, given, at::kFloat), wanted, 5e-5);
      }
      if (s.batch > 0) expect_clean_memory(algorithm, s, threads);
    }
  }

 private:
  int lanes_ = simd::most_lanes, threads_ = at::get_num_threads();
};

TEST_F(ConvolutionNumbers, RandomShapes) {
  std::mt19937 generator(1);
  const auto up_to = [&](unsigned most) { return std::int64_t(1 + generator() % most); };
  for (int i = 0; i < 90; ++i) {
    const bool usual = i % 3 == 0;
    const unsigned channels = usual ? 70 : 20, side = i % 2 == 0 ? 13 : 4;
    expect_as_libtorch({up_to(4), up_to(channels), up_to(channels), up_to(side), up_to(side),
                        usual ? 3 : 2 * up_to(4) - 1, usual ? 1 : up_to(3), i % 5 > 0},
                       i % 7 == 0 ? 3 : 1);
  }
}

TEST_F(ConvolutionNumbers, OneChannelOnePixelAndNoSample) {
  for (const std::int64_t kernel : {1, 3})
    for (const std::int64_t batch : {0, 1, 2})
      for (const std::int64_t side : {1, 5})
        for (const std::int64_t in : {1, 16})
          for (const std::int64_t out : {1, 16})
            expect_as_libtorch({batch, in, out, side, side, kernel});
}

TEST_F(ConvolutionNumbers, SeveralBlocksAndSlabs) {
  for (const int threads : {1, 3}) {
    expect_as_libtorch({5, 16, 24, 27, 22}, threads);
    expect_as_libtorch({5, 137, 8, 29, 26}, threads);
    expect_as_libtorch({5, 8, 137, 29, 26}, threads);
    expect_as_libtorch({9, 24, 40, 31, 30, 3, 2}, threads);
    expect_as_libtorch({3, 150, 70, 27, 22, 1}, threads);
  }
  expect_as_libtorch({1, 256, 192, 7, 7});
  expect_as_libtorch({1, 700, 1, 21, 21, 1});
  expect_as_libtorch({1, 1, 700, 21, 21, 1});
}

}  // namespace
}  // namespace parajoule::nn

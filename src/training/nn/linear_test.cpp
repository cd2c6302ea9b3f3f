#include "training/nn/linear.h"

#include <cmath>

#include <gtest/gtest.h>

#include "training/nn/body.h"
#include "training/nn/gradients.h"
#include "training/nn/matrix_product.h"
#include "training/testing/toy.h"

namespace parajoule::nn {
namespace linear_test {

using channel_loops::Activation;

TEST(Linear, IsLibtorchsWithItsGradients) {
  torch::manual_seed(1);
  for (const Activation activation : {Activation::none, Activation::relu}) {
    const auto options = torch::dtype(at::kDouble).requires_grad(true);
    const at::Tensor x = torch::randn({5, 4}, options), weight = torch::randn({3, 4}, options),
                     bias = torch::randn(3, options);
    const at::Tensor y = linear(x, weight, bias, activation);
    at::Tensor expected = at::linear(x, weight, bias);
    if (activation == Activation::relu) expected = expected.relu();
    EXPECT_LT((y - expected).abs().max().item<double>(), 1e-14);
    const at::Tensor dy = torch::randn({5, 3}, at::kDouble);
    const auto gradients = torch::autograd::grad({y}, {x, weight, bias}, {dy});
    const auto oracle = torch::autograd::grad({expected}, {x, weight, bias}, {dy});
    for (int i = 0; i < 3; ++i) {
      EXPECT_LT((gradients[i] - oracle[i]).abs().max().item<double>(), 1e-14) << "gradient " << i;
    }
  }
}

TEST(Linear, WithGeluIsLibtorchsForTokensToo) {
  torch::manual_seed(3);
  for (const auto& [type, form] : {std::pair(at::kFloat, Gelu::exact),
                                   {at::kDouble, Gelu::exact},
                                   {at::kFloat, Gelu::tanh},
                                   {at::kDouble, Gelu::tanh}}) {
    const auto options = torch::dtype(type).requires_grad(true);
    const at::Tensor x = torch::randn({2, 5, 3, 8}, options),
                     weight = torch::randn({7, 8}, options), bias = torch::randn(7, options),
                     other = torch::randn({2, 5, 3, 7}, options);
    const at::Tensor dy = torch::randn({2, 5, 3, 7}, type);
    // The gradient of a sum belongs to both sides, which must not see each other's changes.
    const auto gradients = [&](const at::Tensor& y) {
      return torch::autograd::grad({((y + other) * dy).sum()}, {x, weight, bias, other});
    };
    const at::Tensor y = linear_gelu(x, weight, bias, form);
    const at::Tensor expected =
        at::gelu(at::linear(x, weight, bias), form == Gelu::tanh ? "tanh" : "none");
    const double tolerance = type == at::kFloat ? 1e-5 : 1e-13;
    EXPECT_TRUE(y.allclose(expected, tolerance, tolerance));
    const auto found = gradients(y), oracle = gradients(expected);
    for (int i = 0; i < 4; ++i)
      EXPECT_TRUE(found[i].allclose(oracle[i], tolerance, tolerance)) << "gradient " << i;
  }
}

TEST(MatrixProduct, OverwritesItsResultForLargeMatricesInAnyOrder) {
  torch::manual_seed(4);
  const auto orders = [](const at::Tensor& x) {
    return std::vector{x, x.t().contiguous().t(), x.slice(0, 0, 1).expand_as(x)};
  };
  for (const auto& [m, k, n] : {std::array{131, 170, 203}, {1, 2100, 2001}, {2100, 1, 2001}})
    for (const at::Tensor& a : orders(torch::rand({m, k})))
      for (const at::Tensor& b : orders(torch::rand({k, n}))) {
        const at::Tensor out = torch::full({m, n}, NAN);
        matrix_product(a, b, out);
        EXPECT_LT(out.sub_(a.mm(b)).abs_().max().item<double>(), 1e-5 * k) << m;
      }
}

/// The same layer twice in a row: its places in the replica serve one use only.
class Twice final : public Body {
 public:
  Twice() {
    weight_ = register_parameter("weight", torch::randn({3, 3}));
    bias_ = register_parameter("bias", torch::randn(3));
  }
  at::Tensor forward(at::Tensor x) override {
    x = linear(x.flatten(1), weight_, bias_, Activation::relu);
    return linear(x, weight_, bias_, Activation::none);
  }

 private:
  at::Tensor weight_, bias_;
};

TEST(Linear, GradientsOfALayerUsedTwiceAddUp) {
  torch::manual_seed(2);
  Net net(std::make_shared<Twice>(), {3, 1, 1}, Order::contiguous);
  toy::Memory<double> memory(net);
  bind(net, memory.replica());
  const at::Tensor x = torch::randn({4, 3, 1, 1}, at::kDouble);
  const auto parameters = net.body().parameters();
  const at::Tensor first = at::linear(x.flatten(1), parameters[0], parameters[1]).relu();
  const at::Tensor output = at::linear(first, parameters[0], parameters[1]);
  const auto oracle = torch::autograd::grad({output.sum()}, {parameters[0], parameters[1]});
  Gradients gradients(net, memory.replica());
  gradients.backward(net.forward(x).sum());
  EXPECT_LT((parameters[0].grad() - oracle[0]).abs().max().item<double>(), 1e-13);
  EXPECT_LT((parameters[1].grad() - oracle[1]).abs().max().item<double>(), 1e-13);
}

}  // namespace linear_test
}  // namespace parajoule::nn

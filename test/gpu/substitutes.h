#pragma once

// What kernels.cpp does for the operators that only CUDA has.
#ifdef STANDIN_HAS_HEADERS

#include <cmath>
#include <map>
#include <string>

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/Context.h>
#include <ATen/TensorOperators.h>
#include <ATen/core/dispatch/Dispatcher.h>
#include <ATen/ops/empty.h>
#include <ATen/ops/native_batch_norm.h>
#include <ATen/ops/native_batch_norm_backward.h>

namespace standin {

using at::Tensor;
using Values = std::vector<c10::IValue>;

struct Arguments {
  const c10::FunctionSchema& schema;
  const Values& values;
  std::int64_t seed = 0;  ///< of a random operator; float32 holds it exactly

  /// None if the operator has no such argument.
  c10::IValue operator[](const char* name) const {
    const auto index = schema.argumentIndexWithName(name);
    return index ? values[*index] : c10::IValue();
  }
  Tensor tensor(const char* name) const {
    return (*this)[name].isTensor() ? (*this)[name].toTensor() : Tensor();
  }
};

inline Values batch_norm(const Arguments& a) {
  const auto [output, mean, inverse] = at::native_batch_norm(
      a.tensor("input"), a.tensor("weight"), a.tensor("bias"), a.tensor("running_mean"),
      a.tensor("running_var"), a["training"].toBool(), a["exponential_average_factor"].toDouble(),
      a["epsilon"].toDouble());
  return {output, mean, inverse};
}

inline Values batch_norm_backward(const Arguments& a) {
  const auto [input, weight, bias] = at::native_batch_norm_backward(
      a.tensor("grad_output"), a.tensor("input"), a.tensor("weight"), {}, {}, a.tensor("save_mean"),
      a.tensor("save_var"), true, a["epsilon"].toDouble(), {true, true, true});
  return {input, weight, bias};
}

inline Tensor dropout_factors(const Tensor& x, double probability, std::int64_t seed) {
  const auto generator = at::detail::createCPUGenerator(seed);
  return x.new_empty(x.sizes()).bernoulli_(1 - probability, generator) / (1 - probability);
}

inline Values dropout(const Arguments& a) {
  const bool trains = a["train"].isNone() || a["train"].toBool();
  const Tensor factors = dropout_factors(a.tensor("input"), trains ? a["p"].toDouble() : 0, a.seed);
  return {a.tensor("input") * factors, factors > 0};
}

struct Attention {
  Attention(const Arguments& a, std::int64_t seed)
      : q(a.tensor("query")), k(a.tensor("key")), v(a.tensor("value")) {
    scale = a["scale"].isNone() ? 1 / std::sqrt(q.size(-1)) : a["scale"].toDouble();
    Tensor scores = q.matmul(k.mT()) * scale;
    if (a.tensor("attn_bias").defined()) scores += a.tensor("attn_bias");
    if (a["is_causal"].toBool()) scores += q.new_full({q.size(-2), k.size(-2)}, -INFINITY).triu(1);
    weights = scores.softmax(-1);
    kept = weights * dropout_factors(weights, a["dropout_p"].toDouble(), seed);
  }

  Tensor q, k, v, weights, kept;
  double scale;
};

/// Only the backward pass reads the second result, so that carries the seed.
inline Values attention(const Arguments& a) {
  const Attention own(a, a.seed);
  return {own.kept.matmul(own.v), own.q.new_full({}, a.seed)};
}

inline Values attention_backward(const Arguments& a) {
  const Attention own(a, a.tensor("logsumexp").max().item<std::int64_t>());
  const Tensor& gradient = a.values[0].toTensor();
  const Tensor terms = gradient.matmul(own.v.mT()) * own.kept;
  const Tensor scores = (terms - own.weights * terms.sum(-1, true)) * own.scale;
  return {scores.matmul(own.k), scores.mT().matmul(own.q), own.kept.mT().matmul(gradient)};
}

using Substitutes = std::map<std::string, Values (*)(const Arguments&)>;

/// These compute in place of a CPU operator.
inline const Substitutes computations{
    {"aten::cudnn_batch_norm", batch_norm},
    {"aten::cudnn_batch_norm_backward", batch_norm_backward},
    {"aten::native_dropout", dropout},
    {"aten::_scaled_dot_product_flash_attention", attention},
    {"aten::_scaled_dot_product_efficient_attention", attention},
    {"aten::_scaled_dot_product_flash_attention_backward", attention_backward},
    {"aten::_scaled_dot_product_efficient_attention_backward", attention_backward}};

inline Tensor convolution_result(const Arguments& a, at::IntArrayRef sizes) {
  const Tensor input = a.tensor("input"), weight = a.tensor("weight");
  for (const auto& value : a.values)
    TORCH_CHECK(!value.isTensor() || !value.toTensor().defined() ||
                    value.toTensor().options().type_equal(input.options()),
                "the tensors of a convolution differ in type or device");
  constexpr auto last = at::MemoryFormat::ChannelsLast;
  const bool is_last =
      sizes.size() == 4 && input.scalar_type() != at::kDouble &&
      (input.suggest_memory_format() == last || weight.suggest_memory_format() == last);
  return at::empty(sizes, input.options(), is_last ? last : at::MemoryFormat::Contiguous);
}

inline Values convolution(const Arguments& a) {
  TORCH_CHECK(!a["transposed"].toBool(), "the stand-in has no transposed convolution");
  const Tensor input = a.tensor("input"), weight = a.tensor("weight");
  std::vector<std::int64_t> sizes{input.size(0), weight.size(0)};
  for (int axis = 2; axis < input.dim(); ++axis) {
    const auto option = [&](const char* name) {
      const auto list = a[name].toIntVector();
      return list[(axis - 2) % list.size()];
    };
    const auto reach = option("dilation") * (weight.size(axis) - 1) + 1;
    sizes.push_back((input.size(axis) + 2 * option("padding") - reach) / option("stride") + 1);
  }
  return {convolution_result(a, sizes)};
}

inline Values convolution_backward(const Arguments& a) {
  const auto result = [&](int index, at::IntArrayRef sizes) {
    return a["output_mask"].toBoolList().get(index) ? convolution_result(a, sizes) : Tensor();
  };
  return {result(0, a.tensor("input").sizes()), result(1, a.tensor("weight").sizes()),
          result(2, a.tensor("weight").size(0))};
}

/// These allocate the results in place of cuDNN's operators, whose planning needs a real GPU.
inline const Substitutes allocations{{"aten::convolution", convolution},
                                     {"aten::convolution_backward", convolution_backward}};

}  // namespace standin

#endif

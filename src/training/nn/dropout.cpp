#include "training/nn/dropout.h"

#include <cmath>
#include <limits>

#include "base/error.h"
#include "base/seed.h"
#include "training/nn/backward.h"
#include "training/nn/body.h"
#include "training/nn/slices.h"

namespace parajoule::nn {

TensorMasks::TensorMasks(const Masks& masks, at::Device device)
    : probability_(masks.front().probability) {
  // libtorch reuses pinned memory of its own only after the copy has ended.
  const at::Tensor host =
      at::empty({2, std::ssize(masks), 1}, at::dtype(at::kInt).pinned_memory(device.is_cuda()));
  auto* const halves = host.data_ptr<std::int32_t>();
  for (std::size_t i = 0; i < masks.size(); ++i) {
    halves[i] = std::int32_t(masks[i].key);
    halves[masks.size() + i] = std::int32_t(masks[i].key >> 32);
  }
  keys_ = host.to(device, at::kInt, /*non_blocking=*/true);
}

// libtorch has no arithmetic in uint32. Sums and products in int32 have the same bits; a shift
// needs its copies of the sign cleared, and a comparison needs both signs flipped.
at::Tensor TensorMasks::kept(std::int64_t first, std::int64_t count,
                             const at::Tensor& indices) const {
  const auto factor = [](std::size_t i) { return std::int32_t(token_loops::mask_factors[i]); };
  const auto fold = [](const at::Tensor& x, int bits) {
    x.bitwise_xor_(x.bitwise_right_shift(bits).bitwise_and_((1 << (32 - bits)) - 1));
  };
  const at::Tensor keys = keys_.narrow(1, first, count);
  at::Tensor x = keys[0].add(indices, factor(0));
  fold(x, 16);
  x = keys[1].add(x, factor(1));
  fold(x, 13);
  constexpr std::int32_t sign = std::numeric_limits<std::int32_t>::min();
  const auto threshold = std::int32_t(std::uint32_t(std::ldexp(probability_, 32)));
  return x.mul_(factor(2)).bitwise_xor_(sign).ge(threshold ^ sign);
}

at::Tensor TensorMasks::dropped(const at::Tensor& x, const at::Tensor& kept) const {
  // This operation is the product of its three arguments, in one kernel.
  return at::native_dropout_backward(x.detach(), kept.view(x.sizes()), 1 / (1 - probability_));
}

Masks Dropout::masks(std::int64_t samples) const {
  if (probability == 0 || !body->is_training()) return {};
  const Noise& noise = body->noise;
  base::ensure(std::ssize(noise.samples) == samples, "dropout knows the number of each sample");
  Masks all;
  for (const std::int64_t sample : noise.samples) {
    base::Stream stream = base::stream(noise.seed, base::Purpose::dropout,
                                       std::uint64_t(noise.step), std::uint64_t(sample));
    stream.discard(layer);
    all.push_back({stream(), probability});
  }
  return all;
}

at::Tensor Dropout::operator()(const at::Tensor& x) const {
  const Masks all = masks(x.size(0));
  if (all.empty()) return x;
  if (!x.is_cpu()) {
    const TensorMasks on_device(all, x.device());
    const at::Tensor kept = on_device.kept(
        0, x.size(0), at::arange(x.numel() / x.size(0), x.options().dtype(at::kInt)));
    const auto dropped = [=](const at::Tensor& values) { return on_device.dropped(values, kept); };
    return with_backward(x, dropped(x), dropped);
  }
  const auto dropped = [all](const at::Tensor& values) {
    const at::Tensor in = for_loops(values.detach()), out = at::empty_like(in);
    for_slices(in, out,
               [&](std::size_t i, auto* from, auto to) { token_loops::drop(from, to, all[i]); });
    return out.to(values.scalar_type());
  };
  return with_backward(x, dropped(x), dropped);
}

}  // namespace parajoule::nn

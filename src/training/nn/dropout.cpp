#include "training/nn/dropout.h"

#include <mutex>

#include "base/error.h"
#include "base/seed.h"
#include "training/nn/backward.h"
#include "training/nn/body.h"
#include "training/nn/slices.h"

namespace parajoule::nn {

void seed_device(at::Device device, const Masks& masks) {
  std::uint64_t seed = 0;
  for (const token_loops::Mask& mask : masks) seed = base::Stream{seed, mask.key}();
  at::Generator generator = at::globalContext().defaultGenerator(device);
  const std::lock_guard lock(generator.mutex());
  generator.set_current_seed(seed);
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
  if (!x.is_cpu() && x.scalar_type() != at::kDouble) {
    seed_device(x.device(), all);
    return at::dropout(x, probability, /*train=*/true);
  }
  const auto dropped = [all](const at::Tensor& values) {
    const at::Tensor in = for_loops(values.detach()), out = at::empty_like(in);
    for_slices(in, out,
               [&](std::size_t i, auto* from, auto to) { token_loops::drop(from, to, all[i]); });
    return out.to(values.scalar_type());
  };
  if (!x.is_cpu()) return x * dropped(at::ones(x.sizes(), at::kDouble)).to(x.device());
  return with_backward(x, dropped(x), dropped);
}

}  // namespace parajoule::nn

#include "training/nn/dropout.h"

#include "base/error.h"
#include "base/seed.h"
#include "training/nn/backward.h"
#include "training/nn/body.h"
#include "training/nn/slices.h"

namespace parajoule::nn {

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
  const auto dropped = [all](const at::Tensor& values) {
    const at::Tensor in = for_loops(values.detach()), out = at::empty_like(in);
    for_slices(in, out,
               [&](std::size_t i, auto* from, auto to) { token_loops::drop(from, to, all[i]); });
    return out.to(values.scalar_type());
  };
  return with_backward(x, dropped(x), dropped);
}

}  // namespace parajoule::nn

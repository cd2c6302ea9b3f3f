#include "training/nn/attention.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include <torch/torch.h>

#include "base/seed.h"
#include "training/nn/backward.h"
#include "training/nn/precision.h"
#include "training/nn/slices.h"

namespace parajoule::nn {
namespace {

class AttentionPass {
 public:
  AttentionPass(const at::Tensor& qkv, std::int64_t heads, Masks masks)
      : qkv_(for_loops(qkv.detach())),
        heads_(heads),
        depth_(qkv.size(2) / 3 / heads),
        masks_(std::move(masks)) {}

  at::Tensor forward() {
    const std::int64_t tokens = qkv_.size(1), most = token_loops::Tile::most_queries;
    // libtorch 1.13 keeps a NaN in the result of a small baddbmm even with beta = 0.
    at::Tensor y = at::zeros({qkv_.size(0), tokens, heads_ * depth_}, qkv_.options());
    const at::AutoDispatchBelowADInplaceOrView untracked;  // makes the many views cheap
    for (std::int64_t sample = 0; sample < qkv_.size(0); ++sample)
      for (std::int64_t begin = 0; begin < tokens; begin += most)
        forward({sample, begin, std::min(begin + most, tokens)}, y);
    return y;
  }

  at::Tensor backward(const at::Tensor& gradient) const {
    const at::Tensor dy = for_loops(gradient);
    at::Tensor dqkv = at::zeros_like(qkv_);
    const at::AutoDispatchBelowADInplaceOrView untracked;
    for (const auto& [own, p] : probabilities_) {
      const Span seen{own.sample, 0, own.end};
      const at::Tensor dy_own = heads_of(dy, own);
      heads_of(dqkv, seen, values).baddbmm_(dropped(p, own), dy_own);
      const at::Tensor ds = dropped(heads_of(qkv_, seen, values).bmm(dy_own.transpose(1, 2)), own);
      for_slices(p, ds, [tile = tile_of(own)](std::size_t, auto* from, auto to) {
        token_loops::softmax_backward(from, to.data(), tile);
      });
      heads_of(dqkv, own, queries).baddbmm_(ds.transpose(1, 2), heads_of(qkv_, seen, keys));
      heads_of(dqkv, seen, keys).baddbmm_(ds, heads_of(qkv_, own, queries));
    }
    return dqkv;
  }

 private:
  /// Consecutive tokens of one sample.
  struct Span {
    std::int64_t sample, begin, end;
  };
  static constexpr std::int64_t queries = 0, keys = 1, values = 2;

  void forward(const Span& own, const at::Tensor& y) {
    const Span seen{own.sample, 0, own.end};
    const at::Tensor p =
        heads_of(qkv_, seen, keys).bmm(heads_of(qkv_, own, queries).transpose(1, 2));
    for_slices(p, p, [&](std::size_t, auto*, auto scores) {
      token_loops::causal_softmax(scores.data(), tile_of(own));
    });
    heads_of(y, own).baddbmm_(dropped(p, own).transpose(1, 2), heads_of(qkv_, seen, values));
    if (torch::GradMode::is_enabled()) probabilities_.emplace_back(own, p);
  }

  /// A view (heads, tokens, depth) of one part of x (B, T, parts D).
  at::Tensor heads_of(const at::Tensor& x, const Span& span, std::int64_t part = 0) const {
    const std::int64_t row = x.size(2), first = span.sample * x.size(1) + span.begin;
    return x.as_strided({heads_, span.end - span.begin, depth_}, {depth_, row, 1},
                        x.storage_offset() + first * row + part * heads_ * depth_);
  }

  token_loops::Tile tile_of(const Span& own) const {
    return {std::size_t(own.end), std::size_t(own.end - own.begin), 1 / std::sqrt(double(depth_))};
  }

  at::Tensor dropped(const at::Tensor& tiles, const Span& own) const {
    if (masks_.empty()) return tiles;
    at::Tensor result = at::empty_like(tiles);
    for_slices(tiles, result, [&](std::size_t head, auto* from, auto to) {
      token_loops::Mask mask = masks_[std::size_t(own.sample)];
      mask.key = base::Stream{mask.key, head, std::uint64_t(own.begin)}();
      token_loops::drop(from, to, mask);
    });
    return result;
  }

  at::Tensor qkv_;
  std::int64_t heads_, depth_;
  Masks masks_;
  std::vector<std::pair<Span, at::Tensor>> probabilities_;  ///< (heads, keys, queries)
};

}  // namespace

at::Tensor causal_attention(const at::Tensor& qkv, std::int64_t heads, Masks masks) {
  const Unlowered unlowered;
  AttentionPass pass(qkv, heads, std::move(masks));
  const at::Tensor y = pass.forward();
  return with_backward(
      qkv, y, [pass = std::move(pass)](const at::Tensor& dy) { return pass.backward(dy); });
}

}  // namespace parajoule::nn

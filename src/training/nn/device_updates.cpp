// The formulas and their symbols are in the optimizers' sources. Each call of libtorch that
// computes takes a whole piece of the flat vector, or a list of its parts.
#include "training/nn/device_updates.h"

#include <algorithm>
#include <span>
#include <vector>

#include "training/nn/device_tensors.h"

namespace parajoule::nn::device_math {
namespace {

using optimize::Update;
using Rule = Update::Rule;
using LayerSpan = std::span<const optimize::Layers::Layer>;
using Tensors = std::vector<at::Tensor>;

/// The update of one piece. All tensors begin at its first element.
class PieceUpdate {
 public:
  PieceUpdate(const Update& update, base::Range range, LayerSpan layers)
      : update_(update),
        range_(range),
        layers_(layers),
        w_(flat(update.weights[range])),
        g_(flat(update.gradients[range])) {
    for (const optimize::Decay::Piece& each : update.decay.within(range)) {
      if (each.strength == 0 || each.range.size() == 0) continue;
      decayed_.push_back(each.range);
      lambda_ = scalar(each.strength);
    }
  }

  void run() const {
    switch (update_.rule) {
      case Rule::sgd:
      case Rule::nesterov:
        return sgd();
      case Rule::adam:
      case Rule::adamw:
        return adam();
      case Rule::lars:
        return lars();
      case Rule::lamb:
        return lamb();
    }
  }

 private:
  void sgd() const {
    const at::Tensor g = decayed_gradient();
    if (update_.momentum == 0) return descend(g);
    at::Tensor v = flat(update_.velocity[range_]);
    at::add_out(v, g, v, update_.momentum);
    if (update_.rule == Rule::sgd) return descend(v);
    if (!g.is_same(g_)) return descend(g.add_(v, update_.momentum));
    descend(g);  // Two steps need no temporary tensor.
    w_.add_(v, scalar(-update_.rate * update_.momentum));
  }

  void adam() const {
    advance_moments(update_.rule == Rule::adam ? decayed_gradient() : g_);
    if (update_.rule == Rule::adamw && !decayed_.empty())
      at::_foreach_mul_(decayed(w_), at::Scalar(scalar(1 - update_.rate * lambda_)));
    const at::Tensor roots = flat(update_.second[range_]).sqrt();
    for (const auto& [range, factor, epsilon] : corrections())
      part(w_, range).addcdiv_(flat(update_.first[range]), part(roots, range).add_(epsilon),
                               scalar(-update_.rate * factor));
  }

  void lars() const {
    const Tensors sizes = norms(w_), wholes = norms(g_);
    std::vector<at::Scalar> lambdas;
    for (const auto& layer : layers_)
      lambdas.emplace_back(scalar(update_.decay.within(layer.range).front().strength));
    at::_foreach_add_(wholes, at::_foreach_mul(sizes, lambdas));
    const at::Tensor size = at::stack(sizes), whole = at::stack(wholes);
    const at::Tensor unusable = (at::minimum(size, whole) > 0).logical_not();
    const at::Tensor rho =
        spread((size / whole).mul_(scalar(update_.trust)).masked_fill_(unusable, 1));
    const at::Tensor v = flat(update_.velocity[range_]);
    v.mul_(update_.momentum).addcmul_(rho, g_);
    if (!decayed_.empty())
      at::_foreach_addcmul_(decayed(v), decayed(rho), decayed(w_), at::Scalar(lambda_));
    descend(v);
  }

  void lamb() const {
    advance_moments(g_);
    const at::Tensor u = flat(update_.second[range_]).sqrt();
    for (const auto& [range, factor, epsilon] : corrections()) {
      at::Tensor some = part(u, range).add_(epsilon);
      at::div_out(some, flat(update_.first[range]), some).mul_(factor);
    }
    add_decay(u);
    const at::Tensor above = at::stack(norms(w_)), below = at::stack(norms(u));
    const at::Tensor ratios = (above / below).masked_fill_((above == 0).logical_or(below == 0), 1);
    w_.addcmul_(spread(ratios), u, scalar(-update_.rate));
  }

  void descend(const at::Tensor& direction) const { w_.add_(direction, scalar(-update_.rate)); }

  /// g + lambda w; without weight decay g itself, not a copy.
  at::Tensor decayed_gradient() const {
    if (decayed_.empty()) return g_;
    if (decayed_.front() == range_) return g_.add(w_, lambda_);
    at::Tensor sum = g_.clone();
    add_decay(sum);
    return sum;
  }

  void add_decay(const at::Tensor& x) const {
    if (!decayed_.empty()) at::_foreach_add_(decayed(x), decayed(w_), lambda_);
  }

  void advance_moments(const at::Tensor& g) const {
    const optimize::Betas& betas = update_.betas.value();
    flat(update_.first[range_]).lerp_(g, 1 - betas.first);
    flat(update_.second[range_]).mul_(betas.second).addcmul_(g, g, 1 - betas.second);
  }

  /// Adam's direction with both bias corrections is factor m / (sqrt(v) + epsilon) in this range.
  struct Correction {
    base::Range range;
    double factor, epsilon;
  };

  std::vector<Correction> corrections() const {
    std::vector<Correction> all;
    for (const auto& [range, steps] : update_.steps) {
      const base::Range both{std::max(range.begin, range_.begin), std::min(range.end, range_.end)};
      if (both.begin >= both.end) continue;
      const optimize::Coefficients<double> c(update_.betas.value(), steps, 1, 0);
      all.push_back({both, c.rate * c.root, scalar(c.epsilon * c.root)});
    }
    return all;
  }

  Tensors norms(const at::Tensor& x) const {
    Tensors parts;
    for (const auto& layer : layers_) parts.push_back(part(x, layer.range));
    return at::_foreach_norm(parts, 2);
  }

  /// For each element the ratio of its layer, or 1 if that is not adapted. `cat` launches a kernel
  /// for dozens of layers; a _foreach_ call that broadcasts would launch one for each.
  at::Tensor spread(const at::Tensor& ratios) const {
    const at::Tensor one = at::ones({}, ratios.options());
    Tensors parts;
    for (const auto& layer : layers_) {
      const at::Tensor ratio = layer.adapted ? ratios[std::ssize(parts)] : one;
      parts.push_back(ratio.expand({std::int64_t(layer.range.size())}));
    }
    return parts.size() == 1 ? parts.front() : at::cat(parts);
  }

  Tensors decayed(const at::Tensor& x) const {
    Tensors parts;
    for (const base::Range range : decayed_) parts.push_back(part(x, range));
    return parts;
  }

  at::Tensor part(const at::Tensor& x, base::Range range) const {
    return x.narrow(0, std::int64_t(range.begin - range_.begin), std::int64_t(range.size()));
  }

  double scalar(double value) const { return scalar_for(w_, value); }

  const Update& update_;
  base::Range range_;
  LayerSpan layers_;
  at::Tensor w_, g_;
  std::vector<base::Range> decayed_;  ///< the parts with weight decay, which share `lambda_`
  double lambda_ = 0;
};

}  // namespace

void run_update(const Update& update, std::size_t piece) {
  if (update.rule != Rule::lars && update.rule != Rule::lamb) {
    for (const base::Range range : pieces(update.range, piece))
      PieceUpdate(update, range, {}).run();
    return;
  }
  for (LayerSpan rest = update.layers; !rest.empty();) {
    const std::size_t begin = rest.front().range.begin;
    std::size_t count = 1;
    while (count < rest.size() && rest[count].range.end - begin <= piece) ++count;
    PieceUpdate(update, {begin, rest[count - 1].range.end}, rest.first(count)).run();
    rest = rest.subspan(count);
  }
}

}  // namespace parajoule::nn::device_math

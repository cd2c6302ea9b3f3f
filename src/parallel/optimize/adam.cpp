// Adam. D. P. Kingma, J. L. Ba: "Adam: A Method for Stochastic Optimization", ICLR 2015,
// arXiv:1412.6980, algorithm 1. Weight decay is part of the gradient, and so of the moments.
//
//   g <- g + lambda w
//   m <- beta_1 m + (1 - beta_1) g
//   v <- beta_2 v + (1 - beta_2) g^2
//   w <- w - lr (m / (1 - beta_1^t)) / (sqrt(v / (1 - beta_2^t)) + epsilon)
//
// AdamW decouples the weight decay. I. Loshchilov, F. Hutter: "Decoupled Weight Decay
// Regularization", ICLR 2019, arXiv:1711.05101, algorithm 2; the decay is scaled by the learning
// rate, as the schedule multiplier there and as PyTorch does. The first line becomes
//
//   w <- w - lr lambda w
//
// t counts the steps of each element by itself, so that ranges may be updated in any cut.
#include <cmath>

#include "parallel/optimize/decay.h"
#include "parallel/optimize/moments.h"
#include "parallel/optimize/optimizers.h"
#include "parallel/optimize/updater.h"

namespace parajoule::optimize {
namespace {

enum class WeightDecay { coupled, decoupled };

template <WeightDecay decay, class T>
[[gnu::always_inline]] inline void adam_loop(const Elements<T>& e, const Coefficients<T>& c) {
  constexpr bool coupled = decay == WeightDecay::coupled;
  T* __restrict w = e.weights;
  const T* __restrict g = e.gradients;
  T* __restrict m = e.first;
  T* __restrict v = e.second;
  const T kept = coupled ? 1 : 1 - c.decay;
  for (std::size_t i = 0; i < e.count; ++i) {
    const T gradient = coupled ? g[i] + c.decay * w[i] : g[i];
    m[i] = c.beta1 * m[i] + c.rest1 * gradient;
    v[i] = c.beta2 * v[i] + c.rest2 * (gradient * gradient);
    w[i] = kept * w[i] - c.rate * m[i] / (std::sqrt(v[i]) / c.root + c.epsilon);
  }
}

// Plain functions, because only those are compiled for several instruction sets.
PARAJOULE_VECTORISED void update_adam(const Elements<float>& e, const Coefficients<float>& c,
                                      WeightDecay decay) {
  decay == WeightDecay::coupled ? adam_loop<WeightDecay::coupled>(e, c)
                                : adam_loop<WeightDecay::decoupled>(e, c);
}
PARAJOULE_VECTORISED void update_adam(const Elements<double>& e, const Coefficients<double>& c,
                                      WeightDecay decay) {
  decay == WeightDecay::coupled ? adam_loop<WeightDecay::coupled>(e, c)
                                : adam_loop<WeightDecay::decoupled>(e, c);
}

class Adam final : public Optimizer {
 public:
  Adam(WeightDecay kind, const base::Settings& settings, const layout::Layout& layout,
       const Memory& memory)
      : kind_(kind),
        betas_(settings, kind == WeightDecay::coupled ? "adam" : "adamw"),
        decay_(settings, layout),
        moments_(layout.parameter_count(), memory) {}

  void step(base::Vector weights, base::Vector gradients, base::Range range, double rate) override {
    ensure_whole(weights, gradients, moments_.first.count());
    if (const Updater* device = updater_of(weights))
      return device->update(
          {.rule = kind_ == WeightDecay::coupled ? Update::Rule::adam : Update::Rule::adamw,
           .weights = weights,
           .gradients = gradients,
           .range = range,
           .rate = rate,
           .decay = decay_,
           .first = moments_.first,
           .second = moments_.second,
           .betas = betas_,
           .steps = moments_.steps.advance(range)});
    if (weights.element() == base::Element::float64)
      step_as<double>(weights, gradients, range, rate);
    else
      step_as<float>(weights, gradients, range, rate);
  }

  void save(base::Archive& archive) const override { moments_.save(archive); }
  void load(const base::Archive& archive) override { moments_.load(archive); }

 private:
  template <class T>
  void step_as(base::Vector weights, base::Vector gradients, base::Range range, double rate) {
    const double scale = kind_ == WeightDecay::coupled ? 1 : rate;
    for (const StepCounts::Counted& counted : moments_.steps.advance(range))
      for (const Decay::Piece& piece : decay_.within(counted.range))
        update_adam(elements<T>(weights, gradients, moments_, piece.range),
                    Coefficients<T>(betas_, counted.steps, rate, scale * piece.strength), kind_);
  }

  WeightDecay kind_;
  Betas betas_;
  Decay decay_;
  Moments moments_;
};

}  // namespace

std::unique_ptr<Optimizer> make_adam(const base::Settings& settings, const layout::Layout& layout,
                                     const Memory& memory) {
  return std::make_unique<Adam>(WeightDecay::coupled, settings, layout, memory);
}

std::unique_ptr<Optimizer> make_adamw(const base::Settings& settings, const layout::Layout& layout,
                                      const Memory& memory) {
  return std::make_unique<Adam>(WeightDecay::decoupled, settings, layout, memory);
}

}  // namespace parajoule::optimize

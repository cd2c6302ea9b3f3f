#include "parallel/optimize/catalog.h"

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "parallel/optimize/optimizers.h"

namespace parajoule::optimize {
namespace {

using Kind = base::Option::Kind;

base::Option weight_decay(std::string_view fallback) {
  return {.name = "weight_decay",
          .kind = Kind::number,
          .fallback = fallback,
          .help = "weight decay factor lambda",
          .least = 0.0};
}

base::Option decay() {
  return {.name = "decay",
          .kind = Kind::word,
          .fallback = "all",
          .help = "parameters with weight decay: all, or matrices (no biases, no normalisation)",
          .choices = {"all", "matrices"}};
}

base::Option beta(std::string_view name, std::string_view fallback, std::string_view help) {
  return {.name = name,
          .kind = Kind::number,
          .fallback = fallback,
          .help = help,
          .least = 0.0,
          .most = 1.0};
}

base::Option adapt() {
  return {.name = "adapt",
          .kind = Kind::word,
          .fallback = "all",
          .help =
              "parameters whose step is scaled by their norm: all, or matrices (no biases, no "
              "normalisation)",
          .choices = {"all", "matrices"}};
}

std::vector<base::Option> of_lars() {
  return {{.name = "trust",
           .kind = Kind::number,
           .fallback = "0.001",
           .help = "trust coefficient eta: at learning rate 1, a step changes a layer by up to "
                   "this fraction of its norm",
           .least = 0.0},
          {.name = "momentum",
           .kind = Kind::number,
           .fallback = "0.9",
           .help = "momentum factor mu; 0: no momentum",
           .least = 0.0,
           .most = 1.0},
          weight_decay("0"),
          decay(),
          adapt()};
}

std::vector<base::Option> moments(std::string_view decayed, std::string_view epsilon = "1e-8") {
  return {beta("beta1", "0.9", "decay factor beta_1 of the running mean of gradients"),
          beta("beta2", "0.999", "decay factor beta_2 of the running mean of squared gradients"),
          {.name = "epsilon",
           .kind = Kind::number,
           .fallback = epsilon,
           .help = "added to the square root of the mean of squares",
           .least = 0.0},
          weight_decay(decayed),
          decay()};
}

std::vector<base::Option> of_lamb() {
  std::vector<base::Option> options = moments("0.01", "1e-6");
  options.push_back(adapt());
  return options;
}

// The learning rates are those of Goyal et al. (arXiv:1706.02677) for sgd, and the defaults of
// PyTorch for adam and adamw, and of timm for lamb and for lars at the same trust coefficient.
std::vector<Entry> table() {
  return {
      {"sgd",
       "stochastic gradient descent, with classical or Nesterov momentum",
       "Sutskever et al., ICML 2013",
       "0.1",
       {{.name = "momentum",
         .kind = Kind::number,
         .fallback = "0.9",
         .help = "momentum factor mu; 0: no momentum",
         .least = 0.0,
         .most = 1.0},
        {.name = "nesterov",
         .kind = Kind::flag,
         .fallback = "false",
         .help = "use Nesterov momentum"},
        weight_decay("0"),
        decay()},
       make_sgd},
      {"adam", "Adam; weight decay is added to the gradient",
       "Kingma, Ba, ICLR 2015, arXiv:1412.6980", "0.001", moments("0"), make_adam},
      {"adamw", "Adam with decoupled weight decay",
       "Loshchilov, Hutter, ICLR 2019, arXiv:1711.05101", "0.001", moments("0.01"), make_adamw},
      {"lars", "SGD for large batches; each layer's learning rate is scaled by its weights' norm",
       "You, Gitman, Ginsburg, arXiv:1708.03888", "1", of_lars(), make_lars, true},
      {"lamb", "AdamW for large batches; each layer's step is scaled by its weights' norm",
       "You et al., ICLR 2020, arXiv:1904.00962", "0.001", of_lamb(), make_lamb, true},
  };
}

}  // namespace

std::span<const Entry> optimizers() {
  static const std::vector<Entry> entries = table();
  return entries;
}

const Entry& optimizer(std::string_view name) {
  std::vector<std::string_view> names;
  for (const Entry& entry : optimizers()) {
    if (entry.name == name) return entry;
    names.push_back(entry.name);
  }
  throw base::Error(base::Fault::usage, fmt::format("optimizer = {}: no such optimizer{}", name,
                                                    base::hint(name, names)));
}

std::optional<double> momentum(const base::Settings& settings) {
  // The velocity of lars is in each layer of another scale.
  const auto& entries = settings.entries();
  if (!entries.contains("momentum") || entries.contains("trust")) return std::nullopt;
  return settings.number("momentum");
}

}  // namespace parajoule::optimize

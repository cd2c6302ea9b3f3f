#include "training/nn/gradients.h"

#include <algorithm>

#include "base/error.h"
#include "training/nn/body.h"
#include "training/nn/landing.h"

namespace parajoule::nn {

namespace {

using Landings = std::vector<std::shared_ptr<Landing>>;

/// While it lives, gradients may land.
class Pass {
 public:
  Pass(const Landings& landings, const Landing::Ready& ready, double scale) : landings_(landings) {
    for (const auto& landing : landings_) landing->begin(ready, scale);
  }
  ~Pass() {
    for (const auto& landing : landings_) landing->end();
  }
  Pass(const Pass&) = delete;
  Pass& operator=(const Pass&) = delete;

 private:
  const Landings& landings_;
};

}  // namespace

Gradients::Gradients(Net& net, const Replica& replica)
    : layout_(layout_of(net)), unused_(net.body().unused()) {
  base::ensure(replica.gradients.count() == layout_.parameter_count(),
               "a replica that is trained has a gradient for each weight");
  const std::vector<at::Tensor> parameters = net.body().trained_parameters();
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    landings_.push_back(make_landing(parameters[i], parameters[i].grad(), layout_.parameters[i]));
  }
}

Gradients::~Gradients() = default;

std::vector<std::string> Gradients::backward(const at::Tensor& loss, const Ready& ready,
                                             double scale) {
  const Pass pass(landings_, ready, scale);
  if (loss.requires_grad()) loss.backward(at::scalar_tensor(scale, loss.options()));
  std::vector<std::string> missing;
  for (std::size_t i = 0; i < landings_.size(); ++i) {
    if (landings_[i]->landed()) continue;
    landings_[i]->give_up();
    const std::string& name = layout_.parameters[i].name;
    if (std::ranges::find(unused_, name) == unused_.end()) missing.push_back(name);
  }
  return missing;
}

}  // namespace parajoule::nn

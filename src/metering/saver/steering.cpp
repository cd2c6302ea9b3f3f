#include "metering/saver/steering.h"

#include <algorithm>
#include <utility>

namespace parajoule::saver {

void Steering::begin_group(std::span<const Introduction> nodes, double began,
                           double unmeasured_seconds) {
  if (controller_ && !controller_->unfinished().empty()) rounds_.add(controller_->unfinished());
  dropped_seconds_ += unmeasured_seconds;
  saving::Controller::Options options{allowed_, {}};
  options.seed = seed_++;
  options.began = began;
  GpuSet gpus;
  for (const Introduction& node : nodes) {
    options.deepest.insert(options.deepest.end(), node.deepest.begin(), node.deepest.end());
    options.pipeline |= node.pipeline;
    gpus.insert(node.gpus.begin(), node.gpus.end());
  }
  controller_.emplace(std::move(options));
  rounds_.use_gpus(std::move(gpus));
}

std::vector<double> Steering::depths() const {
  std::vector<double> depths = controller_ ? controller_->depths() : std::vector<double>();
  if (recovers_) std::ranges::fill(depths, 0);
  return depths;
}

bool Steering::add(std::vector<Measured> nodes) {
  const bool disturbed = std::ranges::any_of(nodes, &Measured::disturbed);
  if (std::exchange(recovers_, disturbed) || disturbed || !controller_) {
    dropped_seconds_ += std::ranges::max(nodes, {}, &Measured::lowered_seconds).lowered_seconds;
    return !disturbed;
  }
  // The ledger bounds what such seconds have cost, as it does for the first moments of a pause.
  const double dropped = std::ranges::max(depths()) > 0 ? std::exchange(dropped_seconds_, 0) : 0;
  std::vector<saving::NodeWindow> window;
  window.reserve(nodes.size());
  for (Measured& node : nodes) window.emplace_back(std::move(node.window)).interrupted += dropped;
  if (const auto round = controller_->add(std::move(window))) rounds_.add(*round);
  if (!controller_->unfinished().empty()) rounds_.add_unfinished(controller_->unfinished());
  return true;
}

}  // namespace parajoule::saver

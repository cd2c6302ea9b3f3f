#include "metering/saving/window.h"

#include <algorithm>
#include <cmath>

namespace parajoule::saving {
namespace {

double amount(Cost cost, double seconds, const Energy& energy) {
  if (cost == Cost::seconds) return seconds;
  if (cost == Cost::gpus) return energy.gpus;
  if (cost == Cost::steering) return energy.measured + energy.modelled;
  return cost == Cost::measured ? energy.measured : energy.modelled;
}

double work_of(const NodeWindow& node) { return node.work > 0 ? node.work : node.steps; }

double settled_work_of(const NodeWindow& node) {
  return node.work > 0 ? node.settled_work : node.settled_steps;
}

double settled_cost(const Window& window, Cost cost, double (*units)(const NodeWindow&)) {
  // Power over speed is right also if nodes take steps at different rates.
  const auto nodes = double(window.nodes.size());
  double rate = 0, speed = 0;
  for (const NodeWindow& node : window.nodes) {
    const double seconds = node.end - node.settled;
    rate += amount(cost, seconds / nodes, node.settled_energy) / seconds;
    speed += units(node) / seconds / nodes;
  }
  return rate / speed;
}

/// Windows count by their work. Those without a measure of it count alike.
double weight_of(const Window& window) {
  return window.nodes.front().work > 0 ? window.nodes.front().settled_work : 1;
}

}  // namespace

std::vector<double> Window::limits() const {
  std::vector<double> all;
  for (const NodeWindow& node : nodes)
    all.insert(all.end(), node.limits.begin(), node.limits.end());
  return all;
}

double Window::work() const {
  double sum = 0;
  for (const NodeWindow& node : nodes) sum += work_of(node);
  return sum / double(nodes.size());
}

double Window::spent(Cost cost) const {
  double sum = 0;
  for (const NodeWindow& node : nodes)
    sum += amount(cost, (node.end - node.begin) / double(nodes.size()), node.energy);
  return sum;
}

double Window::per_step(Cost cost) const {
  return settled_cost(*this, cost, [](const NodeWindow& node) { return node.settled_steps; });
}

double Window::per_work(Cost cost) const { return settled_cost(*this, cost, settled_work_of); }

Comparison comparison_in(const Round& round, Cost cost) {
  const auto mean = [&](bool lowered) {
    double sum = 0, weights = 0;
    for (const Window& window : round)
      if (window.lowered == lowered) weights += weight_of(window);
    for (const Window& window : round)
      if (window.lowered == lowered) sum += weight_of(window) * window.per_work(cost) / weights;
    return sum;
  };
  return {mean(true), mean(false)};
}

double worst_loss(double depth) { return std::min(0.9, depth * (0.35 + 1.6 * depth)); }

double noise_of(const Round& round) {
  const auto variance = [&](bool lowered) {
    double sum = 0, weights = 0;
    for (const Window& window : round) {
      if (window.lowered != lowered) continue;
      sum += std::pow(weight_of(window) * window.nodes.front().noise, 2);
      weights += weight_of(window);
    }
    return weights > 0 ? sum / (weights * weights) : 0;
  };
  return std::sqrt(variance(true) + variance(false));
}

bool has_unequal_work(const Round& round) {
  constexpr double least_difference = 0.15, sigmas = 3;
  const double depth = std::ranges::max(round, {}, &Window::depth).depth;
  const auto [lowered, reference] = comparison_in(round, Cost::seconds);
  if (lowered <= 0 || reference <= 0) return false;
  const double change = std::log(lowered / reference);
  const double margin = least_difference + sigmas * noise_of(round);
  return depth > 0 && (change < -margin || change > margin - std::log1p(-worst_loss(depth)));
}

}  // namespace parajoule::saving

#include "metering/saving/window.h"

namespace parajoule::saving {
namespace {

double amount(Cost cost, double seconds, const Energy& energy) {
  if (cost == Cost::seconds) return seconds;
  if (cost == Cost::gpus) return energy.gpus;
  if (cost == Cost::steering) return energy.measured + energy.modelled;
  return cost == Cost::measured ? energy.measured : energy.modelled;
}

}  // namespace

std::vector<double> Window::limits() const {
  std::vector<double> all;
  for (const NodeWindow& node : nodes)
    all.insert(all.end(), node.limits.begin(), node.limits.end());
  return all;
}

double Window::steps() const {
  double sum = 0;
  for (const NodeWindow& node : nodes) sum += node.steps;
  return sum / double(nodes.size());
}

double Window::spent(Cost cost) const {
  double sum = 0;
  for (const NodeWindow& node : nodes)
    sum += amount(cost, (node.end - node.begin) / double(nodes.size()), node.energy);
  return sum;
}

double Window::per_step(Cost cost) const {
  // Power over speed is right also if nodes take steps at different rates.
  double rate = 0, speed = 0;
  for (const NodeWindow& node : nodes) {
    const double seconds = node.end - node.settled;
    rate += amount(cost, seconds / double(nodes.size()), node.settled_energy) / seconds;
    speed += node.settled_steps / seconds / double(nodes.size());
  }
  return rate / speed;
}

}  // namespace parajoule::saving

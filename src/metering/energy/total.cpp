#include "metering/energy/total.h"

#include <cmath>
#include <utility>

#include <fmt/format.h>

namespace parajoule::energy {

using base::Joules;

namespace {

template <Label label>
void add(std::optional<Total<label>>& sum, const std::optional<Total<label>>& other) {
  if (!other) return;
  if (!sum) sum.emplace();
  *sum += *other;
}

template <Label label>
Total<label>& begun(std::optional<Total<label>>& sum) {
  return sum ? *sum : sum.emplace();
}

}  // namespace

double bias_of(const Description& description) {
  if (description.bias_relative || description.label == Label::simulated)
    return description.bias_relative.value_or(0);
  const std::string& kind = description.device_kind;
  if (description.label == Label::modelled) return kind == "memory" ? 0.8 : 0.6;
  if (kind == "cpu") return 0.05;
  if (kind == "gpu") return 0.08;
  if (kind == "memory") return 0.2;
  return kind == "platform" ? 0.3 : 0.1;
}

std::string sensor_type(const Description& description) {
  return fmt::format("{} {} {}", description.device_kind, name_of(description.quantity),
                     bias_of(description));
}

Joules Uncertainty::whole() const { return {std::hypot(resolution.value, bias.value)}; }

template <Label label>
void Total<label>::add(Joules energy, Uncertainty uncertainty, const std::string& type) {
  energy_ += energy;
  resolution_squared_ += uncertainty.resolution.value * uncertainty.resolution.value;
  bias_[type] += uncertainty.bias;
}

template <Label label>
Total<label>& Total<label>::operator+=(const Total& other) {
  energy_ += other.energy_;
  resolution_squared_ += other.resolution_squared_;
  for (const auto& [type, bias] : other.bias_) bias_[type] += bias;
  partial_.insert(partial_.end(), other.partial_.begin(), other.partial_.end());
  return *this;
}

template <Label label>
Uncertainty Total<label>::uncertainty() const {
  double bias_squared = 0;
  for (const auto& [type, bias] : bias_) bias_squared += bias.value * bias.value;
  return {Joules{std::sqrt(resolution_squared_)}, Joules{std::sqrt(bias_squared)}};
}

template <Label label>
std::vector<std::string> Total<label>::partial() const {
  std::vector<std::string> texts;
  for (const auto& [name, covered, whole] : partial_)
    texts.push_back(fmt::format("{}: {:.2f} s of {:.2f} s", name, covered.count(), whole.count()));
  return texts;
}

template class Total<Label::measured>;
template class Total<Label::modelled>;
template class Total<Label::simulated>;

void Totals::add(Label label, Joules energy, Uncertainty uncertainty, const std::string& type) {
  switch (label) {
    case Label::measured:
      begun(measured).add(energy, uncertainty, type);
      break;
    case Label::modelled:
      begun(modelled).add(energy, uncertainty, type);
      break;
    case Label::simulated:
      begun(simulated).add(energy, uncertainty, type);
      break;
  }
}

void Totals::mark_partial(Label label, PartialDevice device) {
  if (label == Label::measured) begun(measured).mark_partial(std::move(device));
  if (label == Label::modelled) begun(modelled).mark_partial(std::move(device));
  if (label == Label::simulated) begun(simulated).mark_partial(std::move(device));
}

Totals& Totals::operator+=(const Totals& other) {
  energy::add(measured, other.measured);
  energy::add(modelled, other.modelled);
  energy::add(simulated, other.simulated);
  return *this;
}

}  // namespace parajoule::energy

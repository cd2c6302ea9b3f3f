#include "parallel/trace/blocks.h"

#include <utility>

namespace parajoule::trace {
namespace {

Row end_to_end(const std::vector<Row>& rows) {
  Row all;
  for (const Row& row : rows) all.insert(all.end(), row.begin(), row.end());
  return all;
}

/// Calls `visit(y, w, x)` with the indices of each product in y = W x.
template <class Visit>
void each_product(std::size_t samples, std::size_t rows, std::size_t columns, Visit visit) {
  for (std::size_t sample = 0; sample < samples; ++sample)
    for (std::size_t row = 0; row < rows; ++row)
      for (std::size_t column = 0; column < columns; ++column)
        visit(sample * rows + row, row * columns + column, sample * columns + column);
}

}  // namespace

Blocks::Blocks(const methods::Worker& worker, const methods::Held& held, const Problem& problem,
               const Clock& clock, int trainer)
    : worker_(worker),
      held_(held),
      problem_(problem),
      network_(std::get_if<LinearNetwork>(&problem.objective)),
      clock_(clock),
      trainer_(trainer),
      samples_(network_ != nullptr ? network_->inputs[std::size_t(trainer)].size() : 1),
      layers_(worker.layout().blocks.size()) {}

void Blocks::bind(int block, methods::Parameters memory) {
  layers_[std::size_t(block)].memory = memory;
}

methods::Samples Blocks::samples() const {
  return worker_.progress().samples > 0 ? samples_ : methods::Samples();
}

base::Vector Blocks::returned(Row values) {
  result_ = std::move(values);
  return base::Vector(std::span(result_));
}

base::Vector Blocks::inputs() {
  if (samples().empty()) return {};
  if (network_ != nullptr) return returned(end_to_end(network_->inputs[std::size_t(trainer_)]));
  pass_ = begin_pass(problem_, trainer_, worker_.progress().step);
  return {};
}

base::Vector Blocks::forward(int block, methods::Samples samples, base::Vector input) {
  const layout::Block& shape = worker_.layout().blocks[std::size_t(block)];
  Layer& layer = layers_[std::size_t(block)];
  const auto weights = layer.memory.weights.as<double>();
  if (network_ == nullptr) {
    pass_->forward(shape.range, weights);
    return {};
  }
  layer.input.assign(input.as<double>().begin(), input.as<double>().end());
  const std::size_t rows = weights.size() / shape.inputs;
  Row output(samples.size() * rows);
  each_product(samples.size(), rows, shape.inputs,
               [&](auto y, auto w, auto x) { output[y] += weights[w] * layer.input[x]; });
  return returned(std::move(output));
}

base::Vector Blocks::loss(base::Vector output, double weight) {
  weight_ = weight;
  if (network_ == nullptr) return {};
  Row slopes = end_to_end(network_->outputs[std::size_t(trainer_)]);
  for (std::size_t i = 0; i < slopes.size(); ++i)
    slopes[i] = weight * 2 / double(samples_.size()) * (output.as<double>()[i] - slopes[i]);
  return returned(std::move(slopes));
}

base::Vector Blocks::backward(int block, base::Vector gradient) {
  const layout::Block& shape = worker_.layout().blocks[std::size_t(block)];
  const Layer& layer = layers_[std::size_t(block)];
  const auto weights = layer.memory.weights.as<double>();
  const auto gradients = layer.memory.gradients.as<double>();
  const base::Seconds pass = duration_of(problem_, trainer_, worker_.progress().step);
  if (pass > base::Seconds(0)) clock_.spend(pass / double(layers_.size()));
  if (network_ == nullptr) {
    pass_->backward(shape.range, weights, gradients);
    layer.memory.gradients.scale(weight_);
    return {};
  }
  layer.memory.gradients.fill(0);
  const auto slopes = gradient.as<double>();
  Row of_input(layer.input.size());
  each_product(of_input.size() / shape.inputs, weights.size() / shape.inputs, shape.inputs,
               [&](auto y, auto w, auto x) {
                 gradients[w] += slopes[y] * layer.input[x];
                 of_input[x] += slopes[y] * weights[w];
               });
  return returned(std::move(of_input));
}

}  // namespace parajoule::trace

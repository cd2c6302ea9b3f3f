#include "parallel/trace/blocks.h"

#include <algorithm>
#include <utility>

#include "parallel/trace/samples.h"

namespace parajoule::trace {
namespace {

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
               const Clock& clock, int trainer, int trainers)
    : worker_(worker),
      held_(held),
      problem_(problem),
      network_(std::get_if<LinearNetwork>(&problem.objective)),
      clock_(clock),
      squares_(std::get_if<LeastSquares>(&problem.objective)),
      trainer_(trainer),
      trainers_(trainers),
      layers_(worker.layout().blocks.size()) {}

void Blocks::bind(int block, methods::Parameters memory) {
  layers_[std::size_t(block)].memory = memory;
}

std::size_t Blocks::rows_of(int trainer) const {
  if (samples_of(problem_, trainer, worker_.progress().step) == 0) return 0;
  return std::size_t(std::max<std::int64_t>(1, count_samples_of(problem_, trainer)));
}

std::vector<std::int64_t> Blocks::batch() const {
  std::vector<std::int64_t> all;
  for (int trainer = 0; trainer < trainers_; ++trainer) {
    const std::size_t rows = trainer == trainer_ || !held_.stages.empty() ? rows_of(trainer) : 0;
    for (std::size_t row = 0; row < rows; ++row)
      all.push_back(std::int64_t(row) * trainers_ + trainer);
  }
  return all;
}

std::pair<std::size_t, std::size_t> Blocks::trainer_and_row(std::int64_t sample) const {
  return {sample % trainers_, sample / trainers_};
}

methods::Samples Blocks::samples() const {
  if (const std::int64_t step = worker_.progress().step;
      std::exchange(step_of_samples_, step) != step)
    samples_ = batch();
  const base::Range own = held_.loaded_by(trainer_, samples_.size());
  return methods::Samples(samples_).subspan(own.begin, own.size());
}

/// The forward pass and both parts of the backward pass take a third of the duration each.
void Blocks::spend(methods::Microbatch part, int thirds) const {
  const double share =
      held_.stages.empty()
          ? (held_.microbatches > 1 ? double(part.samples.size()) / double(samples_.size()) : 1)
          : double(part.samples.size()) * trainers_ /
                double(std::max(samples_.size(), part.samples.size()));
  const base::Seconds pass = duration_of(problem_, trainer_, worker_.progress().step);
  if (pass > base::Seconds(0)) clock_.spend(pass * share * thirds / double(3 * layers_.size()));
}

base::Vector Blocks::returned(Row values) {
  result_ = std::move(values);
  return base::Vector(std::span(result_));
}

base::Vector Blocks::inputs() {
  if (network_ == nullptr) return returned(Row(samples().size()));
  Row all;
  for (const std::int64_t sample : samples()) {
    const auto [trainer, row] = trainer_and_row(sample);
    std::ranges::copy(network_->inputs[trainer][row], std::back_inserter(all));
  }
  return returned(std::move(all));
}

base::Vector Blocks::targets() {
  targets_.clear();
  for (const std::int64_t sample : samples()) {
    const auto [trainer, row] = trainer_and_row(sample);
    if (network_ != nullptr)
      std::ranges::copy(network_->outputs[trainer][row], std::back_inserter(targets_));
    else
      targets_.push_back(squares_ != nullptr ? squares_->outputs[trainer][row] : 0);
  }
  return base::Vector(std::span(targets_));
}

void Blocks::begin_gradients(int block) { layers_[std::size_t(block)].stale = true; }

void Blocks::end_gradients(int block) {
  Layer& layer = layers_[std::size_t(block)];
  if (std::exchange(layer.stale, false) && !layer.memory.gradients.empty())
    layer.memory.gradients.fill(0);
}

/// The derivative of a sample's one number by the block's weights, as they were in the forward
/// pass.
Row Blocks::derivative(int block, std::int64_t sample, const Kept& kept) const {
  const base::Range range = worker_.layout().blocks[std::size_t(block)].range;
  const auto [trainer, row] = trainer_and_row(sample);
  Row found(range.size());
  if (squares_ != nullptr)
    std::copy_n(&squares_->inputs[trainer][row][range.begin], range.size(), found.begin());
  else
    begin_pass(problem_, int(trainer), kept.step)->backward(range, kept.weights, found);
  return found;
}

base::Vector Blocks::forward(int block, methods::Microbatch part, base::Vector input) {
  spend(part, 1);
  Layer& layer = layers_[std::size_t(block)];
  const auto weights = layer.memory.weights.as<double>();
  Kept& kept = layer.kept[part.number];
  kept = {{input.as<double>().begin(), input.as<double>().end()},
          {weights.begin(), weights.end()},
          worker_.progress().step};
  peak_ = std::max(peak_, ++kept_);
  Row output = kept.input;
  if (network_ != nullptr) {
    const std::size_t columns = kept.input.size() / part.samples.size(),
                      rows = weights.size() / columns;
    output.assign(part.samples.size() * rows, 0);
    each_product(part.samples.size(), rows, columns,
                 [&](auto y, auto w, auto x) { output[y] += weights[w] * kept.input[x]; });
  }
  for (std::size_t i = 0; squares_ != nullptr && i < output.size(); ++i)
    for (std::size_t k = 0; const double x : derivative(block, part.samples[i], kept))
      output[i] += x * weights[k++];
  return returned(std::move(output));
}

void Blocks::discard(int block, methods::Microbatch part) {
  kept_ -= layers_[std::size_t(block)].kept.erase(part.number);
}

base::Vector Blocks::loss(methods::Microbatch part, base::Vector output, base::Vector targets,
                          double weight) {
  Row& slopes = slopes_[part.number] = Row(output.count(), weight / double(part.samples.size()));
  const methods::Progress now = worker_.progress();
  for (std::size_t i = 0; i < slopes.size(); ++i) {
    if (network_ != nullptr || squares_ != nullptr)
      slopes[i] *= 2 * (output.as<double>()[i] - targets.as<double>()[i]);
    if (problem_.samples.empty() || held_.stages.empty()) continue;
    // A rank's rows count for as many samples as the problem says.
    const int trainer = int(part.samples[i * part.samples.size() / slopes.size()] % trainers_);
    slopes[i] *= double(samples_of(problem_, trainer, now.step)) / double(rows_of(trainer)) *
                 double(samples_.size()) / double(now.samples_of_all);
  }
  return base::Vector(std::span(slopes));
}

/// The pass `input` computes both gradients, and `weights` only takes its time.
base::Vector Blocks::backward(int block, methods::Microbatch part, base::Vector gradient,
                              schedule::Pass pass) {
  spend(part, pass == schedule::Pass::backward ? 2 : 1);
  const Layer& layer = layers_[std::size_t(block)];
  const Kept kept = layer.kept.at(part.number);
  if (pass != schedule::Pass::input) discard(block, part);
  if (pass == schedule::Pass::weights) return {};
  end_gradients(block);
  const auto weights = layer.memory.weights.as<double>();
  const auto gradients = layer.memory.gradients.as<double>();
  const auto slopes = gradient.as<double>();
  if (network_ == nullptr) {
    for (std::size_t i = 0; i < slopes.size(); ++i)
      for (std::size_t k = 0; const double x : derivative(block, part.samples[i], kept))
        gradients[k++] += slopes[i] * x;
    return gradient;
  }
  Row of_input(kept.input.size());
  const std::size_t columns = of_input.size() / part.samples.size();
  each_product(part.samples.size(), weights.size() / columns, columns, [&](auto y, auto w, auto x) {
    gradients[w] += slopes[y] * kept.input[x];
    of_input[x] += slopes[y] * weights[w];
  });
  return returned(std::move(of_input));
}

}  // namespace parajoule::trace

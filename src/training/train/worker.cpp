#include "training/train/worker.h"

#include <cmath>
#include <functional>
#include <limits>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "training/nn/libtorch.h"

namespace parajoule::train {
namespace {

std::optional<Phases::Part> staged(const methods::Held& held, std::size_t block,
                                   methods::Microbatch part) {
  if (held.stages.size() < 2) return {};
  return Phases::Part{int(methods::stage_of(block, held.stages)), part.number,
                      std::ssize(part.samples)};
}

}  // namespace

Standing StepLosses::sum() const {
  Standing all;
  for (const auto& [samples, mean, wrong] : parts) {
    all.samples += double(samples);
    all.loss += mean.item<double>() * double(samples);
    if (wrong.defined()) all.wrong += wrong.item<double>();
  }
  return all;
}

ModelWorker::ModelWorker(Parts parts) : parts_(std::move(parts)), blocks_(*this) {
  if (const methods::Parameters& replica = model_.held.replica; !replica.weights.empty())
    backward_ = std::make_unique<nn::Gradients>(
        model_.net, nn::Replica{replica.weights, replica.gradients, model_.replica.buffers});
}

base::Vector ModelWorker::spare() {
  return parts_.group.allocate(weights().element(), weights().count());
}

void ModelWorker::begin_step(const data::Loader::Batch& batch, const methods::Progress& progress) {
  progress_ = progress;
  step_losses_ = {};
  decided_.reset();
  take(batch);
}

void ModelWorker::trial_pass(const data::Loader::Batch& batch) {
  const methods::Progress before = progress_;
  begin_step(batch, {.samples = batch.count});
  compute_gradients();
  parts_.device.drain();
  progress_ = before;
}

void ModelWorker::take(const data::Loader::Batch& batch) {
  const auto waiting = parts_.phases.enter(Phase::data_wait);
  const BatchTensors made = parts_.device.upload(
      tensors(batch, axes_of(model_.net), model_.net.input(), weights().element()));
  inputs_ = made.inputs;
  targets_ = made.targets;
  indices_.assign(batch.indices.begin(), batch.indices.end());
}

base::Vector ModelWorker::losses() {
  if (losses_.empty()) {
    losses_ = parts_.host.allocate(base::Element::float64, std::size_t(parts_.samples));
    losses_.fill(std::numeric_limits<double>::infinity());
  }
  return losses_;
}

void ModelWorker::keep_losses(const at::Tensor& outputs) {
  if (losses_.empty()) return;
  const at::Tensor single = parts_.task.losses(outputs, targets_).cpu().contiguous();
  const std::span all = losses_.as<double>();
  for (std::size_t i = 0; i < indices_.size(); ++i)
    all[std::size_t(indices_[i])] = single.data_ptr<double>()[i];
}

void ModelWorker::draw(std::span<const std::int64_t> samples) {
  auto waiting = parts_.phases.enter(Phase::data_wait);
  const data::Loader::Batch batch = parts_.batches.draw(samples);
  waiting.end();
  progress_.samples = batch.count;
  take(batch);
}

void ModelWorker::save(base::Archive& archive) const {
  archive.put("losses", losses_.empty() ? base::Vector(std::span<double>()) : losses_);
  parts_.batches.save(archive);
}

void ModelWorker::load(const base::Archive& archive) {
  parts_.batches.load(archive);
  const auto stored = archive.entries().find("losses");
  if (stored != archive.entries().end() && stored->second.size() > 0)
    archive.get("losses", losses());
}

void ModelWorker::compute_gradients(methods::PassHooks& watch) {
  const bool clips = clip_norm_ && parts_.clips_own_gradient;
  methods::PassHooks not_yet;
  if (progress_.samples == 0) {
    model_.held.replica.gradients.fill(0);
  } else if (!parts_.experiment.simulated_machine.empty()) {
    // A hook may let other simulated ranks run, which must not happen inside libtorch.
    backward(forward(not_yet), not_yet);
    if (clips) clip(gradients());
  } else if (clips) {
    backward(forward(watch), not_yet);
    const auto span = parts_.phases.enter(Phase::backward);
    clip(gradients());
  } else {
    return backward(forward(watch), watch);
  }
  watch.ready({0, layout().parameter_count()});
}

void ModelWorker::begin_pass() {
  parts_.fault.reach(FaultPlace::forward, progress_.step);
  model_.net.train();
}

at::Tensor ModelWorker::forward(methods::PassHooks& watch) {
  const auto span = parts_.phases.enter(Phase::forward);
  begin_pass();
  const nn::Lowered lowered(model_.precision);
  model_.net.set_noise({progress_.seed, progress_.step, indices_});
  // Who watches is told once of each layer, however often the task asks the net.
  std::function<void(int)> before = [&](int layer) { watch.before_forward(layer); };
  return loss_of(parts_.task.outputs(inputs_,
                                     [&](const at::Tensor& inputs) {
                                       const auto told = std::exchange(before, {});
                                       return told ? model_.net.forward(inputs, told)
                                                   : model_.net.forward(inputs);
                                     }),
                 targets_);
}

at::Tensor ModelWorker::loss_of(const at::Tensor& outputs, const at::Tensor& targets) {
  at::Tensor loss = parts_.task.loss(outputs, targets);
  keep_losses(outputs);
  if (parts_.fault.spoils_loss(progress_.step))
    loss = loss * std::numeric_limits<double>::quiet_NaN();
  const auto to_host = [](const at::Tensor& number) {
    return number.defined() ? number.detach().to(at::device(at::kCPU), /*non_blocking=*/true)
                            : number;
  };
  step_losses_.parts.push_back(
      {targets.size(0), to_host(loss), to_host(parts_.task.wrong(outputs, targets))});
  return loss;
}

void ModelWorker::backward(const at::Tensor& loss, methods::PassHooks& watch) {
  const auto span = parts_.phases.enter(Phase::backward);
  check_gradients(backward_->backward(
      loss, [&](base::Range range) { watch.ready(range); }, model_.loss_scale.scale()));
}

void ModelWorker::check_gradients(const std::vector<std::string>& without_gradient) const {
  if (without_gradient.empty() ||
      parts_.experiment.on_no_gradient != experiment::OnNoGradient::abort)
    return;
  throw base::Error(
      base::Fault::input,
      fmt::format("the loss does not depend on the parameter{} {}: take {} out of the "
                  "model, or count the gradient as zero with on_no_gradient = \"zero\"",
                  without_gradient.size() == 1 ? "" : "s", fmt::join(without_gradient, ", "),
                  without_gradient.size() == 1 ? "it" : "them"));
}

void ModelWorker::update(base::Vector weights, base::Vector gradients, base::Range range,
                         double learning_rate) {
  // A stage that ends early waits here for the others' norms, so that the wait counts as bubble.
  if (clip_norm_ || model_.precision == nn::Precision::float16) model_.await_stages();
  // An update that was still due when an evaluation began is part of it.
  std::optional<Phases::Span> span;
  if (parts_.phases.idle()) span.emplace(parts_.phases.enter(Phase::update));
  // Updates of ranges are parts of one and are decided on together; a whole one stands alone.
  if (range.size() == weights.count()) decided_.reset();
  if (takes_step(gradients)) model_.optimizer->step(weights, gradients, range, learning_rate);
}

/// The small term is that of PyTorch's clip_grad_norm_. A gradient that is not finite stays so.
void ModelWorker::clip(base::Vector gradients) {
  if (gradients.place() == base::Place::device) return clip_on_gpu(gradients);
  const double norm = std::sqrt(model_.sum_over_shards(gradients.dot(gradients))) + 1e-6;
  if (norm > clip_norm_.value()) gradients.scale(*clip_norm_ / norm);
}

/// The norm stays on the GPU, so the host does not wait for it.
void ModelWorker::clip_on_gpu(base::Vector gradients) {
  if (squared_norm_.empty()) squared_norm_ = parts_.group.allocate(base::Element::float64, 1);
  const at::Tensor values = nn::view(gradients, {std::int64_t(gradients.count())});
  const at::Tensor square = nn::view(squared_norm_, {});
  square.copy_(values.norm()).square_();
  model_.sum_over_shards(squared_norm_);
  values.mul_((clip_norm_.value() / (square.sqrt() + 1e-6)).clamp_max(1));
}

bool ModelWorker::takes_step(base::Vector gradients) {
  // Once a step and from all ranges, whichever is updated first. Gradients that were summed are
  // equal on all ranks to the last bit, and so is what is decided from them; a rank that updates
  // alone decides alone.
  if (!decided_) {
    const bool overflow =
        model_.precision == nn::Precision::float16 &&
        model_.sum_over_shards(model_.loss_scale.check(gradients) == nn::Overflow::found) > 0;
    decided_ = model_.loss_scale.proceed(overflow ? nn::Overflow::found : nn::Overflow::none);
    if (clip_norm_ && !parts_.clips_own_gradient && !overflow) clip(gradients);
  }
  return *decided_ == nn::LossScale::Step::take;
}

ModelBlocks::ModelBlocks(ModelWorker& worker)
    : worker_(worker), chain_(worker.model_.net, worker.layout()) {}

const methods::Held& ModelBlocks::held() const { return worker_.model_.held; }
methods::Samples ModelBlocks::samples() const { return worker_.indices_; }

void ModelBlocks::bind(int block, methods::Parameters memory) {
  chain_.bind(block, memory.weights, memory.gradients);
  if (!memory.frozen.empty()) chain_.bind_frozen(block, memory.frozen);
}

base::Vector ModelBlocks::returned(const at::Tensor& result) {
  const bool channels_last =
      result.dim() == 4 && worker_.model_.net.order() == nn::Order::channels_last;
  result_ = result.contiguous(channels_last ? at::MemoryFormat::ChannelsLast
                                            : at::MemoryFormat::Contiguous);
  return nn::memory_of(result_);
}

at::Tensor ModelBlocks::tensor_of(base::Vector values, std::size_t samples,
                                  std::size_t block) const {
  if (result_.defined() && values.data() == result_.data_ptr()) return result_;
  const nn::Input& input = worker_.model_.net.input();
  std::vector shape{std::int64_t(values.count() / samples)};
  if (held().brings_activations())
    shape = block == 0 ? std::vector{input.channels, input.height, input.width}
                       : worker_.layout().blocks[block - 1].shape;
  shape.insert(shape.begin(), std::int64_t(samples));
  return nn::view(values, shape, worker_.model_.net.order());
}

at::Tensor ModelBlocks::evaluate(methods::Driver& driver, const at::Tensor& inputs) {
  worker_.inputs_ = inputs;
  worker_.indices_.assign(inputs.defined() ? std::size_t(inputs.size(0)) : 0, 0);
  const base::Vector outputs = driver.forward();
  return inputs.defined() ? tensor_of(outputs, samples().size(), worker_.layout().blocks.size())
                          : at::Tensor();
}

base::Vector ModelBlocks::inputs() {
  if (torch::GradMode::is_enabled()) worker_.begin_pass();
  if (samples().empty()) return {};
  return returned(worker_.model_.net.prepared(worker_.inputs_));
}

/// Labels and tokens travel in the type of the weights, as the tokens of the input do.
base::Vector ModelBlocks::targets() {
  if (samples().empty()) return {};
  targets_ = worker_.targets_.to(worker_.inputs_.scalar_type()).contiguous();
  return nn::memory_of(targets_);
}

void ModelBlocks::begin_gradients(int block) {
  chain_.begin_gradients(block, worker_.model_.loss_scale.scale());
}
void ModelBlocks::end_gradients(int block) { chain_.end_gradients(block); }
void ModelBlocks::discard(int block, methods::Microbatch part) {
  chain_.discard(block, part.number);
}

base::Vector ModelBlocks::forward(int block, methods::Microbatch part, base::Vector input) {
  const at::Tensor x = tensor_of(input, part.samples.size(), std::size_t(block));
  if (!torch::GradMode::is_enabled()) return returned(chain_.forward(block, x));
  const ModelWorker::Parts& parts = worker_.parts_;
  const auto span = parts.phases.enter(Phase::forward, staged(held(), std::size_t(block), part));
  const nn::Lowered lowered(parts.model.precision);
  parts.model.net.set_noise({worker_.progress_.seed, worker_.progress_.step, part.samples});
  return returned(chain_.forward(block, x, part.number));
}

base::Vector ModelBlocks::loss(methods::Microbatch part, base::Vector output, base::Vector targets,
                               double weight) {
  const ModelWorker::Parts& parts = worker_.parts_;
  const auto span =
      parts.phases.enter(Phase::forward, staged(held(), worker_.layout().blocks.size() - 1, part));
  const at::Tensor outputs = tensor_of(output, part.samples.size(), worker_.layout().blocks.size())
                                 .detach()
                                 .requires_grad_();
  std::vector<std::int64_t> shape = worker_.targets_.sizes().vec();
  shape.front() = outputs.size(0);
  const at::Tensor wanted = nn::view(targets, shape).to(worker_.targets_.scalar_type());
  const at::Tensor loss = [&] {
    const nn::Lowered lowered(parts.model.precision);
    // The task may do more with the net's output, such as masking it.
    return worker_.loss_of(
        parts.task.outputs(worker_.inputs_,
                           [&](const at::Tensor&) -> const at::Tensor& { return outputs; }),
        wanted);
  }();
  loss.backward(at::scalar_tensor(weight * parts.model.loss_scale.scale(), loss.options()));
  const base::Vector gradient = returned(outputs.grad());
  loss_gradients_[part.number] = result_;
  return gradient;
}

base::Vector ModelBlocks::backward(int block, methods::Microbatch part, base::Vector gradient,
                                   schedule::Pass pass) {
  base::ensure(pass == schedule::Pass::backward, "the trainer refuses split backward passes");
  if (!worker_.layout().blocks[std::size_t(block)].has_backward()) return {};
  const auto span =
      worker_.parts_.phases.enter(Phase::backward, staged(held(), std::size_t(block), part));
  std::vector<std::string> missing;
  const at::Tensor of_input =
      chain_.backward(block, tensor_of(gradient, part.samples.size(), std::size_t(block) + 1),
                      missing, part.number);
  loss_gradients_.erase(part.number);
  worker_.check_gradients(missing);
  return of_input.defined() ? returned(of_input) : base::Vector();
}

}  // namespace parajoule::train

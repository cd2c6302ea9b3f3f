#include "training/train/model_blocks.h"

#include <torch/torch.h>

#include "training/train/worker.h"

namespace parajoule::train {

ModelBlocks::ModelBlocks(ModelWorker& worker)
    : worker_(worker),
      chain_(worker.parts_.net, worker.layout()),
      samples_of_(worker.layout().blocks.size()) {}

const methods::Held& ModelBlocks::held() const { return worker_.parts_.held; }
methods::Samples ModelBlocks::samples() const { return worker_.indices_; }

void ModelBlocks::bind(int block, methods::Parameters memory) {
  chain_.bind(block, memory.weights, memory.gradients);
}

base::Vector ModelBlocks::returned(const at::Tensor& result) {
  const bool as_it_is = result.dim() > 2 && result.is_non_overlapping_and_dense();
  result_ = as_it_is ? result : result.contiguous();
  return nn::memory_of(result_);
}

at::Tensor ModelBlocks::tensor_of(base::Vector values, std::size_t samples) const {
  if (result_.defined() && values.data() == result_.data_ptr()) return result_;
  return nn::view(values, {std::int64_t(samples), std::int64_t(values.count() / samples)});
}

at::Tensor ModelBlocks::evaluate(methods::Driver& driver, const at::Tensor& inputs) {
  worker_.inputs_ = inputs;
  worker_.indices_.assign(inputs.defined() ? std::size_t(inputs.size(0)) : 0, 0);
  const base::Vector outputs = driver.forward();
  return inputs.defined() ? tensor_of(outputs, samples().size()) : at::Tensor();
}

base::Vector ModelBlocks::inputs() {
  if (torch::GradMode::is_enabled()) worker_.begin_pass();
  if (samples().empty()) return {};
  return returned(worker_.parts_.net.prepared(worker_.inputs_));
}

base::Vector ModelBlocks::forward(int block, methods::Samples samples, base::Vector input) {
  const at::Tensor x = tensor_of(input, samples.size());
  if (!torch::GradMode::is_enabled()) return returned(chain_.forward(block, x));
  const ModelWorker::Parts& parts = worker_.parts_;
  const auto span = parts.phases.enter(Phase::forward);
  const nn::Lowered lowered(parts.precision);
  parts.net.set_noise({worker_.progress_.seed, worker_.progress_.step, samples});
  samples_of_[std::size_t(block)] = samples.size();
  return returned(chain_.forward(block, x, parts.loss_scale.scale()));
}

base::Vector ModelBlocks::loss(base::Vector output, double weight) {
  const ModelWorker::Parts& parts = worker_.parts_;
  const auto span = parts.phases.enter(Phase::forward);
  const at::Tensor outputs = tensor_of(output, samples().size()).detach().requires_grad_();
  const at::Tensor loss = [&] {
    const nn::Lowered lowered(parts.precision);
    // The task may do more with the net's output, such as masking it.
    return worker_.loss_of(parts.task.outputs(
        worker_.inputs_, [&](const at::Tensor&) -> const at::Tensor& { return outputs; }));
  }();
  loss.backward(at::scalar_tensor(weight * parts.loss_scale.scale(), loss.options()));
  return returned(outputs.grad());
}

base::Vector ModelBlocks::backward(int block, base::Vector gradient) {
  const auto span = worker_.parts_.phases.enter(Phase::backward);
  std::vector<std::string> missing;
  const at::Tensor of_input =
      chain_.backward(block, tensor_of(gradient, samples_of_[std::size_t(block)]), missing);
  worker_.check_gradients(missing);
  return block == 0 ? base::Vector() : returned(of_input);
}

}  // namespace parajoule::train

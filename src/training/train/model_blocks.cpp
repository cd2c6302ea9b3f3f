#include "training/train/model_blocks.h"

#include "base/error.h"
#include "training/nn/libtorch.h"
#include "training/train/worker.h"

namespace parajoule::train {
namespace {

std::optional<Phases::Part> staged(const methods::Held& held, std::size_t block,
                                   methods::Microbatch part) {
  if (held.stages.size() < 2) return {};
  return Phases::Part{int(methods::stage_of(block, held.stages)), part.number,
                      std::ssize(part.samples)};
}

}  // namespace

ModelBlocks::ModelBlocks(ModelWorker& worker)
    : worker_(worker), chain_(worker.parts_.net, worker.layout()) {}

const methods::Held& ModelBlocks::held() const { return worker_.parts_.held; }
methods::Samples ModelBlocks::samples() const { return worker_.indices_; }

void ModelBlocks::bind(int block, methods::Parameters memory) {
  chain_.bind(block, memory.weights, memory.gradients);
}

base::Vector ModelBlocks::returned(const at::Tensor& result) {
  const bool channels_last =
      result.dim() == 4 && worker_.parts_.net.order() == nn::Order::channels_last;
  result_ = result.contiguous(channels_last ? at::MemoryFormat::ChannelsLast
                                            : at::MemoryFormat::Contiguous);
  return nn::memory_of(result_);
}

at::Tensor ModelBlocks::tensor_of(base::Vector values, std::size_t samples,
                                  std::size_t block) const {
  if (result_.defined() && values.data() == result_.data_ptr()) return result_;
  const nn::Input& input = worker_.parts_.net.input();
  std::vector shape{std::int64_t(values.count() / samples)};
  if (!held().stages.empty())
    shape = block == 0 ? std::vector{input.channels, input.height, input.width}
                       : worker_.layout().blocks[block - 1].shape;
  shape.insert(shape.begin(), std::int64_t(samples));
  return nn::view(values, shape, worker_.parts_.net.order());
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
  return returned(worker_.parts_.net.prepared(worker_.inputs_));
}

/// Labels and tokens travel in the type of the weights, as the tokens of the input do.
base::Vector ModelBlocks::targets() {
  if (samples().empty()) return {};
  targets_ = worker_.targets_.to(worker_.inputs_.scalar_type()).contiguous();
  return nn::memory_of(targets_);
}

void ModelBlocks::begin_gradients(int block) {
  chain_.begin_gradients(block, worker_.parts_.loss_scale.scale());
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
  const nn::Lowered lowered(parts.precision);
  parts.net.set_noise({worker_.progress_.seed, worker_.progress_.step, part.samples});
  return returned(chain_.forward(block, x, part.number));
}

base::Vector ModelBlocks::loss(methods::Microbatch part, base::Vector output, base::Vector targets,
                               double weight) {
  const ModelWorker::Parts& parts = worker_.parts_;
  const auto span =
      parts.phases.enter(Phase::forward, staged(held(), parts.layout.blocks.size() - 1, part));
  const at::Tensor outputs =
      tensor_of(output, part.samples.size(), parts.layout.blocks.size()).detach().requires_grad_();
  std::vector<std::int64_t> shape = worker_.targets_.sizes().vec();
  shape.front() = outputs.size(0);
  const at::Tensor wanted = nn::view(targets, shape).to(worker_.targets_.scalar_type());
  const at::Tensor loss = [&] {
    const nn::Lowered lowered(parts.precision);
    // The task may do more with the net's output, such as masking it.
    return worker_.loss_of(
        parts.task.outputs(worker_.inputs_,
                           [&](const at::Tensor&) -> const at::Tensor& { return outputs; }),
        wanted);
  }();
  loss.backward(at::scalar_tensor(weight * parts.loss_scale.scale(), loss.options()));
  const base::Vector gradient = returned(outputs.grad());
  loss_gradients_[part.number] = result_;
  return gradient;
}

base::Vector ModelBlocks::backward(int block, methods::Microbatch part, base::Vector gradient,
                                   schedule::Pass pass) {
  base::ensure(pass == schedule::Pass::backward, "the trainer refuses split backward passes");
  const auto span =
      worker_.parts_.phases.enter(Phase::backward, staged(held(), std::size_t(block), part));
  std::vector<std::string> missing;
  const at::Tensor of_input =
      chain_.backward(block, tensor_of(gradient, part.samples.size(), std::size_t(block) + 1),
                      missing, part.number);
  loss_gradients_.erase(part.number);
  worker_.check_gradients(missing);
  return block == 0 ? base::Vector() : returned(of_input);
}

}  // namespace parajoule::train

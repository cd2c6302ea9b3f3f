#include "training/train/pass_times.h"

#include <algorithm>
#include <numeric>
#include <span>
#include <string>
#include <utility>

#include "base/error.h"
#include "training/nn/forecast.h"
#include "training/nn/initialise.h"
#include "training/nn/libtorch.h"
#include "training/nn/loss_scale.h"
#include "training/train/model_state.h"

namespace parajoule::train {
namespace {

std::unique_ptr<nn::Task> task_without_data(const PassTimer::Options& options,
                                            const nn::Input& input) {
  if (options.output == nn::Output::classes) return nn::classification(int(options.outputs));
  if (options.output == nn::Output::tokens) return nn::next_token();
  nn::Fields fields;
  fields.variables.resize(std::size_t(options.outputs));
  fields.latitudes.resize(std::size_t(input.height));
  fields.width = input.width;
  fields.mask.assign(std::size_t(options.outputs * input.height * input.width), 1);
  fields.climatology.resize(fields.mask.size());
  return nn::forecast(std::move(fields), 1);
}

std::vector<double> medians_by_block(const std::vector<PassTimes>& passes,
                                     std::vector<double> PassTimes::* direction) {
  std::vector<double> medians;
  for (std::size_t block = 0; block < passes.front().forward.size(); ++block) {
    std::vector<double> times;
    for (const PassTimes& pass : passes) times.push_back((pass.*direction)[block]);
    std::ranges::sort(times);
    medians.push_back((times[(times.size() - 1) / 2] + times[times.size() / 2]) / 2);
  }
  return medians;
}

void divide_among(std::span<layout::LayerProfile> layers, double forward, double backward) {
  const auto outputs = [](const layout::LayerProfile& layer) {
    return double(c10::multiply_integers(layer.shape));
  };
  double forward_work = 0, backward_work = 0;
  for (const layout::LayerProfile& layer : layers) {
    forward_work += double(layer.forward_flops) + outputs(layer);
    backward_work += double(layer.backward_flops) + outputs(layer);
  }
  for (layout::LayerProfile& layer : layers) {
    const double own = outputs(layer);
    layer.forward_seconds.push_back(forward * (double(layer.forward_flops) + own) / forward_work);
    layer.backward_seconds.push_back(backward * (double(layer.backward_flops) + own) /
                                     backward_work);
  }
}

}  // namespace

PassTimer::PassTimer(comm::Communicator& world, nn::Net& net, Options options)
    : world_(world),
      net_(net),
      options_(std::move(options)),
      layout_(nn::layout_of(net)),
      chain_(net, layout_),
      task_(task_without_data(options_, net.input())),
      loss_scale_(nn::LossScale(options_.precision).scale()) {
  const nn::Replica replica = allocate_replica(world, layout_, nn::element_of(options_.precision));
  nn::bind_buffers(net, replica.buffers);
  for (int block = 0; block < std::ssize(layout_.blocks); ++block) {
    const base::Range range = layout_.blocks[std::size_t(block)].range;
    chain_.bind(block, replica.weights[range], replica.gradients[range]);
  }
  nn::initialise(net, 0);
  net.train();
}

PassTimes PassTimer::measure(std::int64_t batch_size) {
  const BatchTensors batch = random_batch(batch_size);
  pass(batch);
  std::vector<PassTimes> passes;
  const base::Seconds end = options_.clock() + options_.duration;
  while (world_.maximum((end - options_.clock()).count()) > 0 || passes.size() < 3)
    passes.push_back(pass(batch));
  PassTimes times{medians_by_block(passes, &PassTimes::forward),
                  medians_by_block(passes, &PassTimes::backward)};
  world_.mean(base::Vector(std::span(times.forward)));
  world_.mean(base::Vector(std::span(times.backward)));
  return times;
}

BatchTensors PassTimer::random_batch(std::int64_t size) const {
  const auto [channels, height, width] = net_.input();
  const std::int64_t outputs = options_.outputs;
  if (options_.output == nn::Output::tokens)
    return {net_.prepared(at::randint(outputs, {size, channels, height, width}, at::kLong)),
            at::randint(outputs, {size, width}, at::kLong)};
  const at::Tensor inputs = net_.prepared(at::randn({size, channels, height, width}));
  if (options_.output == nn::Output::classes)
    return {inputs, at::randint(outputs, {size}, at::kLong)};
  return {inputs, at::randn({size, outputs, height, width}, inputs.options())};
}

PassTimes PassTimer::pass(const BatchTensors& batch) {
  const int blocks = int(layout_.blocks.size());
  std::vector<std::int64_t> samples(std::size_t(batch.inputs.size(0)));
  std::iota(samples.begin(), samples.end(), 0);
  net_.set_noise({.samples = samples});
  for (int block = 0; block < blocks; ++block) chain_.begin_gradients(block, loss_scale_);
  base::Seconds latest = options_.clock();
  const auto lap = [&] {
    const base::Seconds begin = std::exchange(latest, options_.clock());
    return (latest - begin).count();
  };
  PassTimes times;
  at::Tensor x = batch.inputs;
  for (int block = 0; block < blocks; ++block) {
    const nn::Lowered lowered(options_.precision);
    x = dense(chain_.forward(block, x));
    times.forward.push_back(lap());
  }
  x = loss_gradient(x, batch.targets);
  times.forward.back() += lap();
  std::vector<std::string> missing;
  for (int block = blocks - 1; block >= 0; --block) {
    x = chain_.backward(block, dense(x), missing);
    chain_.end_gradients(block);
    times.backward.push_back(lap());
  }
  base::ensure(missing.empty(), "a timed pass computes every gradient");
  std::ranges::reverse(times.backward);
  return times;
}

at::Tensor PassTimer::loss_gradient(const at::Tensor& output, const at::Tensor& targets) const {
  const at::Tensor outputs = output.detach().requires_grad_();
  const at::Tensor loss = [&] {
    const nn::Lowered lowered(options_.precision);
    task_->wrong(outputs, targets);  // A training counts its errors in every pass.
    return task_->loss(outputs, targets);
  }();
  loss.backward(at::scalar_tensor(loss_scale_, loss.options()));
  return outputs.grad();
}

at::Tensor PassTimer::dense(const at::Tensor& values) const {
  const bool channels_last = values.dim() == 4 && net_.order() == nn::Order::channels_last;
  return values.contiguous(channels_last ? at::MemoryFormat::ChannelsLast
                                         : at::MemoryFormat::Contiguous);
}

void append_times(layout::Profile& profile, const PassTimes& times) {
  constexpr auto joined = &layout::LayerProfile::joined;
  base::ensure(std::ranges::count(profile.layers, false, joined) == std::ssize(times.forward),
               "each block of a profile has a time");
  auto first = profile.layers.begin();
  for (std::size_t block = 0; block < times.forward.size(); ++block) {
    const auto end = std::ranges::find(first + 1, profile.layers.end(), false, joined);
    divide_among({first, end}, times.forward[block], times.backward[block]);
    first = end;
  }
}

}  // namespace parajoule::train

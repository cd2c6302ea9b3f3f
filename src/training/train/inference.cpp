#include "training/train/inference.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <map>
#include <numeric>
#include <span>
#include <sstream>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/archive.h"
#include "base/error.h"
#include "base/seed.h"
#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/comm/solo.h"
#include "runs/experiment/collected.h"
#include "training/data/appearance.h"
#include "training/data/catalog.h"
#include "training/data/image_files.h"
#include "training/data/loader.h"
#include "training/data/order.h"
#include "training/nn/archived.h"
#include "training/nn/catalog.h"
#include "training/nn/chain.h"
#include "training/nn/gpt2.h"
#include "training/nn/libtorch.h"
#include "training/nn/precision.h"
#include "training/nn/replica.h"
#include "training/train/convolutions.h"
#include "training/train/evaluation.h"
#include "training/train/job.h"
#include "training/train/learnt.h"
#include "training/train/preparation.h"
#include "training/train/pretrained.h"

namespace parajoule::train {
namespace {

/// Each pass reads the weights anew, block by block into the same memory. Only tied blocks stay.
class StreamedNet {
 public:
  /// `net` and `memory` outlive it. Throws as `nn::load`.
  StreamedNet(nn::Net& net, const base::Archive& values, base::Element element,
              comm::Communicator& memory);

  /// Gradients must be switched off.
  at::Tensor forward(const at::Tensor& inputs);

 private:
  void read(std::size_t block);

  nn::Net& net_;
  layout::Layout layout_;
  nn::Chain chain_;
  base::Archive::Entry weights_;
  std::vector<base::Vector> blocks_;
};

StreamedNet::StreamedNet(nn::Net& net, const base::Archive& values, base::Element element,
                         comm::Communicator& memory)
    : net_(net),
      layout_(nn::layout_of(net)),
      chain_(net, layout_),
      weights_(nn::flat_weights(values, layout_, net.order(), element)) {
  nn::bind_buffers(net, memory.allocate(element, layout_.buffer_count()));
  nn::load_buffers(net, values);
  std::size_t largest = 0;
  for (const layout::Block& block : layout_.blocks)
    if (!block.tied) largest = std::max(largest, block.range.size());
  const base::Vector common = memory.allocate(element, largest);
  for (const layout::Block& block : layout_.blocks) {
    const std::size_t index = blocks_.size(), count = block.range.size();
    blocks_.push_back(block.tied ? memory.allocate(element, count) : common[{0, count}]);
    chain_.bind(int(index), blocks_.back(), {});
    if (block.tied) read(index);
  }
}

void StreamedNet::read(std::size_t block) {
  weights_.read(layout_.blocks[block].range.begin * base::bytes_of(weights_.element),
                {static_cast<std::byte*>(blocks_[block].data()), blocks_[block].bytes()});
}

at::Tensor StreamedNet::forward(const at::Tensor& inputs) {
  at::Tensor x = net_.prepared(inputs);
  for (std::size_t block = 0; block < blocks_.size(); ++block) {
    if (!layout_.blocks[block].tied) read(block);
    x = chain_.forward(int(block), x);
  }
  return x;
}

bool classifies(const experiment::Experiment& experiment) {
  return nn::model(experiment.model.name).usual.output == nn::Output::classes;
}

bool on_command_line(const experiment::Experiment& experiment, const std::string& key) {
  const auto row = std::ranges::find(experiment.settings, key, &experiment::Setting::key);
  return row != experiment.settings.end() &&
         row->origin == experiment::name_of(experiment::Origin::command_line);
}

void adopt_preprocessing(Inference& inference, const LearntImages& images) {
  experiment::Choice& set = inference.experiment.data;
  if (images.data_set != set.name)
    refuse_changes(inference, fmt::format("data was {} and is now {}", images.data_set, set.name));
  std::map<std::string, base::Value> values;
  for (const auto& [name, entry] : set.settings.entries())
    if (entry.given) values[name] = entry.value;
  const std::vector<base::Option>& options = data::kind(set.name).options;
  for (const base::Option& option : options) {
    const std::string name(option.name), key = fmt::format("{}.{}", set.name, name);
    const auto stored = images.preprocessing.find(name);
    if (stored == images.preprocessing.end()) continue;
    const std::string now = base::written(set.settings.entries().at(name).value);
    if (now == stored->second) continue;
    if (on_command_line(inference.experiment, key)) {
      inference.warn(fmt::format("using {} = {}; the training had {}", key, now, stored->second));
    } else {
      inference.warn(fmt::format("using {} = {} as in training, not {}", key, stored->second, now));
      values[name] = base::parse(option, set.name, stored->second);
    }
  }
  set.settings = base::Settings(set.name, options, values);
}

/// The experiment's model for the samples of `set`, ready to evaluate.
struct LoadedNet {
  LoadedNet(const Inference& inference, const Weights& weights, const data::Dataset& set)
      : precision(nn::precision(inference.experiment.precision)),
        net(make_net(inference.experiment.model, set)) {
    const base::Archive values =
        weights.pretrained
            ? fit(weights, net, {inference.weights, nn::element_of(precision)}).values
            : weights.values;
    try {
      if (weights.split) {
        streamed.emplace(net, values, nn::element_of(precision), world);
      } else {
        nn::bind(net, allocate_replica(world, nn::layout_of(net), nn::element_of(precision)));
        nn::load(net, values);
      }
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::input) throw;
      refuse_changes(inference, "its weights do not fit this model, sample size or precision");
    }
    if (inference.experiment.convolutions != "libtorch" &&
        nn::can_choose_convolutions(net, precision))
      nn::use_convolutions(
          net, restored_convolutions(nn::convolutions_of(net, 1), weights.convolutions));
    net.evaluate();
  }

  at::Tensor forward(const at::Tensor& inputs) {
    return streamed ? streamed->forward(inputs) : net.forward(inputs);
  }

  /// (N, classes) float64.
  at::Tensor probabilities(const data::Loader::Batch& batch) {
    const torch::NoGradGuard no_gradients;
    const nn::Lowered lowered(precision);
    const at::Tensor inputs =
        tensors(batch, axes_of(net), net.input(), nn::element_of(precision)).inputs;
    return forward(inputs).to(at::kDouble).softmax(1).contiguous();
  }

  comm::Solo world;
  nn::Precision precision;
  nn::Net net;  ///< It lacks its weights if they are streamed, so passes go through `forward`.
  std::optional<StreamedNet> streamed;
};

std::vector<Classified::Class> most_probable(std::span<const double> probabilities,
                                             const std::vector<std::string>& names,
                                             std::int64_t top) {
  std::vector<std::size_t> order(names.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [&](std::size_t i) { return std::pair(-probabilities[i], i); });
  order.resize(std::min(order.size(), std::size_t(top)));
  std::vector<Classified::Class> classes;
  for (const std::size_t i : order)
    classes.push_back({std::int64_t(i), names[i], probabilities[i]});
  return classes;
}

void warn_of_repairs(const Inference& inference, std::int64_t repairs) {
  if (repairs > 0)
    inference.warn(
        fmt::format("some images are damaged but readable (repairs by the decoder: {})", repairs));
}

[[noreturn]] void refuse_prompt(const std::string& why) {
  throw base::Error(base::Fault::usage, "--prompt: " + why);
}

std::vector<std::int64_t> prompt_tokens(const std::string& prompt, const LearntText& learnt) {
  std::vector<std::int64_t> tokens;
  if (learnt.bytes)
    for (const char byte : prompt.empty() ? "\n" : prompt) tokens.push_back(std::uint8_t(byte));
  else
    tokens = token_numbers(prompt);
  if (tokens.empty())
    refuse_prompt(
        "this model was trained on tokens, so give a text and its --tokenizer, or their numbers: "
        "--prompt \"464 3290\"");
  for (const std::int64_t token : tokens)
    if (token < 0 || token >= learnt.vocabulary)
      refuse_prompt(
          fmt::format("token {} is outside the vocabulary of {}", token, learnt.vocabulary));
  return tokens;
}

/// The largest logit plus Gumbel noise is distributed as the softmax.
std::int64_t drawn_token(std::vector<double> logits, double temperature, base::Stream& stream) {
  if (temperature > 0)
    for (double& logit : logits) logit -= temperature * std::log(-std::log(stream.uniform()));
  return std::ranges::max_element(logits) - logits.begin();
}

}  // namespace

Weights adopt_weights(Inference& inference) {
  Weights weights = open_weights(inference.weights, inference.experiment);
  refuse_changes(inference, difference(weights.learnt, learnt_by(inference.experiment.model)));
  need_normalisation(inference.weights, inference.experiment);
  if (const auto images = learnt_images(weights.learnt))
    adopt_preprocessing(inference, *images);
  else if (!weights.pretrained && classifies(inference.experiment))
    inference.warn(
        fmt::format("{} does not store image size and normalisation; using those of the experiment",
                    inference.weights.string()));
  return weights;
}

LearntImages images_for(const Inference& inference, const Weights& weights) {
  if (auto stored = learnt_images(weights.learnt)) return std::move(*stored);
  const experiment::Choice& set = inference.experiment.data;
  const auto pictures = data::kind(set.name).pictures(set.settings, data::Split::validation);
  refuse_changes(inference, difference(weights.learnt, learnt_by(inference.experiment, *pictures)));
  return {.data_set = set.name,
          .shape = pictures->shape(),
          .classes = pictures->class_names(),
          .preprocessing = {}};
}

Validated evaluate(Inference inference) {
  Weights weights = adopt_weights(inference);
  const experiment::Experiment& e = inference.experiment;
  need_same_vocabulary(inference.weights, e);
  const auto set = open_data(e, data::Split::validation);
  data::need_visible(*set);
  if (nn::model(e.model.name).usual.output != objective_of(*set)->output())
    refuse_changes(inference, fmt::format("data = {} does not fit the model", e.data.name));
  const base::Archive now = learnt_by(e, *set);
  refuse_changes(inference, difference(weights.learnt, now));
  for (const std::string& line : match_classes(weights, now)) inference.warn(line);
  if (!classifies(e) && !weights.pretrained && !unchanged(weights.learnt, now))
    refuse_changes(inference, "the grid or the mean and standard deviation of the data differ");
  for (const std::string& line : data::appearance_warnings(*set)) inference.warn(line);
  LoadedNet loaded(inference, weights, *set);
  const auto task = objective_of(*set)->task();
  Evaluation evaluation(loaded.world, *set, *task,
                        evaluation_options(e, weights.epoch, loaded.net, loaded.precision));
  Validated found;
  std::int64_t repairs = 0;
  const auto taken = [&](const data::Loader::Batch& batch) {
    found.samples += batch.count;
    found.skipped += std::int64_t(batch.bad.size());
    repairs += batch.warnings;
    for (const data::Loader::Bad& bad : batch.bad) inference.warn("skipped " + bad.why);
  };
  const auto scores =
      evaluation.run(loaded.net, {.interrupted = [] { return false; }, .taken = taken},
                     [&](const at::Tensor& x) { return x.defined() ? loaded.forward(x) : x; });
  if (!scores || found.samples == 0)
    throw base::Error(base::Fault::input, "the validation set has no sample that can be read");
  found.metrics = shown("validation", task->metrics(), *scores);
  need_number(inference, found.metrics.front().value);
  warn_of_repairs(inference, repairs);
  return found;
}

void refuse_changes(const Inference& inference, const std::string& changed) {
  if (changed.empty()) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("{}: was trained with other settings: {}; give those of its "
                                "training with --set, or choose another run with --from",
                                inference.weights.string(), changed));
}

void need_number(const Inference& inference, double value) {
  if (std::isfinite(value)) return;
  throw base::Error(
      base::Fault::not_a_number,
      fmt::format("{}: the model's output is not a number; its training may have diverged",
                  inference.weights.string()));
}

void need_classifier(const experiment::Experiment& experiment) {
  if (classifies(experiment)) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("model = {}: does not classify images; for weather, use `parajoule "
                                "forecast`, for text `parajoule generate`",
                                experiment.model.name));
}

std::vector<Classified> classify(Inference inference,
                                 const std::vector<std::filesystem::path>& files,
                                 std::int64_t top) {
  const Weights weights = adopt_weights(inference);
  const experiment::Experiment& e = inference.experiment;
  const LearntImages learnt = images_for(inference, weights);
  const std::size_t classes = learnt.classes.size();
  const data::ImageFiles images(files,
                                data::Preprocessing::of(e.data.name, e.data.settings, learnt.shape),
                                std::int64_t(classes));
  LoadedNet loaded(inference, weights, images);
  data::Loader loader(images, data::evaluation_pass(images.size(), e.evaluation_batch_size, 0, 1),
                      {.view = {.axes = axes_of(loaded.net)},
                       .threads = e.loader_threads,
                       .on_bad_sample = data::OnBadSample::skip});
  std::vector<Classified> found;
  for (const auto& file : files) found.push_back({.file = file, .classes = {}, .error = {}});
  std::int64_t repairs = 0;
  while (loader.remaining() > 0) {
    const data::Loader::Batch batch = loader.take();
    for (const data::Loader::Bad& bad : batch.bad) found[std::size_t(bad.index)].error = bad.why;
    if (batch.count == 0) continue;
    repairs += batch.warnings;
    const at::Tensor all = loaded.probabilities(batch);
    need_number(inference, all.sum().item<double>());
    for (std::size_t i = 0; i < std::size_t(batch.count); ++i)
      found[std::size_t(batch.indices[i])].classes =
          most_probable({all.data_ptr<double>() + i * classes, classes}, learnt.classes, top);
  }
  images.need_visible();
  for (const std::string& line : images.warnings()) inference.warn(line);
  warn_of_repairs(inference, repairs);
  return found;
}

std::vector<std::int64_t> token_numbers(std::string prompt) {
  constexpr std::string_view of_lists = "[,]";
  std::ranges::replace_if(prompt, [&](char c) { return of_lists.contains(c); }, ' ');
  std::vector<std::int64_t> tokens;
  std::istringstream words(prompt);
  for (std::string word; words >> word;) {
    const char* const end = word.data() + word.size();
    const auto read = std::from_chars(word.data(), end, tokens.emplace_back());
    if (read.ec != std::errc{} || read.ptr != end) return {};
  }
  return tokens;
}

void need_decoder(const experiment::Experiment& experiment) {
  if (nn::model(experiment.model.name).usual.output == nn::Output::tokens) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("model = {}: does not generate text; that needs a trained gpt2",
                                experiment.model.name));
}

Generated generate(const Inference& inference, const Sampling& sampling,
                   const std::function<void(std::span<const double>)>& drawn_from) {
  const experiment::Choice& model = inference.experiment.model;
  const Weights weights = open_weights(inference.weights, inference.experiment);
  refuse_changes(inference, difference(weights.learnt, learnt_by(model)));
  const LearntText learnt = learnt_text(weights.learnt);
  comm::Solo memory;
  nn::Net net = nn::model(model.name).make(model.settings, {}, int(learnt.vocabulary));
  const base::Element element = nn::element_of(nn::precision(inference.experiment.precision));
  const Fitted fitted = fit(weights, net, {inference.weights, element});
  Generated made{learnt.bytes, prompt_tokens(sampling.prompt, learnt)};
  nn::bind_to_values(net, {memory.allocate(element, nn::layout_of(net).parameter_count()), {}, {}});
  nn::load(net, fitted.values);
  net.evaluate();
  base::Stream stream{sampling.seed};
  for (std::int64_t i = 0; i < sampling.tokens; ++i) {
    std::vector<double> logits = nn::next_logits(net, made.tokens);
    need_number(inference, std::reduce(logits.begin(), logits.end()));
    drawn_from(logits);
    if (learnt.bytes && logits.size() > 256) logits.resize(256);
    made.tokens.push_back(drawn_token(std::move(logits), sampling.temperature, stream));
  }
  return made;
}

}  // namespace parajoule::train

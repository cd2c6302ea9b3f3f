// parajoule models: the models, and their counted or measured profiles.

#include <algorithm>
#include <array>
#include <iostream>
#include <map>
#include <sstream>
#include <string_view>

#include <fmt/format.h>

#include "analysis/predict/simulate/profile_file.h"
#include "apps/cli/listing.h"
#include "apps/trainer/as_rank.h"
#include "apps/trainer/commands.h"
#include "base/environment.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/meter/machine.h"
#include "metering/regions/metering.h"
#include "parallel/layout/profile.h"
#include "runs/experiment/wishes.h"
#include "runs/launch/process.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/numbers.h"
#include "training/nn/backend.h"
#include "training/nn/catalog.h"
#include "training/nn/convolution_choice.h"
#include "training/nn/profile.h"
#include "training/train/memory_limits.h"
#include "training/train/pass_times.h"

namespace parajoule::trainer {
namespace {

/// 1x28x28.
std::string shape_of(const nn::Input& input, std::string_view between = "x") {
  return fmt::format("{}{}{}{}{}", input.channels, between, input.height, between, input.width);
}

nn::Input input_in(const std::string& text) {
  std::array<int, 3> sizes{};
  std::istringstream words(text);
  char between = 0;
  words >> sizes[0] >> between >> sizes[1] >> between >> sizes[2];
  const nn::Input input{.channels = sizes[0], .height = sizes[1], .width = sizes[2]};
  if (shape_of(input) != text || std::ranges::min(sizes) < 1 || std::ranges::max(sizes) > 99'999)
    throw base::Error(
        base::Fault::usage,
        fmt::format("--input {}: must be channels x height x width, as in --input 3x224x224",
                    base::shown(text)));
  return input;
}

/// The model that the options of `parajoule models` describe.
struct CountedModel {
  nn::Net net;
  layout::Profile profile;  ///< in float32
  std::int64_t outputs;     ///< classes, fields, or tokens of the vocabulary
  std::string description;  ///< of its options and samples
};

/// Throws Error{usage}.
CountedModel counted_model(const ProfileWords& words) {
  const nn::Model& model = nn::model(words.name);
  const base::Settings settings = experiment::settings_of(model.name, model.options, words.set);
  const nn::Input input = words.input.empty() ? model.usual.input : input_in(words.input);
  std::int64_t outputs = words.classes.value_or(model.usual.outputs);
  nn::Net net = model.make(settings, input, int(outputs));
  if (!words.input.empty() && shape_of(input) != shape_of(net.input()))
    throw base::Error(base::Fault::usage,
                      fmt::format("--input {}: the samples of {} follow from --set context=N",
                                  words.input, model.name));
  const layout::Profile profile = nn::profile_of(net);
  if (model.usual.output == nn::Output::tokens) outputs = profile.layers.back().shape.back();
  std::string options;
  for (const auto& [key, entry] : settings.entries())
    if (entry.given) options += fmt::format("{} = {}, ", key, base::written(entry.value));
  if (options.empty()) options = "its usual options, ";
  return {net, profile, outputs,
          fmt::format("{}samples of {}, {} {}", options, shape_of(net.input(), " x "), outputs,
                      nn::word(model.usual.output))};
}

/// 25557032 -> "25,557,032".
std::string grouped(std::int64_t number) {
  std::string digits = fmt::format("{}", number);
  for (int at = int(digits.size()) - 3; at > 0; at -= 3) digits.insert(std::size_t(at), 1, ',');
  return digits;
}

std::string line_of(const nn::Model& model) {
  const auto total = nn::describe(model).total();
  const std::string shape = fmt::format("{}, {} {}", shape_of(model.usual.input),
                                        model.usual.outputs, nn::word(model.usual.output));
  return fmt::format("{:<11} {:>12} {:>14.3f} {:>15.3f}  {}\n", model.name,
                     grouped(total.parameters), double(total.forward_flops) / 1e9,
                     double(total.backward_flops) / 1e9, shape);
}

/// The options have the values of `--set`, or else their defaults.
std::string shown_model_options(const ProfileWords& words) {
  const nn::Model& model = nn::model(words.name);
  const base::Settings settings = experiment::settings_of(model.name, model.options, words.set);
  std::map<std::string, std::string, std::less<>> given;
  for (const auto& [key, entry] : settings.entries())
    if (entry.given) given.emplace(key, base::written(entry.value));
  std::vector<base::Option> options(model.options.begin(), model.options.end());
  for (base::Option& option : options)
    if (const auto found = given.find(option.name); found != given.end())
      option.fallback = found->second;
  return cli::explained({model.name, model.summary, model.paper, options}, "model");
}

/// The lines are comments, so that the output remains a part of an experiment file.
std::string shown_convolutions(CountedModel model, std::int64_t batch) {
  if (!nn::has_convolutions(model.net)) return "";
  std::string text = fmt::format(
      "\n# estimated choice of convolutions on CPUs, for batches of {} and enough memory,\n"
      "# with {}:\n",
      batch, model.description);
  constexpr std::string_view row = "# {:<22} {:>11} {:>8} {:>7} {:>7}  {}\n";
  text += fmt::format(row, "layer", "input", "filters", "kernel", "stride", "algorithm");
  for (const auto& [name, shape, algorithm] :
       nn::fastest_convolutions(nn::convolutions_of(model.net, batch), {}))
    text += fmt::format(row, name, shape_of({shape.in, shape.height, shape.width}), shape.out,
                        shape.kernel, shape.stride, algorithm->name);
  return text;
}

/// `ranks` share the cores of this process.
int timing_threads(const TimingWords& words, int ranks) {
  const int cores = meter::usable_cores();
  const int threads = words.threads.value_or(std::max(1, cores / ranks));
  if (ranks * threads <= cores) return threads;
  throw base::Error(base::Fault::usage,
                    fmt::format("--measure needs a core for each thread (ranks: {}, threads of "
                                "each: {}, cores: {}); lower --ranks or --threads",
                                ranks, threads, cores));
}

/// Returns the bytes that are left.
double require_timing_memory(const CountedModel& model, const TimingWords& words, int ranks) {
  const auto element = double(base::bytes_of(nn::element_of(nn::precision(words.precision))));
  const layout::LayerProfile total = model.profile.total();
  const nn::Input& input = model.net.input();
  const double sample = double(input.channels * input.height * input.width) +
                        double(total.activation_bytes) / sizeof(float);
  // Weights and activations both have gradients.
  const train::MemoryNeed need{.weights = 2 * element * double(total.parameters),
                               .activations = 2 * element * sample * double(words.batch_size)};
  const auto limits = train::memory_limits({ranks, ranks});
  for (const train::MemoryLimit& limit : limits)
    if (limit.counted(need) > limit.bytes)
      throw base::Error(
          base::Fault::environment,
          fmt::format("--batch-size {}: each rank needs about {}, but {} leaves it {}; measure a "
                      "smaller batch or model, or count the operations with --profile",
                      words.batch_size, terminal::amount(limit.counted(need), "B"), limit.name,
                      terminal::amount(limit.bytes, "B")));
  return train::memory_left(limits, need);
}

layout::Profile timed_profile(comm::Communicator& world, CountedModel& model, nn::Output output,
                              const TimingWords& words) {
  double left = 0;
  const int ranks = world.size() / world.nodes().count();
  together(world, [&] { left = require_timing_memory(model, words, ranks); });
  const nn::Precision precision = nn::precision(words.precision);
  layout::Profile profile = model.profile;
  for (layout::LayerProfile& layer : profile.layers) {
    if (precision == nn::Precision::float64)
      layer.activation_bytes *= 2;
    else if (precision != nn::Precision::float32)
      layer.activation_bytes /= 2;
  }
  std::vector<std::int64_t> sizes;
  for (std::int64_t size = 1; size < words.batch_size; size *= 2) sizes.push_back(size);
  sizes.push_back(words.batch_size);
  profile.measured =
      layout::Measurement{meter::machine({}).processor, "cpu", words.precision, sizes};
  const nn::WorkspaceLimit limit{.bytes = world.minimum(left),
                                 .element = nn::element_of(precision),
                                 .threads = nn::backend().threads};
  train::PassTimer timer(world, model.net, {output, model.outputs, precision, regions::now});
  for (const std::int64_t size : sizes) {
    if (world.rank() == 0)
      std::cerr << fmt::format("parajoule: measuring batch size {} of {}\n", size, sizes.back());
    if (nn::can_choose_convolutions(model.net, precision))
      nn::use_convolutions(model.net,
                           nn::fastest_convolutions(nn::convolutions_of(model.net, size), limit));
    train::append_times(profile, timer.measure(size));
  }
  return profile;
}

void time_as_rank(comm::Communicator& world, const ProfileWords& wanted, const TimingWords& words) {
  const int sharing = ranks_on_own_cores(world), ranks = world.size() / world.nodes().count();
  std::optional<CountedModel> model;
  together(world, [&] {
    if (words.ranks.value_or(ranks) != ranks)
      throw base::Error(base::Fault::usage,
                        fmt::format("--ranks {}: the ranks were started already, {} on each node; "
                                    "leave --ranks out",
                                    *words.ranks, ranks));
    nn::use_threads(timing_threads(words, sharing));
    nn::keep_memory();
    model.emplace(counted_model(wanted));
  });
  const layout::Profile profile =
      timed_profile(world, model.value(), nn::model(wanted.name).usual.output, words);
  const nn::Backend backend = nn::backend();
  const std::string source = fmt::format(
      "measured by parajoule models {} --measure --ranks {} --threads {}: {}, {}, libtorch {}",
      wanted.name, ranks, backend.threads, model->description, words.precision, backend.torch);
  if (world.rank() == 0) std::cout << simulate::written(profile, wanted.name, source);
}

}  // namespace

std::string shown_models(const ProfileWords& words, std::int64_t batch) {
  if (!words.name.empty()) {
    const std::string options = shown_model_options(words);
    return options + shown_convolutions(counted_model(words), batch);
  }
  std::string text = fmt::format("{:<11} {:>12} {:>14} {:>15}  {}\n", "model", "parameters",
                                 "GFLOP forward", "GFLOP backward", "per sample of");
  for (const nn::Model& model : nn::models()) text += line_of(model);
  return text + "GFLOP: 1e9 operations; a multiply-add counts as two\n";
}

std::string model_profile(const ProfileWords& words) {
  const CountedModel model = counted_model(words);
  const std::string source = fmt::format("counted by parajoule models {} --profile: {}, float32",
                                         words.name, model.description);
  return simulate::written(model.profile, words.name, source);
}

void print_measured_profile(const ProfileWords& model, const TimingWords& words) {
  if (const int ranks = words.ranks.value_or(1);
      ranks > 1 && !launch::place_in(base::environment)) {
    const std::string threads = std::to_string(timing_threads(words, ranks));
    const launch::LaunchFacts facts{
        .ranks = ranks,
        .ranks_on_node = ranks,
        .node_cores = meter::usable_cores(),
        .environment = {{"OPENBLAS_NUM_THREADS", threads}, {"OMP_NUM_THREADS", threads}}};
    launch::become(launch::starter(facts, words.again));
  }
  as_rank({}, [&](comm::Communicator& world) { time_as_rank(world, model, words); });
}

}  // namespace parajoule::trainer

#include "apps/cli/rehearsal_request.h"

#include <algorithm>
#include <cmath>
#include <memory>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/simulate/peak_memory.h"
#include "analysis/simulate/profile_file.h"
#include "apps/cli/installed_files.h"
#include "apps/cli/rehearsal_wishes.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/optimize/catalog.h"
#include "parallel/optimize/learning_rate.h"
#include "training/data/known_size.h"
#include "training/data/subset.h"
#include "runs/experiment/collected.h"
#include "runs/experiment/method_settings.h"
#include "runs/experiment/scaled_momentum.h"
#include "runs/experiment/top_settings.h"
#include "runs/experiment/wishes.h"

namespace parajoule::cli {
namespace {

/// How many vectors the optimizer keeps, by making one of a single number.
double state_vectors(const std::string& name, const base::Settings& settings) {
  layout::Layout layout;
  layout.parameters.push_back({.name = "w", .shape = {1, 1}, .range = {0, 1}});
  int vectors = 0;
  std::vector<double> numbers(16, 0.0);
  optimize::optimizer(name).make(settings, layout, [&](std::size_t count) {
    ++vectors;
    return base::Vector(numbers.data(), std::min(count, numbers.size()), base::Element::float64);
  });
  return vectors;
}

/// The formula of two levels is that of halving and doubling among the nodes.
void check_leaders(const base::Settings& sum) {
  const auto leaders = sum.entries().find("leaders");
  if (leaders == sum.entries().end()) return;
  const std::string name = base::written(leaders->second.value);
  if (name != "halving_doubling")
    throw base::Error(
        base::Fault::usage,
        fmt::format(
            "hierarchical.leaders = {}: a simulation supports only halving_doubling between nodes",
            name));
}

base::Settings options_of(const std::string& name, const experiment::Collected& collected,
                          const experiment::Vocabulary& words) {
  return {name, words.alternative(name)->options, collected.values(name)};
}

void add_settings(std::vector<store::Setting>& rows, const std::string& table,
                  const base::Settings& settings) {
  for (const auto& [key, entry] : settings.entries()) {
    if (table.empty() && key == "slow") continue;
    rows.push_back({.key = table.empty() ? key : table + "." + key,
                    .value = base::written(entry.value),
                    .origin = entry.given ? "given" : "default"});
  }
}

/// The options of a compression are left out, because they have a table of their own.
void add_method_settings(std::vector<store::Setting>& rows, const simulate::Rehearsal& rehearsal) {
  add_settings(rows, rehearsal.strategy, rehearsal.options);
  if (!methods::method(rehearsal.strategy).offers("compression")) return;
  for (const base::Option& option : methods::compression_addon().options)
    std::erase_if(rows, [&](const store::Setting& row) {
      return row.key == fmt::format("{}.{}", rehearsal.strategy, option.name);
    });
}

/// The learning rate of a training in which the loss does not fall, by the position in epochs.
class Rates {
 public:
  Rates(std::string name, base::Settings settings, const optimize::LearningRate::Options& options)
      : name_(std::move(name)), settings_(std::move(settings)), options_(options) {}

  /// Quick for positions that come one after the other.
  double operator()(double position) {
    constexpr std::int64_t samples = 1'000'000;  // of an epoch: any will do
    const auto epoch = std::int64_t(position);
    if (!rate_ || epoch < ended_) {
      rate_ = std::make_shared<optimize::LearningRate>(name_, settings_, options_);
      ended_ = 0;
    }
    for (; ended_ < epoch; ++ended_) rate_->epoch_ended(ended_, 0);
    return rate_->at({.epochs = epoch,
                      .samples = std::llround((position - double(epoch)) * double(samples)),
                      .of = samples});
  }

 private:
  std::string name_;
  base::Settings settings_;
  optimize::LearningRate::Options options_;
  std::shared_ptr<optimize::LearningRate> rate_;
  std::int64_t ended_ = 0;  ///< epochs
};

methods::Course course_of(const experiment::Collected& collected,
                          const experiment::Vocabulary& words, const base::Settings& top,
                          const simulate::Length& length, std::int64_t global_batch_size,
                          double learning_rate) {
  const std::string name = collected.chosen("schedule");
  Rates rates(
      name, {name, words.alternative(name)->options, collected.values(name)},
      {.learning_rate = learning_rate,
       .reference_batch_size =
           experiment::whole_if_given(top, "reference_batch_size").value_or(global_batch_size),
       .global_batch_size = global_batch_size,
       .epochs = top.whole("epochs")});
  rates(0);  // what its options do not allow is said before anything starts
  return {.epochs = top.whole("epochs"),
          .learning_rate = std::move(rates),
          .steps = simulate::steps_of(length, double(global_batch_size)).value_or(0)};
}

std::int64_t training_ranks(const simulate::Rehearsal& rehearsal) {
  comm::Nodes nodes;
  for (int rank = 0; rank < rehearsal.ranks; ++rank)
    nodes.node.push_back(rank / rehearsal.ranks_per_node);
  std::int64_t training = 0;
  for (int rank = 0; rank < rehearsal.ranks; ++rank) {
    const auto part =
        methods::method(rehearsal.strategy).role(rank, rehearsal.ranks, nodes, rehearsal.options);
    if (part.trains) ++training;
  }
  return training;
}

/// 0: nobody said, and the data set would have to be read.
std::int64_t samples_of_epoch(const RehearsalRequest& request, const std::string& data_set,
                              double fraction) {
  if (request.samples > 0) return data::part_of(request.samples, fraction);
  const std::int64_t known = data::known_size(data_set);
  return double(known) * fraction < 1 ? 0 : data::part_of(known, fraction);
}

/// Also notes after how many steps the run ends, if the experiment says so.
experiment::Collected collected_of(const RehearsalRequest& request, const SortedWishes& sorted,
                                   const experiment::Vocabulary& words, simulate::Length& length) {
  experiment::Collected collected(words);
  collected.add(sorted.known);
  // `--steps` is not about the run, but about how much of it is rehearsed.
  const auto& top = collected.table("");
  if (const auto steps = top.find("steps"); steps != top.end())
    length.steps = std::get<std::int64_t>(steps->second.value);
  if (request.steps) collected.add_option("steps", *request.steps);
  collected.add_recipe();
  return collected;
}

/// The name under which the size of the data set may be known.
std::string known_as(const SortedWishes& sorted, bool only_if_named) {
  if (only_if_named && word_in(sorted.aside, "", "data").empty()) return "";
  const std::string folder = word_in(sorted.aside, sorted.data_set, "folder");
  return sorted.data_set == "images" && data::is_imagenet(folder) ? "imagenet" : sorted.data_set;
}

std::string source_of_times(const simulate::Experiment& e, const layout::Profile& profile) {
  const auto& measured = profile.measured;
  if (!has_times_for(profile, e.rehearsal.machine, e.precision))
    return "The layers' times follow from their operations and the machine's rates" +
           (measured ? fmt::format(", because the profile was measured on a {} in {}.",
                                   measured->kind == "gpu" ? "GPU" : "CPU",
                                   base::shown(measured->precision))
                     : ".");
  return fmt::format("The layers' times were measured on {}, with batches of up to {}.",
                     base::shown(measured->device), measured->batch_sizes.back());
}

std::string records_of(const experiment::Collected& collected, const base::Settings& top) {
  return collected.table("").contains("records") ? top.word("records")
                                                 : store::records_folder("").string();
}

/// The ranks and their method, still without a plan.
simulate::Rehearsal rehearsal_with(const experiment::Collected& collected,
                                   const experiment::Vocabulary& words, const base::Settings& top,
                                   const simulate::Machine& machine) {
  simulate::Rehearsal r;
  r.machine = machine;
  r.ranks = int(top.whole("ranks"));
  r.ranks_per_node =
      int(experiment::whole_if_given(top, "ranks_per_node").value_or(machine.devices));
  r.strategy = collected.chosen("strategy");
  r.options = experiment::method_settings(collected, r.strategy);
  r.sum = virtual_time::sum_named(collected.chosen("sum"));
  check_leaders(options_of(collected.chosen("sum"), collected, words));
  return r;
}

/// A model that begins with an embedding is a language model. PyTorch programs have no default.
std::int64_t evaluation_batch(const base::Settings& top, const layout::Profile& profile) {
  const std::int64_t size = top.whole("evaluation_batch_size");
  if (top.entries().at("evaluation_batch_size").given) return size;
  if (profile.pytorch) return 0;
  const layout::LayerProfile& first = profile.layers.front();
  const bool tokens = first.forward_flops == 0 && first.shape.size() == 2;
  return tokens ? experiment::evaluation_batch_for_context(first.shape[0]) : size;
}

void take_clipping(const base::Settings& top, simulate::Rehearsal& r) {
  r.plan.clips = top.entries().contains("clip_norm");
  if (r.plan.clips) experiment::need_whole_gradient(r.strategy, r.options, "clip_norm");
  if (top.word("precision") == "float16")
    experiment::need_whole_gradient(r.strategy, r.options, "precision = float16");
}

}  // namespace

RehearsalFiles::RehearsalFiles(const RehearsalRequest& request)
    : request_(request),
      wishes_(merged_wishes(request.experiment, request.set, request.ranks)),
      machine_(simulate::read_machine(file_of_machine(request.machine))),
      profile_(simulate::read_profile(
          request.profile
              ? *request.profile
              : profile_of_model(sorted_wishes(wishes_, rehearsal_vocabulary()).model))) {
  if (profile_.pytorch || request.experiment.empty()) add_profile_defaults(wishes_, profile_);
}

void RehearsalFiles::use_times(simulate::Experiment& result, const std::string& data_set,
                               std::int64_t timed_batch) const {
  simulate::Plan& plan = result.rehearsal.plan;
  const auto samples = double(plan.local_batch_size);
  const base::Seconds scale(samples / double(timed_batch));
  if (request_.pass_seconds) simulate::stretch(plan.layers, *request_.pass_seconds * scale);
  if (request_.load_seconds)
    plan.load = *request_.load_seconds * scale;
  else if (const auto rate = machine_.loading.find(data_set); rate != machine_.loading.end())
    plan.load = base::Seconds(samples / rate->second);
  plan.prefetch = request_.prefetch;
  result.times =
      request_.pass_seconds ? "The time of a pass was given." : source_of_times(result, profile_);
}

simulate::Experiment RehearsalFiles::variant(const simulate::Experiment& given,
                                             const std::vector<experiment::Wish>& wishes) const {
  simulate::Experiment result = simulated(wishes, given.rehearsal.plan.local_batch_size);
  const simulate::Rehearsal& r = result.rehearsal;
  experiment::check_precision(r.strategy, r.options, result.precision);
  if (word_in(wishes, "", "elastic") == "true")
    experiment::check_elastic(r.strategy, r.options, r.ranks);
  return result;
}

simulate::Experiment RehearsalFiles::simulated(const std::vector<experiment::Wish>& wishes,
                                               std::optional<std::int64_t> timed_batch) const {
  const experiment::Vocabulary words = rehearsal_vocabulary();
  const SortedWishes sorted = sorted_wishes(wishes, words);
  simulate::Length length;
  const experiment::Collected collected = collected_of(request_, sorted, words, length);
  const base::Settings top = experiment::top_settings(collected, words);

  length.epochs = top.whole("epochs");
  length.samples =
      samples_of_epoch(request_, known_as(sorted, profile_.pytorch || request_.experiment.empty()),
                       top.number("data_fraction"));
  length.evaluates_training_set = top.flag("evaluate_training_set");
  simulate::Experiment result{
      .rehearsal = rehearsal_with(collected, words, top, machine_),
      .length = length,
      .name = top.word("name"),
      .model = sorted.model,
      .records = records_of(collected, top),
      .settings = {},
      .remarks = sorted.remarks(request_.profile.has_value(), length.samples > 0),
      .precision = top.word("precision"),
      .optimizer = collected.chosen("optimizer")};
  simulate::Rehearsal& r = result.rehearsal;
  r.expand = request_.expand;
  const std::string optimizer = result.optimizer, compression = collected.chosen("compression");
  const base::Settings rule = options_of(optimizer, collected, words);
  experiment::check_optimizer(r.strategy, r.options, optimizer, rule);
  const experiment::BatchSizes batches = experiment::batch_sizes(collected, top, training_ranks(r));
  const auto scaled = experiment::scaled_momentum(top, {optimizer, rule}, batches.global);
  r.plan = {
      .layers = simulate::layer_times(profile_, r.machine, result.precision, batches.local),
      .layout = simulate::layout_of(profile_),
      .memory_bytes_per_second = *r.machine.device.memory_bytes_per_second,
      .state_vectors = state_vectors(optimizer, rule),
      .activation_bytes = simulate::activation_bytes(profile_, result.precision, batches.local),
      .momentum = optimize::momentum(scaled.optimizer),
      .learning_rate = scaled.learning_rate,
      .local_batch_size = batches.local,
      .ranks_that_train = training_ranks(r),
      .samples = data::part_of(request_.samples, top.number("data_fraction")),
      .seed = std::uint64_t(top.whole("seed")),
      .slow = slow_of(collected, r.ranks),
      .overheads = simulate::overheads_of(profile_, r.machine, result.precision,
                                          evaluation_batch(top, profile_))};
  if (batches.global % training_ranks(r) != 0) r.plan.global_batch_size = batches.global;
  result.course = course_of(collected, words, top, length, batches.global, scaled.learning_rate);
  r.plan.steps =
      experiment::whole_if_given(top, "steps").value_or(simulate::usual_steps(r, result.course));
  use_times(result, sorted.data_set, timed_batch.value_or(batches.local));
  take_clipping(top, r);
  if (request_.profile)
    result.settings.push_back({"rehearsal.profile", *request_.profile, "rehearsal"});
  add_settings(result.settings, "", top);
  add_method_settings(result.settings, r);
  add_settings(result.settings, compression, options_of(compression, collected, words));
  add_settings(result.settings, optimizer, rule);
  return result;
}

}  // namespace parajoule::cli

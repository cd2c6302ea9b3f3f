#include "runs/experiment/keys.h"

#include <algorithm>
#include <limits>
#include <type_traits>

#include <fmt/format.h>

#include "base/option_text.h"
#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/synchronous/overlap.h"
#include "parallel/optimize/catalog.h"
#include "runs/experiment/experiment.h"

namespace parajoule::experiment {
namespace declarations {
namespace {

using Kind = base::Option::Kind;
using E = Experiment;
using enum Effect;
using enum Key::Role;

/// A key that still lacks its effect, without which no table takes it.
struct Draft {
  Key key;

  Draft& range(double least, std::optional<double> most = {}) {
    key.option.least = least;
    key.option.most = most;
    return *this;
  }
  Key is(Effect effect, unsigned roles = 0) const { return {key.option, effect, roles, key.fill}; }
};

template <class T>
T unwrapped(const T&);
template <class T>
T unwrapped(const std::optional<T>&);

template <class T>
constexpr Kind kind_of = std::is_same_v<T, bool>                               ? Kind::flag
                         : std::is_same_v<T, std::vector<std::string>>         ? Kind::words
                         : std::is_integral_v<T>                               ? Kind::whole
                         : std::is_enum_v<T> || std::is_same_v<T, std::string> ? Kind::word
                                                                               : Kind::number;

template <class T>
T converted(const base::Value& value, const std::vector<std::string_view>& words) {
  if constexpr (std::is_enum_v<T>)
    return T(std::ranges::find(words, std::get<std::string>(value)) - words.begin());
  else if constexpr (kind_of<T> == Kind::whole)
    return T(std::get<std::int64_t>(value));
  else if constexpr (kind_of<T> == Kind::number)
    return T(std::get<double>(value));
  else
    return std::get<T>(value);
}

/// The type of the key is that of its member. `words` are those that it takes, if not all.
template <class Member>
Draft key(std::string_view name, Member E::* member, std::string_view fallback,
          std::string_view help, const std::vector<std::string_view>& words = {}) {
  using T = decltype(unwrapped(std::declval<Member>()));
  return {
      {.option = {name, kind_of<T>, fallback, help, words},
       .fill = [=](E& e, const base::Value& value) { e.*member = converted<T>(value, words); }}};
}

/// A key without a member: a choice, or a word that `resolve` interprets or only records.
Draft word(std::string_view name, std::string_view fallback, std::string_view help,
           const std::vector<std::string_view>& words = {}) {
  return {{.option = {name, Kind::word, fallback, help, words}}};
}

/// Products of samples in a batch and of epochs must not overflow.
constexpr double most_counted = 1e9;

std::vector<Key> choices() {
  return {
      word("model", "resnet20", "the model").is(simulated, result | step | step_options),
      word("data", "fashion_mnist", "the data set")
          .is(simulated, result | step | step_options | length),
      word("method", methods::methods().front().name, "the method of parallel training")
          .is(simulated, result | method),
      word("overlap", methods::usual_overlap,
           "how sums of gradients overlap with the backward pass, for methods that sum them there")
          .is(simulated, result | method),
      word("compression", methods::compressions().front().name,
           "how exchanges are compressed, for methods that allow it")
          .is(simulated, result | method),
      word("allreduce", comm::sums().front().name, "the all-reduce algorithm")
          .is(simulated, result | method),
      word("optimizer", "sgd", "the optimizer").is(simulated, result | step),
      // Some methods communicate less once the learning rate has fallen.
      word("schedule", "cosine", "the learning rate schedule").is(simulated, result)};
}

std::vector<Key> training() {
  return {{{"version", Kind::whole, "1", "version of this file's format", {}, 1, 1},
           none,
           describes_file},
          key("name", &E::name, "experiment", "name of the run, its record and its folder")
              .is(none, result | label),
          word("recipe", "none",
               "a set of published settings (docs/experiment.md); it fills in the keys that you do "
               "not set")
              .is(simulated, describes_file),
          key("seed", &E::seed, "0", "seed of initial weights, sample order and augmentation")
              .range(0, std::numeric_limits<double>::infinity())
              .is(none, result),
          key("data_fraction", &E::data_fraction, "1",
              "fraction of each class used in training and validation, chosen at random by `seed`")
              .range(1 / most_counted, 1)
              .is(simulated, result | length | column),
          key("start_from", &E::start_from, "",
              "initial weights, from an earlier run or a pretrained model. For a run, give a "
              "checkpoint, its folder or its experiment's name; with a folder or name, best.ckpt "
              "is preferred. For a model, give a safetensors file, its folder, or its name in "
              "Hugging Face's cache; empty: random weights")
              .is(none, result),
          key("freeze", &E::freeze, "[]",
              "parameters or modules that are not trained, as shell patterns; a pattern that "
              "begins with ! unfreezes its matches (docs/fine-tuning.md)")
              .is(simulated, result | step),
          key("keep_best", &E::keep_best, "false",
              "save the weights with the lowest validation loss as best.ckpt")
              .is(not_simulated, result),
          key("epochs", &E::epochs, "1", "passes over the training set")
              .range(1, most_counted)
              .is(simulated, result | length | column),
          key("steps", &E::steps, "",
              "stop after this many steps, even within an epoch; left out: all epochs")
              .range(1)
              .is(simulated, result | length)};
}

std::vector<Key> ranks() {
  return {
      key("ranks", &E::ranks, "1", "number of ranks (processes)")
          .range(1, 1e6)
          .is(simulated, column),
      key("group_size", &E::group_size, "1",
          "consecutive ranks in a group. A group trains synchronously, and a method with local "
          "steps treats it as one rank (docs/methods.md); must divide ranks")
          .range(1, 1e6)
          .is(simulated, step),
      key("elastic", &E::elastic, "false",
          "keep training if a rank other than rank 0 dies, and let new ranks join with `parajoule "
          "train --join`. global_batch_size stays the same. Only some methods allow this")
          .is(simulated),
      word("load_balancing", "auto",
           "dynamic: in an asynchronous method, fast ranks take over batches from slow ones; auto: "
           "dynamic where possible, else fixed",
           {"auto", "fixed", "dynamic"})
          .is(simulated, result | method),
      key("transport", &E::transport, "auto",
          "how the nodes communicate; only tls is protected by the shared secret "
          "(docs/without-mpi.md); auto: MPI if it started the ranks, else tls",
          {"auto", "tls", "ucx"})
          .is(not_simulated),
      key("ranks_per_node", &E::ranks_per_node, "",
          "for tests: act as if each node had this many ranks; left out: the real nodes")
          .range(1, 1e6)
          .is(simulated),
      key("local_batch_size", &E::local_batch_size, "",
          "samples per rank and step (LBS); left out: global_batch_size / training ranks, or 64 if "
          "both are left out")
          .range(1, most_counted)
          .is(simulated, column),
      key("global_batch_size", &E::global_batch_size, "",
          "samples of one update over all ranks (GBS); left out: local_batch_size * training ranks")
          .range(1, most_counted)
          .is(simulated, result | column)};
}

/// Returns a text such as "0.1 for sgd, else 0.001", which ends with the most common rate.
std::string default_learning_rates() {
  const auto all = optimize::optimizers();
  const std::string_view usual =
      std::ranges::max_element(all, {}, [&](const optimize::Entry& one) {
        return std::ranges::count(all, one.learning_rate, &optimize::Entry::learning_rate);
      })->learning_rate;
  std::string text;
  for (const optimize::Entry& optimizer : all)
    if (optimizer.learning_rate != usual)
      text += fmt::format("{} for {}, ", optimizer.learning_rate, optimizer.name);
  return fmt::format("{}else {}", text, usual);
}

std::vector<Key> learning_rate() {
  static const std::string help =
      "learning rate at a global batch size of reference_batch_size; left out: " +
      default_learning_rates();
  return {key("learning_rate", &E::learning_rate, "", help).range(0).is(none, result),
          key("reference_batch_size", &E::reference_batch_size, "",
              "global batch size that learning_rate is meant for; with another size, the rate is "
              "scaled in proportion (linear scaling rule); left out: no scaling")
              .range(1, most_counted)
              .is(none, result),
          key("scale_momentum", &E::scale_momentum, "false",
              "for small batches (Kosson et al.): sgd.momentum becomes m = "
              "momentum^(global_batch_size / reference_batch_size), and learning_rate is also "
              "multiplied by (1 - m) / (1 - momentum)")
              .is(none, result),
          key("clip_norm", &E::clip_norm, "",
              "clip each gradient to this norm, which must not be 0; left out: no clipping")
              .range(0)
              .is(simulated, result)};
}

std::vector<Key> evaluation() {
  return {key("evaluation_batch_size", &E::evaluation_batch_size, "500",
              "batch size in evaluation (for gpt2, the default is 1024 / `context`); the result "
              "does not depend on the number of ranks")
              .range(1, most_counted)
              .is(simulated, result),
          key("evaluate_training_set", &E::evaluate_training_set, "false",
              "after every epoch also evaluate the whole training set")
              .is(simulated, result),
          key("augment_validation", &E::augment_validation, "false",
              "augment validation samples as in training (Huber et al.)")
              .is(not_simulated, result),
          key("evaluate_every_steps", &E::evaluate_every_steps, "",
              "steps between evaluations within an epoch; left out: only after each epoch")
              .range(1, most_counted)
              .is(not_simulated),
          key("target_error", &E::target_error, "",
              "stop when an evaluation reaches this top-1 validation error, in percent")
              .range(0, 100)
              .is(not_simulated, result),
          key("target_loss", &E::target_loss, "",
              "stop when an evaluation reaches this validation loss")
              .range(0)
              .is(not_simulated, result)};
}

std::vector<Key> numbers() {
  return {
      key("precision", &E::precision, "float32",
          "number format of matrix products; weights are at least float32",
          {"float64", "float32", "bfloat16", "float16"})
          .is(simulated, result | step),
      key("buffers", &E::buffers, "mean",
          "batch normalisation statistics used in evaluation: the ranks' mean, or the first rank's",
          {"mean", "first"})
          .is(none, result),
      key("settling_steps", &E::settling_steps, "0",
          "the run's summary also shows its figures without this many first steps")
          .range(0)
          .is(none)};
}

std::vector<Key> trouble() {
  return {
      key("on_bad_sample", &E::on_bad_sample, "abort", "what to do with an unreadable sample",
          {"abort", "skip", "replace"})
          .is(none),
      key("on_no_gradient", &E::on_no_gradient, "abort",
          "what to do if a parameter gets no gradient", {"abort", "zero"})
          .is(none),
      word("on_nan", "abort", "what to do if the loss is not a number", {"abort"}).is(none),
      key("checkpoint_every_steps", &E::checkpoint_every_steps, "0",
          "steps between checkpoints, in addition to those of checkpoint_every_minutes; 0: none")
          .range(0)
          .is(not_simulated),
      key("checkpoint_every_minutes", &E::checkpoint_every, "10",
          "minutes between checkpoints; 0: only when the run ends or is stopped")
          .range(0)
          .is(not_simulated),
      key("checkpoints", &E::checkpoints, "checkpoints",
          "folder that contains each run's checkpoint folder")
          .is(none, label),
      key("stall_seconds", &E::stall, "60",
          "after waiting this long, a rank reports which ranks it waits for")
          .range(0.1)
          .is(none),
      key("timeout_seconds", &E::timeout, "600", "a rank that waits this long ends the run")
          .range(0.1)
          .is(none),
      key("outage_seconds", &E::outage, "",
          "without MPI: a machine that is silent this long counts as lost; left out: 60")
          .range(1, 1e6)
          .is(none),
      key("check_collectives", &E::check_collectives, "false",
          "check that all ranks call the same collectives; slow")
          .is(not_simulated)};
}

std::vector<Key> machine() {
  return {key("device", &E::device, "auto",
              "cuda: one NVIDIA GPU per training rank (docs/gpus.md); auto: cuda where possible",
              {"cpu", "cuda", "auto"})
              .is(not_simulated, step),
          key("convolutions", &E::convolutions, "estimated",
              "how each convolution's algorithm is chosen on CPUs (docs/convolutions.md)",
              {"estimated", "measured", "libtorch"})
              .is(not_simulated, step),
          key("cudnn", &E::cudnn, "true", "use cuDNN on GPUs").is(not_simulated, step),
          key("tf32", &E::tf32, "false",
              "on GPUs, multiply float32 as TF32: faster, with a 10-bit mantissa")
              .is(simulated, step),
          key("threads", &E::threads, "",
              "compute threads of each rank; left out: the node's cores divided by its ranks, not "
              "counting parameter servers")
              .range(1, 4096)
              .is(not_simulated, step | per_rank),
          key("loader_threads", &E::loader_threads, "1",
              "threads of each rank that read and augment samples; left out: 1 on CPUs, all of "
              "the rank's cores but one on GPUs")
              .range(1, 4096)
              .is(simulated, step | per_rank)};
}

std::vector<Key> energy() {
  return {
      key("meter_profile", &E::meter_profile, "plain",
          "how energy is computed from the readings; study: as in Huber et al.", {"plain", "study"})
          .is(none),
      key("sampling_hertz", &E::sampling_hertz, "10", "readings per second of each meter")
          .range(0.01, 1000)
          .is(none),
      word("prediction", "",
           "time and energy that `parajoule plan --write` predicted; the record keeps them for "
           "`parajoule validate`")
          .is(none, label),
      key("records", &E::records, "records",
          "folder for records; default: PARAJOULE_RECORDS, if set")
          .is(none, per_rank | label)};
}

std::span<const Key> all_choices() {
  static const std::vector<Key> all = choices();
  return all;
}

}  // namespace
}  // namespace declarations

std::span<const Section> sections() {
  static const std::vector<Section> all = {
      {"What is trained, and for how long", declarations::training()},
      {"Ranks and batches", declarations::ranks()},
      {"Learning rate", declarations::learning_rate()},
      {"Evaluation", declarations::evaluation()},
      {"Numbers", declarations::numbers()},
      {"When something goes wrong", declarations::trouble()},
      {"This machine", declarations::machine()},
      {"Energy and records", declarations::energy()}};
  return all;
}

std::span<const Key> keys() {
  static const std::vector<Key> all = [] {
    std::vector<Key> joined = declarations::choices();
    for (const Section& section : sections())
      joined.insert(joined.end(), section.keys.begin(), section.keys.end());
    return joined;
  }();
  return all;
}

Experiment::Experiment()
    : local_batch_size(usual_local_batch_size),
      global_batch_size(local_batch_size),
      reference_batch_size(local_batch_size),
      learning_rate(std::get<double>(
          base::value_in(base::Option::Kind::number, optimize::optimizers().front().learning_rate)
              .value())),
      threads(1) {
  for (const Key& key : keys())
    if (key.fill && !left_out(key.option))
      key.fill(*this, base::value_in(key.option.kind, key.option.fallback).value());
}

const Key* key_of(std::string_view setting, const Recorded& recorded) {
  const std::size_t dot = setting.find('.');
  const std::span<const Key> all = dot == setting.npos ? keys() : declarations::all_choices();
  const auto found = std::ranges::find_if(all, [&](const Key& key) {
    if (dot == setting.npos) return key.option.name == setting;
    const auto chosen = recorded.find(std::string(key.option.name));
    return chosen != recorded.end() && chosen->second == setting.substr(0, dot);
  });
  return found == all.end() || setting.ends_with(".folder") ? nullptr : &*found;
}

bool is(std::string_view setting, Key::Role role, const Recorded& recorded) {
  const Key* const key = key_of(setting, recorded);
  if (role == Key::step && setting.find('.') != setting.npos) role = Key::step_options;
  return key != nullptr && (key->roles & role) != 0;
}

bool changes_work(std::string_view setting, const Recorded& recorded) {
  const Key* const key = key_of(setting, recorded);
  return key != nullptr && key->effect != Effect::none;
}

bool left_out(const base::Option& option) {
  return option.fallback.empty() && option.kind != base::Option::Kind::word;
}

}  // namespace parajoule::experiment

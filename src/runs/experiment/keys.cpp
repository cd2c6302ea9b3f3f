#include "runs/experiment/keys.h"

#include <algorithm>
#include <limits>

namespace parajoule::experiment {
namespace {

using Kind = base::Option::Kind;

constexpr std::string_view training = "What is trained, and for how long";
constexpr std::string_view ranks = "Ranks and batches";
constexpr std::string_view rate = "Learning rate";
constexpr std::string_view judging = "Evaluation";
constexpr std::string_view numbers = "Numbers";
constexpr std::string_view trouble = "When something goes wrong";
constexpr std::string_view machine = "This machine";
constexpr std::string_view energy = "Energy and records";

// What a key has to do with which run it is.
constexpr unsigned decides = 0;
constexpr unsigned resumes = Key::resumes;
constexpr unsigned own = Key::own;
constexpr unsigned label = Key::label;

/// Of samples in a batch, and of epochs: their products must not overflow.
constexpr double most_counted = 1e9;

/// A smaller part would hold nothing of any data set that is counted so far.
constexpr double least_fraction = 1 / most_counted;

constexpr double any_whole = std::numeric_limits<double>::infinity();

const std::vector<Key> table = {
    {training,
     resumes | label,
     {"version", Kind::whole, "1", "version of this file's format", {}, 1, 1}},
    {training,
     label,
     {"name", Kind::word, "experiment", "name of the run, its record and its folder"}},
    {training,
     resumes | label,
     {"recipe", Kind::word, "none",
      "published settings (docs/experiment.md) for the keys that neither this file nor the command "
      "line sets"}},
    {training,
     decides,
     {"seed",
      Kind::whole,
      "0",
      "seed of initial weights, sample order and augmentation",
      {},
      0,
      any_whole}},
    {training,
     decides,
     {"data_fraction",
      Kind::number,
      "1",
      "fraction of each class used in training and validation, drawn by the seed",
      {},
      least_fraction,
      1}},
    {training,
     decides,
     {"start_from", Kind::word, "",
      "initial weights: a checkpoint, a run's folder, or an experiment's name for its last run; a "
      "run's best weights are preferred; empty: "
      "random weights"}},
    {training,
     decides,
     {"keep_best", Kind::flag, "false",
      "keep the epoch with the lowest validation loss as best.ckpt"}},
    {training,
     decides,
     {"epochs", Kind::whole, "1", "passes over the training set", {}, 1, most_counted}},
    {training,
     decides,
     {"steps",
      Kind::whole,
      "",
      "stop after this many steps, even within an epoch; the fastest rank counts; left out: all "
      "epochs",
      {},
      1}},

    {ranks, resumes, {"ranks", Kind::whole, "1", "number of ranks (processes)", {}, 1, 1e6}},
    {ranks,
     resumes,
     {"elastic", Kind::flag, "false",
      "go on if a rank other than rank 0 dies, and let new ranks join with `parajoule train "
      "--join`; global_batch_size stays the same; only some methods allow it"}},
    {ranks,
     resumes,
     {"transport",
      Kind::word,
      "auto",
      "what connects the nodes; the secret guards only tls; auto: MPI if it started the ranks, ucx "
      "if UCX_TLS, UCX_NET_DEVICES or UCX_TCP_PORT_RANGE is set, else tls",
      {"auto", "tls", "ucx"}}},
    {ranks,
     resumes,
     {"ranks_per_node",
      Kind::whole,
      "",
      "for tests: act as if each node had this many ranks; left out: the real nodes",
      {},
      1,
      1e6}},
    {ranks,
     resumes,
     {"local_batch_size",
      Kind::whole,
      "",
      "samples per rank and step (LBS); left out: global_batch_size / training ranks, or 64",
      {},
      1,
      most_counted}},
    {ranks,
     decides,
     {"global_batch_size",
      Kind::whole,
      "",
      "samples of one update over all ranks (GBS); left out: local_batch_size * training ranks",
      {},
      1,
      most_counted}},

    {rate,
     decides,
     {"learning_rate",
      Kind::number,
      "0.1",
      "learning rate at a global batch size of reference_batch_size",
      {},
      0}},
    {rate,
     decides,
     {"reference_batch_size",
      Kind::whole,
      "",
      "global batch size that learning_rate is meant for; for others it is scaled in proportion "
      "(linear scaling rule); left out: no scaling",
      {},
      1,
      most_counted}},
    {rate,
     decides,
     {"scale_momentum", Kind::flag, "false",
      "for small batches (Kosson et al.): sgd.momentum becomes m = momentum^(global_batch_size / "
      "reference_batch_size), and learning_rate is also multiplied by (1 - m) / (1 - momentum)"}},
    {rate,
     decides,
     {"clip_norm",
      Kind::number,
      "",
      "a gradient with a larger norm is scaled down to it; not 0; left out: no clipping",
      {},
      0}},

    {judging,
     decides,
     {"evaluation_batch_size",
      Kind::whole,
      "500",
      "batch size in evaluation (default of gpt2: 1024 / context); the error is independent of the "
      "ranks",
      {},
      1,
      most_counted}},
    {judging,
     decides,
     {"evaluate_training_set", Kind::flag, "false",
      "after every epoch also evaluate the whole training set"}},
    {judging,
     decides,
     {"augment_validation", Kind::flag, "false",
      "augment validation samples as in training (Huber et al.)"}},
    {judging,
     resumes,
     {"evaluate_every_steps",
      Kind::whole,
      "",
      "steps between evaluations within an epoch; left out: only after "
      "each epoch",
      {},
      1,
      most_counted}},
    {judging,
     decides,
     {"target_error",
      Kind::number,
      "",
      "stop when an evaluation reaches this top-1 validation error, in percent; left out: no "
      "target",
      {},
      0,
      100}},
    {judging,
     decides,
     {"target_loss",
      Kind::number,
      "",
      "stop when an evaluation reaches this validation loss; left out: no "
      "target",
      {},
      0}},

    {numbers,
     decides,
     {"precision",
      Kind::word,
      "float32",
      "number format of matrix products; weights are at least float32",
      {"float64", "float32", "bfloat16", "float16"}}},
    {numbers,
     decides,
     {"buffers",
      Kind::word,
      "mean",
      "normalisation statistics in evaluation: the ranks' mean, or the first rank's",
      {"mean", "first"}}},
    {numbers,
     resumes,
     {"settling_steps",
      Kind::whole,
      "0",
      "first steps that the results' second column leaves out",
      {},
      0}},

    {trouble,
     resumes,
     {"on_bad_sample",
      Kind::word,
      "abort",
      "what to do with an unreadable sample",
      {"abort", "skip", "replace"}}},
    {trouble,
     resumes,
     {"on_no_gradient",
      Kind::word,
      "abort",
      "what to do if a parameter gets no gradient",
      {"abort", "zero"}}},
    {trouble,
     resumes,
     {"on_nan", Kind::word, "abort", "if the loss is not a number: end the run", {"abort"}}},
    {trouble,
     resumes,
     {"checkpoint_every_steps",
      Kind::whole,
      "0",
      "steps between additional checkpoints; 0: only by time",
      {},
      0}},
    {trouble,
     resumes,
     {"checkpoint_every_minutes",
      Kind::number,
      "10",
      "minutes between checkpoints; 0: only when the run ends or is stopped",
      {},
      0}},
    {trouble,
     resumes | label,
     {"checkpoints", Kind::word, "checkpoints", "parent of each run's checkpoint folder"}},
    {trouble,
     resumes,
     {"stall_seconds",
      Kind::number,
      "60",
      "a rank that waits this long names the missing ranks",
      {},
      0.1}},
    {trouble,
     resumes,
     {"give_up_seconds", Kind::number, "600", "a rank that waits this long ends the run", {}, 0.1}},
    {trouble,
     resumes,
     {"outage_seconds",
      Kind::number,
      "",
      "without MPI: a machine that is silent this long counts as lost; left "
      "out: 60",
      {},
      1,
      1e6}},
    {trouble,
     resumes,
     {"check_collectives", Kind::flag, "false",
      "check that all ranks call the same collectives; slow"}},

    {machine,
     resumes,
     {"device",
      Kind::word,
      "cpu",
      "cuda: one NVIDIA GPU for each rank (docs/gpus.md); auto: cuda where possible",
      {"cpu", "cuda", "auto"}}},
    {machine,
     resumes,
     {"convolutions",
      Kind::word,
      "estimated",
      "how CPUs choose each layer's algorithm (docs/convolutions.md)",
      {"estimated", "measured", "libtorch"}}},
    {machine, resumes, {"cudnn", Kind::flag, "true", "use cuDNN on GPUs"}},
    {machine,
     resumes,
     {"tf32", Kind::flag, "false",
      "on GPUs, multiply float32 as TF32: faster, with a 10-bit mantissa"}},
    {machine,
     resumes | own,
     {"threads",
      Kind::whole,
      "",
      "compute threads of each rank; left out: the node's cores divided by its ranks, not counting "
      "parameter servers",
      {},
      1,
      4096}},
    {machine,
     resumes | own,
     {"loader_threads",
      Kind::whole,
      "1",
      "threads of each rank that read and augment samples",
      {},
      1,
      4096}},

    {energy,
     resumes,
     {"meter_profile",
      Kind::word,
      "plain",
      "how readings become energy; study: as in Huber et al.",
      {"plain", "study"}}},
    {energy,
     resumes,
     {"sampling_hertz", Kind::number, "10", "readings per second of each meter", {}, 0.01, 1000}},
    {energy,
     resumes | label,
     {"prediction", Kind::word, "",
      "time and energy that `parajoule plan --write` predicted, recorded for `parajoule "
      "validate`"}},
    {energy,
     resumes | own | label,
     {"records", Kind::word, "records", "folder for records; default: PARAJOULE_RECORDS, if set"}},
};

}  // namespace

std::span<const Key> keys() { return table; }

bool is(std::string_view key, Key::Role role) {
  const auto found =
      std::ranges::find(table, key, [](const Key& each) { return each.option.name; });
  return found != table.end() && (found->roles & role) != 0;
}

const ChoiceKey* Vocabulary::choice(std::string_view key) const {
  const auto found = std::ranges::find(choices, key, &ChoiceKey::key);
  return found == choices.end() ? nullptr : &*found;
}

const Alternative* Vocabulary::alternative(std::string_view name) const {
  for (const ChoiceKey& choice : choices) {
    const auto found = std::ranges::find(choice.alternatives, name, &Alternative::name);
    if (found != choice.alternatives.end()) return &*found;
  }
  return nullptr;
}

std::vector<base::Option> Vocabulary::top() const {
  std::vector<base::Option> options;
  for (const ChoiceKey& choice : choices) {
    options.push_back(
        {.name = choice.key, .kind = Kind::word, .fallback = choice.fallback, .help = choice.help});
    for (const Alternative& known : choice.alternatives) {
      options.back().choices.push_back(known.name);
    }
  }
  for (const Key& key : keys()) {
    options.push_back(key.option);
    if (key.option.name != "recipe") continue;
    options.back().choices.push_back("none");
    for (const Recipe& recipe : recipes) options.back().choices.push_back(recipe.name);
  }
  return options;
}

}  // namespace parajoule::experiment

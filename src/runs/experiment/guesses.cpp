#include "runs/experiment/guesses.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "runs/experiment/keys.h"

namespace parajoule::experiment {
namespace {

struct Guess {
  std::string_view word;
  std::string_view key;
  std::string_view or_key = {};
};

/// Names of arguments in the usual training scripts for PyTorch, and of `torchrun` and `mpirun`.
constexpr auto guesses = std::to_array<Guess>({
    {"lr", "learning_rate"},
    {"base_lr", "learning_rate"},
    {"rate", "learning_rate"},
    {"batch_size", "local_batch_size", "global_batch_size"},
    {"batchsize", "local_batch_size", "global_batch_size"},
    {"batch", "local_batch_size", "global_batch_size"},
    {"bs", "local_batch_size", "global_batch_size"},
    {"train_batch_size", "local_batch_size", "global_batch_size"},
    {"eval_batch_size", "evaluation_batch_size"},
    {"test_batch_size", "evaluation_batch_size"},
    {"val_batch_size", "evaluation_batch_size"},
    {"num_epochs", "epochs"},
    {"max_epochs", "epochs"},
    {"n_epochs", "epochs"},
    {"num_steps", "steps"},
    {"max_steps", "steps"},
    {"iterations", "steps"},
    {"arch", "model"},
    {"architecture", "model"},
    {"net", "model"},
    {"network", "model"},
    {"dataset", "data"},
    {"algorithm", "method"},
    {"strategy", "method"},
    {"opt", "optimizer"},
    {"optim", "optimizer"},
    {"scheduler", "schedule"},
    {"lr_scheduler", "schedule"},
    {"lr_schedule", "schedule"},
    {"all_reduce", "allreduce"},
    {"accelerator", "device"},
    {"allow_tf32", "tf32"},
    {"dtype", "precision"},
    {"amp", "precision"},
    {"fp16", "precision"},
    {"bf16", "precision"},
    {"np", "ranks"},
    {"nproc", "ranks"},
    {"nproc_per_node", "ranks"},
    {"num_processes", "ranks"},
    {"processes", "ranks"},
    {"world_size", "ranks"},
    {"workers", "loader_threads"},
    {"num_workers", "loader_threads"},
    {"num_threads", "threads"},
    {"random_seed", "seed"},
    {"pretrained", "start_from"},
    {"weights", "start_from"},
    {"checkpoint", "start_from"},
    {"checkpoint_dir", "checkpoints"},
    {"save_dir", "checkpoints"},
    {"output_dir", "checkpoints"},
});

constexpr std::array devices = {"cuda", "devices", "gpu", "gpus", "num_gpus"};
constexpr std::string_view of_devices = "; with device = \"cuda\", `ranks` is the number of GPUs";

const Guess* guess(std::string_view word) {
  const auto found = std::ranges::find(guesses, word, &Guess::word);
  return found == guesses.end() ? nullptr : &*found;
}

bool is_device(std::string_view word) { return std::ranges::contains(devices, word); }

}  // namespace

std::string guessed(std::string_view key) {
  if (is_device(key)) return std::string(of_devices);
  const Guess* const meant = guess(key);
  if (!meant) return "";
  if (meant->or_key.empty()) return fmt::format("; did you mean '{}'?", meant->key);
  return fmt::format("; did you mean '{}' or '{}'?", meant->key, meant->or_key);
}

std::string as_setting(std::string_view option) {
  std::string word(option.substr(0, option.find('=')));
  word.erase(0, word.find_first_not_of('-'));
  std::ranges::replace(word, '-', '_');
  if (is_device(word)) return std::string(of_devices);
  const Guess* const meant = guess(word);
  if (!meant && !key_of(word)) return "";
  const std::string_view value =
      !option.contains('=') ? "VALUE" : option.substr(option.find('=') + 1);
  std::string set = fmt::format("; write --set {}={}", meant ? meant->key : word, value);
  if (!meant || meant->or_key.empty()) return set;
  return fmt::format("{} or --set {}={}", set, meant->or_key, value);
}

}  // namespace parajoule::experiment

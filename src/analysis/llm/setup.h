#pragma once

// How a language model is trained: its layout on the GPUs, and what the program does in a step.

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "analysis/llm/model.h"
#include "base/settings.h"

namespace parajoule::llm {

enum class Recompute : std::uint8_t { none, attention, blocks };
enum class Attention : std::uint8_t { flash, flash1, fused_softmax, plain };

/// The choices that `--best` searches. Neighbouring ranks split tensors, then come those that share
/// the state, then replicas, then the ranks of a pipeline.
struct Layout {
  std::int64_t tensor_parallel = 1;
  bool sequence_parallel = false;
  std::int64_t pipeline_parallel = 1, stages_per_rank = 1;
  std::int64_t data_parallel = 1;
  std::int64_t zero = 0, shard_ranks = 1;
  std::int64_t microbatch_size = 1, microbatches = 1;
  Recompute recompute = Recompute::none;

  std::int64_t stages() const { return pipeline_parallel * stages_per_rank; }
  std::int64_t replicas() const { return data_parallel / shard_ranks; }
  bool operator==(const Layout&) const = default;
};

/// What all layouts of a question share. The keys in setup.cpp explain the members.
struct Training {
  std::int64_t ranks = 1, context = 1, global_batch_size = 1;
  std::string precision = {};
  Attention attention = Attention::flash;
  bool compile = false, fused_norms = false;
  bool master_weights = true, overlap = true, balanced_stages = true, regather = false;
  double stored_gradient_bytes = 4, sent_gradient_bytes = 4, logit_bytes = 12;
  int optimizer_states = 2;
  std::int64_t lora_rank = 0, frozen_layers = 0;
  std::vector<std::string> lora_targets = {};

  bool flash() const { return attention <= Attention::flash1; }
  bool adapts(const Linear& linear) const;
  double tokens_per_step() const { return double(global_batch_size) * double(context); }
  bool operator==(const Training&) const = default;
};

struct Setup {
  const Model& model;
  const Training& training;
  Layout layout;

  /// DistributedDataParallel has no 16-bit copy of the weights, but autocast.
  bool plain_ddp() const;
  double tokens() const { return double(layout.microbatch_size) * double(training.context); }
};

/// The keys of `--set`, of which a later assignment replaces an earlier one.
using Given = std::map<std::string, base::Value>;
std::span<const base::Option> keys();
Given given_in(const std::vector<std::string>& assignments, Given earlier = {});

// These two throw Error{usage} that names the keys that do not agree.
Training training_of(const Model& model, const Given& given);
Layout layout_of(const Model& model, const Training& training, const Given& given);

/// The keys that `layout_of` turns into this layout.
Given settings_of(const Layout& layout);

/// The first block of each stage, and then the number of blocks.
std::vector<std::int64_t> cuts_of(const Setup& setup);

/// Such as "HSDP over 8 x 4, TP 2 with SP, 4 microbatches of 2".
std::string description(const Layout& layout);

}  // namespace parajoule::llm

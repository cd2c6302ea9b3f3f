#include "analysis/llm/parts.h"

#include <algorithm>

namespace parajoule::llm {

std::vector<Part> parts_of(const Setup& setup) {
  const std::vector<std::int64_t> cuts = cuts_of(setup);
  std::vector<Part> parts(std::size_t(setup.layout.pipeline_parallel));
  for (std::size_t stage = 0; stage + 1 < cuts.size(); ++stage) {
    const std::int64_t begin = cuts[stage], end = cuts[stage + 1];
    const std::int64_t first_trained = std::clamp(setup.training.frozen_layers, begin, end);
    Part& part = parts[stage % parts.size()];
    part.idle_block += double(first_trained - begin);
    part.block += double(end - first_trained);
  }
  parts.front().embedding = parts.back().head = 1;
  return parts;
}

Linear local(const Linear& linear, const Setup& setup) {
  const std::int64_t ranks = setup.layout.tensor_parallel;
  Linear part = linear;
  if (linear.writes_stream())
    part.inputs /= double(ranks);
  else if (linear.role == Linear::Role::key_value)
    part.outputs /= double(std::min(ranks, setup.model.kv_heads));
  else if (linear.role != Linear::Role::router)
    part.outputs /= double(ranks);
  return part;
}

Units<Weights> weights_of(const Setup& setup) {
  const Model& model = setup.model;
  const Training& training = setup.training;
  double block = model.block_norm_parameters(), adapters = 0;
  for (const Linear& linear : model.linears) {
    const Linear part = local(linear, setup);
    block += part.parameters();
    if (training.adapts(linear))
      adapters += part.stored * double(training.lora_rank) * (part.inputs + part.outputs);
  }
  const bool lora = training.lora_rank > 0, frozen_table = lora || training.frozen_layers > 0;
  const auto weights = [](double count, bool frozen) {
    return frozen ? Weights{0, count} : Weights{count, 0};
  };
  const double table = model.table_parameters() / double(setup.layout.tensor_parallel);
  const bool one_table = model.tied && setup.layout.pipeline_parallel == 1;
  return {.embedding = weights(table + model.position_parameters(), frozen_table),
          .idle_block = {0, block + adapters},
          .block = weights(block, lora) + Weights{adapters, 0},
          .head = weights(one_table ? 0 : table, model.tied ? frozen_table : lora) +
                  weights(model.norm_parameters(), lora)};
}

Widths widths_of(const Setup& setup) {
  const Model& model = setup.model;
  const auto ranks = double(setup.layout.tensor_parallel), width = double(model.head_width);
  Widths widths{.stream = double(model.hidden) / (setup.layout.sequence_parallel ? ranks : 1),
                .queries = double(model.heads) / ranks * width,
                .keys = std::max(1.0, double(model.kv_heads) / ranks) * width,
                .heads = double(model.heads) / ranks};
  for (const Linear& linear : model.linears) {
    if (linear.role != Linear::Role::down) continue;
    widths.mlp += linear.used * linear.inputs / ranks;
    if (linear.of_experts()) widths.routed += linear.used * linear.outputs;
  }
  return widths;
}

}  // namespace parajoule::llm

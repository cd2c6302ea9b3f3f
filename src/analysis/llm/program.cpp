#include "analysis/llm/program.h"

#include <algorithm>
#include <functional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/llm/known_models.h"
#include "base/json.h"
#include "base/model_config.h"
#include "base/shell.h"
#include "base/text.h"

namespace parajoule::llm {
namespace {

constexpr std::string_view example =
#include "language_model.inc"
    ;

/// A string of JSON is one of Python too.
std::string python(const std::string& text) { return base::json_text(nlohmann::json(text)); }
std::string python(bool flag) { return flag ? "True" : "False"; }

/// Returns a built-in shape as a dict of Python.
std::string python(const KnownModel& model) {
  std::string text =
      "{  # only the shape; other keys, such as rope_theta, have Transformers' defaults\n";
  const nlohmann::json config = base::config_in(model.config(), "");
  for (const auto& [key, value] : config.items()) {
    const std::string literal =
        value.is_boolean() ? python(value.get<bool>()) : base::json_text(value);
    text += fmt::format("    {}: {},\n", python(key), value.is_null() ? "None" : literal);
  }
  return text + "}";
}

std::string_view why_no_tensor_parallelism(const Setup& setup) {
  const Model& model = setup.model;
  const std::int64_t ranks = setup.layout.tensor_parallel;
  if (model.linears.front().name != "q_proj" || model.has_experts)
    return "tensor parallelism for joint projections or experts";
  if (model.kv_heads % ranks != 0) return "more tensor-parallel ranks than heads for keys";
  if (setup.training.lora_rank > 0) return "LoRA with tensor parallelism";
  const auto uneven = [&](const Linear& linear) {
    return linear.role == Linear::Role::down && std::int64_t(linear.inputs) % ranks != 0;
  };
  if (std::ranges::any_of(model.linears, uneven) ||
      (setup.layout.sequence_parallel && setup.training.context % ranks != 0))
    return "tensor parallelism in unequal parts";
  return "";
}

std::string_view why_no_pipeline(const Setup& setup) {
  const Layout& layout = setup.layout;
  if (layout.zero >= 2) return "a pipeline with sharded gradients";
  if (!setup.model.linears.front().name.ends_with("_proj"))
    return "a pipeline of this architecture";
  if (setup.training.lora_rank > 0 || setup.training.frozen_layers > 0)
    return "a pipeline with frozen weights";
  if (layout.microbatches < layout.pipeline_parallel ||
      (layout.stages_per_rank > 1 && layout.microbatches % layout.pipeline_parallel != 0))
    return "a pipeline with this number of microbatches";
  const std::vector<std::int64_t> cuts = cuts_of(setup);
  if (std::adjacent_find(cuts.begin(), cuts.end() - 1) != cuts.end() - 1) return "an empty stage";
  return "";
}

/// The keys that tell `--measured-with` how this program differs from any later question.
std::string measured_with(const Setup& setup, Given given) {
  for (const auto& [key, value] : settings_of(setup.layout)) given[key] = value;
  given["ranks"] = setup.training.ranks;
  given["global_batch_size"] = setup.training.global_batch_size;
  std::vector<std::string> words;
  for (const auto& [key, value] : given) words.push_back(key + "=" + base::written(value));
  return base::shell_command({fmt::format("{}", fmt::join(words, ","))});
}

}  // namespace

std::string_view why_no_program(const Setup& setup) {
  const Training& training = setup.training;
  if (training.precision != "bfloat16") return "float16";
  if (training.attention == Attention::flash1 || training.attention == Attention::fused_softmax)
    return "this kernel for attention";
  if (training.flash() && (setup.model.family == "mpt" || setup.model.family == "gemma2"))
    return "flash attention for this architecture, which needs --set=attention=plain";
  if (setup.layout.recompute == Recompute::attention) return "recomputation of attention alone";
  const double weights = training.master_weights ? 4 : 2;
  if (training.stored_gradient_bytes != weights || training.sent_gradient_bytes > weights)
    return "these types of gradients";
  if (!training.overlap || training.regather || training.fused_norms != training.compile ||
      training.logit_bytes != Training().logit_bytes)
    return "other values of overlap, regather, fused_norms or logit_bytes";
  if (setup.layout.tensor_parallel > 1)
    if (const std::string_view why = why_no_tensor_parallelism(setup); !why.empty()) return why;
  return setup.layout.pipeline_parallel > 1 ? why_no_pipeline(setup) : "";
}

std::string program(const Setup& setup, const Given& given, const std::string& title) {
  const Training& training = setup.training;
  const Layout& layout = setup.layout;
  const auto type = [](bool single) { return single ? "torch.float32" : "torch.bfloat16"; };
  const std::vector<std::int64_t> cuts = cuts_of(setup);
  std::vector<std::string> targets;
  for (const std::string& name : training.lora_targets) targets.push_back(python(name));
  std::string text(example.substr(0, example.find("# The layout")));
  text += fmt::format("# {}\n", base::without_controls(title));
  const auto set = [&](std::string_view name, const auto& value) {
    text += fmt::format("{} = {}\n", name, value);
  };
  const Model& model = setup.model;
  set("CONFIG", model.file.empty() ? python(*known_model(model.name)) : python(model.file));
  set("CONTEXT", training.context);
  set("MICROBATCH_SIZE", layout.microbatch_size);
  set("MICROBATCHES", layout.microbatches);
  set("REPLICAS", layout.replicas());
  set("SHARDS", layout.shard_ranks);
  set("ZERO", layout.zero);
  set("DDP", python(setup.plain_ddp()));
  set("TENSOR_PARALLEL", layout.tensor_parallel);
  set("SEQUENCE_PARALLEL", python(layout.sequence_parallel));
  set("PIPELINE_PARALLEL", layout.pipeline_parallel);
  set("CUTS: list[int]", std::vector(cuts.begin() + 1, cuts.end() - 1));
  set("RECOMPUTE", python(layout.recompute == Recompute::blocks));
  set("ATTENTION", training.flash() ? "\"sdpa\"" : "\"eager\"");
  set("COMPILE", python(training.compile));
  set("WEIGHTS", type(training.master_weights));
  set("SENT_GRADIENTS", type(training.sent_gradient_bytes == 4));
  set("OPTIMIZER", training.optimizer_states == 1 ? "torch.optim.SGD" : "torch.optim.AdamW");
  set("LORA_RANK", training.lora_rank);
  set("LORA_TARGETS: list[str]", fmt::format("[{}]", fmt::join(targets, ", ")));
  set("FROZEN_LAYERS", training.frozen_layers);
  set("MEASURED_WITH", python(measured_with(setup, given)));
  return text + std::string(example.substr(example.find("# The end of the layout")));
}

}  // namespace parajoule::llm

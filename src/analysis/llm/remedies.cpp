#include "analysis/llm/remedies.h"

#include <algorithm>
#include <array>
#include <tuple>

#include "base/error.h"

namespace parajoule::llm {
namespace {

struct Change {
  std::string_view words, assignment;
  bool keeps_result = false;
  bool (*applies)(const Question&) = [](const Question&) { return true; };
};

/// Those that leave the result of the training as it is come first.
constexpr auto memory_changes = std::to_array<Change>({
    {"a chunked loss", "loss_chunks=16", true},
    {"microbatches of 1", "microbatch_size=1", true},
    {"recomputed blocks", "recompute=blocks", true},
    {"offloading", "offload=all", true},
    {"an 8-bit optimizer", "optimizer_bits=8"},
    {"no float32 weights", "master_weights=false"},
    {"LoRA", "lora_rank=16", false,
     [](const Question& asked) { return asked.training.lora_rank == 0; }},
    {"no LoRA on experts", "lora_targets=dense", false,
     [](const Question& asked) { return asked.model.experts > 0; }},
    {"4-bit weights", "weight_bits=4"},
});

/// Each bit of `chosen` stands for a change. Returns none if they do not fit, or do not agree with
/// the other keys.
std::optional<Remedy> tried(Question question, const Given& given, unsigned chosen) {
  Remedy remedy;
  for (std::size_t bit = 0; bit < memory_changes.size(); ++bit) {
    if ((chosen >> bit & 1U) == 0) continue;
    const auto& [words, assignment, keeps_result, applies] = memory_changes.at(bit);
    if (!applies(question)) return {};
    remedy.keeps_result &= keeps_result;
    remedy.changes.emplace_back(words);
    remedy.assignments.emplace_back(assignment);
  }
  try {
    const Given changed = given_in(remedy.assignments, given);
    if (changed == given) return {};
    remedy.training = question.training = training_of(question.model, changed);
    remedy.prediction = predict(question, layout_of(question.model, question.training, changed));
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::usage) throw;
    return {};
  }
  return remedy.prediction.fit == Fit::no ? std::nullopt : std::optional(remedy);
}

}  // namespace

std::vector<Remedy> remedies_for(const Question& question, const Prediction& row) {
  constexpr std::size_t most_remedies = 5;
  const Given& given = question.given;
  Layout layout = row.layout;
  if (layout.offload.any() && !given.contains("offload")) {
    layout.offload = {};
    if (!given.contains("microbatch_size") && !question.training.optimizer_in_backward)
      layout.microbatch_size = 1;
    if (!given.contains("recompute")) layout.recompute = Recompute::blocks;
  } else if (row.fit != Fit::no) {
    return {};
  }
  Given keys = settings_of(layout);
  keys.insert(given.begin(), given.end());
  keys["global_batch_size"] = question.training.global_batch_size;
  std::vector<Remedy> remedies;
  std::vector<unsigned> roomy, tight;
  for (unsigned chosen = 1; chosen < 1U << memory_changes.size(); ++chosen) {
    const auto is_part = [&](unsigned other) { return (chosen & other) == other; };
    if (std::ranges::any_of(roomy, is_part)) continue;
    const std::optional<Remedy> remedy = tried(question, keys, chosen);
    if (!remedy || (row.fit != Fit::no && remedy->prediction.layout.offload.any())) continue;
    // A further change is worth naming only if it ends the tightness.
    const bool is_tight = remedy->prediction.fit == Fit::tight;
    if (is_tight && std::ranges::any_of(tight, is_part)) continue;
    (is_tight ? tight : roomy).push_back(chosen);
    remedies.push_back(*remedy);
  }
  std::ranges::stable_sort(remedies, {}, [](const Remedy& remedy) {
    return std::tuple(remedy.changes.size(), remedy.prediction.fit);
  });
  if (remedies.size() > most_remedies) remedies.resize(most_remedies);
  return remedies;
}

}  // namespace parajoule::llm

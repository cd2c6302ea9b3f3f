#include "analysis/metrics/torch_program.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/parse.h"
#include "metering/measure/settings.h"

namespace parajoule::metrics {
namespace {

using measure::TrainingRank;

constexpr auto advice_by_library = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"parajoule", "use larger batches, or let Method exchange less, or less often"},
    {"fsdp2", "use larger batches, reshard_after_forward=False, or HSDP"},
    {"fsdp", "use larger batches, SHARD_GRAD_OP, or HYBRID_SHARD"},
    {"deepspeed", "raise train_micro_batch_size_per_gpu, or lower the ZeRO stage"},
    {"transformers", "raise gradient_accumulation_steps, or exchange less often"},
    {"lightning", "raise accumulate_grad_batches, or exchange less often"},
    {"replicate", "accumulate gradients with set_requires_gradient_sync(False)"},
    {"ddp", "accumulate gradients in no_sync(), or exchange them less often"},
});

/// The sum of a fact over the ranks; 0 if one of them lacks it.
double sum_of_fact(std::span<const TrainingRank> ranks, std::string_view key) {
  double sum = 0;
  for (const TrainingRank& rank : ranks) {
    const auto value = base::parse_number<double>(rank.fact(key));
    if (!value) return 0;
    sum += *value;
  }
  return sum;
}

/// Only under tensor parallelism is it known how ranks with the same tokens divide the FLOPs.
bool has_known_share(const TrainingRank& rank) {
  return rank.counts_tokens || rank.stage > 0 || !rank.fact("sums").empty();
}

}  // namespace

std::string_view advice_on_network(std::span<const TrainingRank> ranks) {
  for (const TrainingRank& rank : ranks) {
    if (!rank.fact("sums").empty()) return "use less tensor parallelism, and none between nodes";
    if (!rank.fact("sequence").empty())
      return "use less context parallelism, and none between nodes";
    if (!rank.fact("activations").empty()) return "exchange activations among fewer ranks";
    for (const auto& [library, advice] : advice_by_library)
      if (rank.fact("library") == library) return advice;
  }
  return "use larger batches, or communicate less often";
}

Utilisation utilisation_of(const measure::Account& account) {
  if (!account.training) return {};
  const measure::Training& training = *account.training;
  const auto& ranks = training.ranks;
  const auto tokens = double(training.tokens()), samples = double(training.samples());
  const auto copies = double(std::ranges::count_if(ranks, &TrainingRank::counts_tokens));
  if (tokens <= 0 || copies == 0 || measure::doubt_about(ranks)) return {};
  Utilisation found{.peak = measure::number_in<double>(account.settings, "peak_flops")
                                .value_or(sum_of_fact(ranks, "peak_flops") / double(ranks.size()))};
  if (const auto given = measure::number_in<double>(account.settings, "flops_per_token")) {
    found.flops_per_token = *given;
  } else if (const double matrices = sum_of_fact(ranks, "flops");
             matrices > 0 && std::ranges::all_of(ranks, has_known_share)) {
    double views = 1;
    for (const TrainingRank& rank : ranks)
      views = std::max(views, base::parse_number<double>(rank.fact("views")).value_or(1));
    const double context = samples > 0 ? tokens / samples / views : 0;
    const double attention = sum_of_fact(ranks, "attention_flops") * context;
    found.flops_per_token = (matrices + attention) / copies;
    found.lacks_attention = attention == 0;
  }
  const double possible =
      found.peak * double(ranks.size()) * training.step().time.count() * double(training.steps());
  if (found.flops_per_token > 0 && possible > 0)
    found.share = found.flops_per_token * tokens / possible;
  return found;
}

}  // namespace parajoule::metrics

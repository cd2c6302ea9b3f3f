#include "analysis/llm/search.h"

#include <algorithm>
#include <functional>
#include <map>
#include <tuple>

#include <fmt/format.h>

#include "analysis/llm/program.h"
#include "base/error.h"

namespace parajoule::llm {
namespace {

using Values = std::vector<std::int64_t>;

Values divisors(std::int64_t number, std::int64_t most) {
  Values all;
  for (std::int64_t low = 1; low * low <= number; ++low) {
    if (number % low != 0) continue;
    all.push_back(low);
    if (low * low < number) all.push_back(number / low);
  }
  std::erase_if(all, [&](std::int64_t divisor) { return divisor > most; });
  std::ranges::sort(all);
  return all;
}

/// Layouts of one kind differ only in numbers, so the best stands for them all.
using Kind = std::tuple<std::int64_t, bool, bool, bool>;
Kind kind_of(const Layout& layout) {
  const bool tensor = layout.tensor_parallel > 1, pipeline = layout.pipeline_parallel > 1;
  if (tensor || pipeline) return {layout.zero >= 2, false, tensor, pipeline};
  return {layout.zero, layout.zero == 3 && layout.replicas() > 1, false, false};
}

class Search {
 public:
  Search(const Question& question, const Given& given, Goal goal)
      : question_(question),
        model_(question.model),
        training_(question.training),
        given_(given),
        goal_(goal) {}

  Ranking run() {
    for (const std::int64_t tensor :
         choose("tensor_parallel", divisors(training_.ranks, 4096), 64)) {
      if (model_.heads % tensor != 0 ||
          (model_.kv_heads % tensor != 0 && tensor % model_.kv_heads != 0))
        continue;
      for (const std::int64_t pipeline :
           choose("pipeline_parallel", divisors(training_.ranks / tensor, 1024), model_.layers)) {
        const std::int64_t data = training_.ranks / tensor / pipeline;
        if (training_.global_batch_size % data == 0)
          with_ranks(
              {.tensor_parallel = tensor, .pipeline_parallel = pipeline, .data_parallel = data});
      }
    }
    if (result_.layouts == 0)
      throw base::Error(
          base::Fault::usage,
          fmt::format(
              "no layout divides global_batch_size = {} among {} ranks{}; choose a multiple of "
              "the ranks",
              training_.global_batch_size, training_.ranks, " with the keys that were set"));
    select();
    return result_;
  }

 private:
  /// Only the value that the user has set, or else all up to `most`.
  Values choose(const std::string& key, Values all, std::int64_t most = 1 << 30) const {
    const auto set = given_.find(key);
    std::erase_if(all, [&](std::int64_t value) {
      return set == given_.end() ? value > most : set->second != base::Value(value);
    });
    return all;
  }

  bool allows(const Layout& layout, const std::string& key) const {
    return !given_.contains(key) || given_.at(key) == settings_of(layout).at(key);
  }

  void with_ranks(Layout layout) {
    std::vector<std::pair<bool, Recompute>> variants;
    for (const bool sequence : {true, false})
      for (const Recompute recompute : {Recompute::none, Recompute::attention, Recompute::blocks}) {
        layout.sequence_parallel = sequence;
        layout.recompute = recompute;
        const bool useless =
            recompute == Recompute::attention && training_.flash() && !given_.contains("recompute");
        const bool split =
            layout.tensor_parallel > 1 ? allows(layout, "sequence_parallel") : !sequence;
        if (!useless && split && allows(layout, "recompute"))
          variants.emplace_back(sequence, recompute);
      }
    const std::int64_t batch = training_.global_batch_size / layout.data_parallel;
    const Values sizes = choose("microbatch_size", divisors(batch, batch));
    for (const auto& [zero, shards] : shardings(layout.data_parallel))
      for (const auto& [sequence, recompute] : variants) {
        layout.zero = zero;
        layout.shard_ranks = shards;
        layout.sequence_parallel = sequence;
        layout.recompute = recompute;
        with_sizes(layout, sizes);
      }
  }

  std::vector<std::pair<std::int64_t, std::int64_t>> shardings(std::int64_t ranks) const {
    std::vector<std::pair<std::int64_t, std::int64_t>> all;
    for (const std::int64_t zero : choose("zero", {0, 1, 2, 3}))
      for (const std::int64_t shards : choose("shard_ranks", divisors(ranks, ranks)))
        if (zero == 0 ? shards == 1 : shards > 1 || (ranks == 1 && given_.contains("zero")))
          all.emplace_back(zero, shards);
    return all;
  }

  /// Larger microbatches need more memory, so they are left out once the activations alone are too
  /// large.
  void with_sizes(Layout layout, const Values& sizes) {
    const std::int64_t ranks = layout.pipeline_parallel;
    Values counts;
    for (std::int64_t count = 1; count == 1 || (ranks > 1 && count * ranks <= model_.layers + 2);
         ++count)
      counts.push_back(count);
    counts = choose("stages_per_rank", counts, 16);
    for (const std::int64_t size : sizes) {
      layout.microbatch_size = size;
      layout.microbatches = training_.global_batch_size / layout.data_parallel / size;
      double least = counts.empty() ? 0 : 1e300;
      for (const std::int64_t count : counts) {
        layout.stages_per_rank = count;
        // Interleaving takes the microbatches in groups of one for each rank.
        if (count == 1 || layout.microbatches % ranks == 0 || given_.contains("stages_per_rank"))
          least = std::min(least, consider(layout));
      }
      if (least > 1.5 * question_.cluster.machine().memory_bytes) return;
    }
  }

  double cost(const Prediction& row) const {
    return (goal_ == Goal::energy ? row.joules : row.seconds).value;
  }

  void keep_better(std::optional<Prediction>& best, const Prediction& row) const {
    if (!best || cost(row) < (1 - 1e-9) * cost(*best)) best = row;
  }

  /// Returns the layout's memory.
  double consider(const Layout& layout) {
    ++result_.layouts;
    const Setup setup{model_, training_, layout};
    const Memory memory = peak_memory(setup, parts_of(setup));
    if (fit_of(memory, question_.cluster) == Fit::no) {
      if (!result_.smallest || memory.total() < result_.smallest->memory.total())
        result_.smallest = predict(question_, layout);
      return memory.total();
    }
    const Prediction row = predict(question_, layout);
    keep_better(best_[kind_of(layout)], row);
    if (row.fit == Fit::yes) keep_better(roomy_, row);
    if ((!written_ || cost(row) < cost(*written_)) && why_no_program(setup).empty())
      keep_better(written_, row);
    return memory.total();
  }

  /// The best layout that is not tight always has a row, and so has the best that can be written.
  void select() {
    constexpr std::size_t most_kinds = 6;
    std::vector<Prediction>& rows = result_.rows;
    const auto sort = [&] {
      std::ranges::stable_sort(rows, {}, [&](const Prediction& row) { return cost(row); });
    };
    for (const auto& [kind, row] : best_) rows.push_back(*row);
    sort();
    if (rows.size() > most_kinds) rows.resize(most_kinds);
    for (const std::optional<Prediction>& row : {roomy_, written_})
      if (row && std::ranges::count(rows, row->layout, &Prediction::layout) == 0)
        rows.push_back(*row);
    sort();
    if (!rows.empty()) result_.smallest.reset();
  }

  const Question& question_;
  const Model& model_;
  const Training& training_;
  const Given& given_;
  Goal goal_;
  std::map<Kind, std::optional<Prediction>> best_;
  std::optional<Prediction> roomy_, written_;
  Ranking result_;
};

}  // namespace

Ranking search(const Question& question, const Given& given, Goal goal) {
  constexpr std::int64_t most_ranks = 1 << 17;
  if (question.training.ranks > most_ranks)
    throw base::Error(
        base::Fault::usage,
        fmt::format("--best takes up to {} ranks, not {}; without it, simulate predicts "
                    "one layout",
                    most_ranks, question.training.ranks));
  return Search(question, given, goal).run();
}

}  // namespace parajoule::llm

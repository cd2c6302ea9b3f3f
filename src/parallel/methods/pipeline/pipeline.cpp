// Synchronous pipelines: GPipe (arXiv:1811.06965), DAPPLE (arXiv:2007.01045), SPP
// (arXiv:2204.10562) and any other schedule of schedule/.
//
//   g <- sum_m (n_m / n) g_m(w)      the microbatches, in the order of the schedule
//   w <- w - lr g
//
// The replicas of a stage share each microbatch. They reduce-scatter a block's gradients after its
// last backward pass, update one slice each, and all-gather the weights in the next step.
//
// On GPUs, all ranks follow one order of transfers: the targets by microbatch, the all-gathers by
// block, the actions' messages and reduce-scatters by the timeline, and last those of tied blocks.
#include <algorithm>
#include <cmath>
#include <numeric>
#include <optional>

#include <fmt/format.h>

#include "parallel/methods/normalisation.h"
#include "parallel/methods/options.h"
#include "parallel/methods/pipeline/placement.h"
#include "parallel/methods/pipeline/stages.h"
#include "parallel/schedule/activation_memory.h"
#include "parallel/schedule/catalog.h"
#include "parallel/schedule/csv.h"

namespace parajoule::methods::pipeline {
namespace {

/// A forward pass that its backward pass follows at once is not worth repeating.
bool goes_back_next(const schedule::Row& row, std::size_t at) {
  return row[at + 1].stage == row[at].stage && row[at + 1].microbatch == row[at].microbatch;
}

class Pipeline final : public Method {
 public:
  Pipeline(comm::Communicator& world, const Settings& settings)
      : world_(world), recompute_(settings.flag("recompute")) {}

  void step(Worker& worker) override {
    Stages& stages = stages_of(worker);
    ShardedBlocks& parameters = stages.parameters();
    const Held& held = worker.blocks().held();
    const schedule::Row& row = held.actions;
    const auto tied = [&](int block) { return worker.layout().blocks[std::size_t(block)].tied; };
    stages.feed(held.microbatches);
    parameters.start_gathers();
    for (int block = 0; block < parameters.count(); ++block) worker.blocks().begin_gradients(block);
    std::vector<int> left(held.stages.size(), held.microbatches);
    for (std::size_t at = 0; at < row.size(); ++at) {
      const auto soon = std::span(row).subspan(at, std::min<std::size_t>(3, row.size() - at));
      for (const Action& action : stages.ordered() ? std::span(held.arrivals[at]) : soon)
        stages.expect(action);
      if (row[at].pass == Pass::forward) {
        stages.forward(row[at], recompute_ && !goes_back_next(row, at));
        continue;
      }
      const bool complete = row[at].frees() && --left[std::size_t(row[at].stage)] == 0;
      stages.backward(row[at], [&](int block) {
        if (complete && !tied(block)) parameters.start_reduce(block);
      });
    }
    for (int block = 0; block < parameters.count(); ++block)
      if (tied(block)) parameters.start_reduce(block);
    stages.flush();
    parameters.update();
  }

  void leave(Worker& worker) override { stages_of(worker).share_statistics(); }

  base::Vector forward(Worker& worker) override {
    const Held& held = worker.blocks().held();
    return stages_of(worker).evaluate(held.actions, held.microbatches, held.arrivals);
  }

 private:
  Stages& stages_of(Worker& worker) { return stages_ ? *stages_ : stages_.emplace(worker, world_); }

  comm::Communicator& world_;
  bool recompute_;
  std::optional<Stages> stages_;
};

/// The ranks of each row of the schedule by the option `placement`; none without it.
std::vector<Ranks> placed_ranks(const Settings& settings, int ranks) {
  const auto& placement = settings.wholes("placement");
  refuse_unless(settings.wholes("replicas").empty(), settings, "placement", "without `replicas`");
  std::vector<Ranks> rows;
  for (int rank = 0; const std::int64_t given : placement) {
    const auto row = std::size_t(std::min<std::int64_t>(given, ranks));
    rows.resize(std::max(rows.size(), row + 1));
    rows[row].all.push_back(rank++);
  }
  if (!rows.empty() &&
      (std::ssize(placement) != ranks || std::ranges::contains(rows, 0, &Ranks::count)))
    refuse(
        fmt::format("pipeline.placement = {}: must give a row of the schedule to each of {} ranks, "
                    "and leave out no row from 0 on",
                    base::written(placement), ranks));
  return rows;
}

/// What the options say without the model.
class Arrangement {
 public:
  Arrangement(const Settings& settings, int ranks)
      : order_(schedule::find_order(settings.word("order"))) {
    const auto& cuts = settings.wholes("cuts");
    std::vector<std::int64_t> replicas = settings.wholes("replicas");
    std::vector<Ranks> placed = placed_ranks(settings, ranks);
    std::ranges::transform(placed, std::back_inserter(replicas), &Ranks::count);
    for (const char* option : {"microbatches", "chunks"})
      refuse_unless(order_ != nullptr, settings, option, "with an order that is not a file");
    if (order_ != nullptr) {
      const int chunks = order_->size(1, 1, int(settings.whole("chunks"))).chunks;
      const int by_cuts = cuts.empty() ? ranks : int(cuts.size()) / chunks + 1;
      const int rows = replicas.empty() ? std::min(by_cuts, ranks) : int(replicas.size());
      const int given = int(settings.whole("microbatches"));
      size_ = order_->size(rows, given > 0 ? given : 4 * rows, chunks);
    } else {
      size_.ranks = file_.emplace(schedule::read_schedule(settings.word("order"))).ranks();
    }
    const int stages = file_ ? file_->stages() : size_.ranks * size_.chunks;
    if (!cuts.empty() && std::ssize(cuts) + 1 != stages)
      refuse(
          fmt::format("pipeline.cuts = {}: makes {} stages, but the schedule has {}; change the "
                      "cuts, or the ranks, replicas or chunks",
                      base::written(cuts), cuts.size() + 1, stages));
    if (size_.ranks > ranks)
      refuse(fmt::format("pipeline: the schedule needs at least {} ranks, and there are {}",
                         size_.ranks, ranks));
    if (replicas.empty() && ranks % size_.ranks != 0)
      refuse(
          fmt::format("pipeline: {} ranks cannot be divided equally among {} rows of the schedule; "
                      "give each row's number in pipeline.replicas",
                      ranks, size_.ranks));
    if (replicas.empty()) replicas.assign(std::size_t(size_.ranks), ranks / size_.ranks);
    if (std::ssize(replicas) != size_.ranks ||
        std::accumulate(replicas.begin(), replicas.end(), 0.0) != ranks)
      refuse(
          fmt::format("pipeline.replicas = {}: must have a number for each row of the schedule "
                      "({}), and add up to ranks = {}",
                      base::written(replicas), size_.ranks, ranks));
    for (int first = 0; placed.size() < replicas.size(); first += placed.back().count())
      placed.push_back(Ranks::consecutive(first, int(replicas[placed.size()])));
    for (int stage = 0; stage < stages; ++stage)
      ranks_.push_back(placed[std::size_t(file_ ? file_->rank_of(stage) : stage % size_.ranks)]);
  }

  void limit_microbatches(std::int64_t most) {
    size_.microbatches = std::max(1, int(std::min<std::int64_t>(most, size_.microbatches)));
  }
  const std::vector<Ranks>& ranks_of_stages() const { return ranks_; }
  schedule::Schedule schedule_for(schedule::Costs costs) const {
    return file_ ? *file_ : order_->make(size_, costs);
  }

 private:
  const schedule::Order* order_;
  schedule::Size size_{};
  std::optional<schedule::Schedule> file_;
  std::vector<Ranks> ranks_;
};

/// The most elements that the rank keeps at once, for each sample of its part of a microbatch.
double peak_of(const Holding& held, const layout::Layout& model, bool recompute) {
  double stashed = 0, peak = 0;
  for (const Action& action : held.actions) {
    const base::Range blocks = held.stages[std::size_t(action.stage)].blocks;
    const schedule::ActivationMemory memory{.input = double(model.width_before(blocks.begin)),
                                            .kept = kept_by(model, blocks),
                                            .recompute = recompute};
    if (action.pass == Pass::forward) stashed += memory.stashed();
    peak = std::max(peak, stashed + memory.transient());
    if (action.frees()) stashed -= memory.stashed();
  }
  return peak;
}

Holding holding(const layout::Layout& model, const Placement& at, const Settings& settings) {
  Arrangement arrangement(settings, at.ranks);
  std::vector<int> replicas;
  std::ranges::transform(arrangement.ranks_of_stages(), std::back_inserter(replicas),
                         &Ranks::count);
  if (const auto least = least_samples_of_pass(model);
      least > 1 && settings.whole("microbatches") == 0)
    arrangement.limit_microbatches(at.global_batch_size / least / std::ranges::max(replicas));
  std::vector<Stage> stages;
  std::vector<schedule::Cost> costs;
  std::size_t own = 0;
  for (const base::Range blocks : cut("pipeline", model, settings.wholes("cuts"), replicas)) {
    const Ranks& ranks = arrangement.ranks_of_stages()[stages.size()];
    if (ranks.contains(at.rank)) own = stages.size();
    stages.push_back({blocks, ranks});
    const double time = work_of(model, blocks) / ranks.count();
    costs.push_back({time, time, time});
  }
  const schedule::Schedule made = arrangement.schedule_for(costs);
  Holding held = sharding_of(model, stages, at.rank).holding();
  held.stages = std::move(stages);
  held.actions = made.rows()[std::size_t(made.rank_of(int(own)))];
  if (!at.simulated) held.arrivals = schedule::arrivals_of(made, costs, made.rank_of(int(own)));
  held.microbatches = made.microbatches();
  held.splits_backward = made.splits_backward();
  held.activations = std::ceil(double(at.global_batch_size) / held.microbatches / replicas[own]) *
                     peak_of(held, model, settings.flag("recompute"));
  return held;
}

}  // namespace

Entry entry() {
  return {
      .name = "pipeline",
      .summary = "synchronous training in which microbatches flow through stages of the model",
      .paper = "arXiv:2007.01045",
      .options =
          {word("order", "1f1b", "a schedule that `parajoule pipelines` lists, or a CSV file"),
           whole("microbatches", "0",
                 "microbatches in each step; 0: up to four for each rank, not counting replicas", 0,
                 4096),
           whole("chunks", "0", "stages on each rank; 0: two if `order` is interleaved, else one",
                 0, 4096),
           wholes("cuts", "[]",
                  "blocks at which a new stage begins, counted from 0; []: balanced stages", 0),
           wholes("replicas", "[]", "number of ranks of each stage; []: the same for all", 1),
           wholes("placement", "[]", "the stage of each rank, in place of `replicas`", 0),
           flag("recompute", "false", "keep only a stage's input, and repeat its forward pass")},
      .traits = [](const Settings&) { return Traits{.one_model = true, .stages = true}; },
      .make = construct<Pipeline>,
      .holding = holding};
}

}  // namespace parajoule::methods::pipeline

// A. Kosson et al., "Pipelined Backpropagation at Scale: Training Large Models without Batches",
// MLSys 2021, arXiv:2003.11666.
//
// In step t, a stage with S stages after it runs batch t forward and batch t - D backward, where
// D = 2 S, and updates its weights at once. The backward pass uses the current weights.
//
//   forward with  w - lr D v   or   w + D (w - w_before)      linear weight prediction
//   v' <- mu v + g
//   w  <- w - lr (a v' + b g)      spike compensation: a = mu^D, b = (1 - mu^D) / (1 - mu)
//       = w - lr v' - lr b mu (v' - v)
//
// The second form corrects the optimizer's own step. The pipeline drains before ranks meet.
#include <algorithm>
#include <numeric>
#include <optional>

#include <fmt/format.h>

#include "parallel/methods/options.h"
#include "parallel/methods/pipeline/placement.h"
#include "parallel/methods/pipeline/stages.h"
#include "parallel/schedule/cuts.h"

namespace parajoule::methods::pipelined_backpropagation {
namespace {

using schedule::Pass;

constexpr std::string_view method_name = "pipelined_backpropagation";

bool compensates(const Settings& settings, std::string_view way) {
  return settings.word("compensation") == way || settings.word("compensation") == "both";
}

int delay_of(std::size_t stage, std::size_t stages) { return 2 * int(stages - 1 - stage); }

class PipelinedBackpropagation final : public Method {
 public:
  PipelinedBackpropagation(comm::Communicator& world, const Settings& settings)
      : world_(world),
        spike_(compensates(settings, "spike")),
        predicts_(compensates(settings, "prediction")),
        by_weights_(settings.word("prediction") == "weights") {}

  void step(Worker& worker) override {
    set_up(worker);
    stages_->feed(1, slot(fed_));
    rates_[std::size_t(slot(fed_))] = worker.progress().learning_rate;
    if (stages_->ordered()) stages_->expect({own_.front().number, Pass::forward, slot(fed_)});
    stages_->send_gradient();
    for (const Own& stage : own_) run_forward(worker, stage, fed_);
    go_back(worker, fed_++);
  }

  void leave(Worker& worker) override {
    set_up(worker);
    stages_->send_gradient();
    for (int late = 0; late < own_.front().delay; ++late) {
      go_back(worker, fed_ + late);
      stages_->send_gradient();
    }
    fed_ = 0;
    stages_->flush();
    stages_->share_statistics();
  }

  base::Vector forward(Worker& worker) override {
    set_up(worker);
    schedule::Row row;
    for (int microbatch = 0; microbatch < 2 * world_.size(); ++microbatch)
      for (const Own& stage : own_) row.push_back({stage.number, Pass::forward, microbatch});
    return stages_->evaluate(row, 2 * world_.size());
  }

 private:
  struct Own {
    int number, delay;
    base::Range blocks, stored;
  };

  int slot(std::int64_t batch) const { return int(batch % std::ssize(rates_)); }

  void run_forward(Worker& worker, const Own& stage, std::int64_t batch) {
    const base::Vector weights = worker.weights()[stage.stored];
    const bool predicts = predicts_ && stage.delay > 0 && batch > stage.delay;
    if (predicts) {
      scratch_[stage.stored].copy(weights);
      if (by_weights_)
        weights.add(undo_[stage.stored], -stage.delay);
      else
        weights.add(worker.velocity()[stage.stored],
                    -worker.progress().learning_rate * stage.delay);
    }
    stages_->forward({stage.number, Pass::forward, slot(batch)});
    if (!stages_->ordered()) stages_->expect({stage.number, Pass::backward, slot(batch)});
    if (predicts) weights.copy(scratch_[stage.stored]);
  }

  void go_back(Worker& worker, std::int64_t step) {
    // The next rank sends the gradient of its previous step, which this rank needs in its next.
    if (const std::int64_t batch = step + 1 - own_.back().delay;
        stages_->ordered() && batch >= 0 && batch < fed_)
      stages_->expect({own_.back().number, Pass::backward, slot(batch)});
    for (const Own& stage : own_) {
      const std::int64_t batch = step - stage.delay;
      if (batch < 0 || batch >= fed_) continue;
      for (std::size_t block = stage.blocks.begin; block < stage.blocks.end; ++block)
        worker.blocks().begin_gradients(int(block));
      stages_->backward({stage.number, Pass::backward, slot(batch)},
                        [&](int block) { worker.blocks().end_gradients(block); });
      update(worker, stage, rates_[std::size_t(slot(batch))]);
    }
  }

  void update(Worker& worker, const Own& stage, double rate) {
    const base::Vector weights = worker.weights()[stage.stored];
    const double mu = worker.momentum().value_or(0);
    double b_mu = 0;
    for (int missed = 0; spike_ && missed < stage.delay; ++missed) b_mu = mu * (1 + b_mu);
    if (!undo_.empty()) undo_[stage.stored].copy(weights);
    if (b_mu > 0) scratch_[stage.stored].copy(worker.velocity()[stage.stored]);
    worker.update(worker.weights(), worker.gradients(), stage.stored, rate);
    if (b_mu > 0) {
      scratch_[stage.stored].add(worker.velocity()[stage.stored], -1);
      weights.add(scratch_[stage.stored], rate * b_mu);
    }
    if (!undo_.empty()) undo_[stage.stored].add(weights, -1);
  }

  void set_up(Worker& worker) {
    if (stages_) return;
    // Without momentum no velocity is stored, and the two forms of prediction are equal.
    if (worker.momentum() == 0.0) by_weights_ = true;
    stages_ =
        std::make_unique<pipeline::Stages>(worker, world_, pipeline::Stages::Flow::continuous);
    const std::span all = stages_->all();
    const std::vector<layout::Block>& model = worker.layout().blocks;
    const auto is_own = [&](const Stage& stage) { return stage.ranks.contains(world_.rank()); };
    const std::size_t first = model[std::ranges::find_if(all, is_own)->blocks.begin].range.begin;
    for (std::size_t stage = 0; stage < all.size(); ++stage)
      if (const auto& [blocks, ranks] = all[stage]; ranks.contains(world_.rank()))
        own_.push_back(
            {int(stage),
             delay_of(stage, all.size()),
             blocks,
             {model[blocks.begin].range.begin - first, model[blocks.end - 1].range.end - first}});
    rates_.resize(2 * all.size());
    if (spike_ || predicts_) scratch_ = worker.spare();
    if (predicts_ && by_weights_) undo_ = worker.spare();
  }

  comm::Communicator& world_;
  bool spike_, predicts_, by_weights_;
  std::unique_ptr<pipeline::Stages> stages_;
  std::vector<Own> own_;
  std::int64_t fed_ = 0;       ///< batches since the pipeline was empty
  std::vector<double> rates_;  ///< of the batches in the pipeline, by slot
  base::Vector scratch_;
  base::Vector undo_;  ///< w_before - w
};

Holding holding(const layout::Layout& model, const Placement& at, const Settings& settings) {
  std::vector<std::int64_t> cuts(model.blocks.size() - 1);
  std::iota(cuts.begin(), cuts.end(), 1);
  if (!std::holds_alternative<std::string>(settings.entries().at("cuts").value))
    cuts = settings.wholes("cuts");
  const std::vector<int> single(std::size_t(at.ranks), 1);
  const auto blocks = pipeline::cut(method_name, model, cuts, single);
  if (blocks.size() < single.size())
    refuse(fmt::format("{}.cuts = {}: makes {} stages, and each of {} ranks needs one", method_name,
                       base::written(cuts), blocks.size(), at.ranks));
  if (std::ranges::any_of(std::span(model.blocks).first(blocks.back().begin), &layout::Block::tied))
    refuse(
        fmt::format("{}: two stages of this model share weights, and would update them with "
                    "different delays; use method = \"pipeline\"",
                    method_name));
  std::vector<double> work;
  work.reserve(blocks.size());
  for (const base::Range each : blocks) work.push_back(pipeline::work_of(model, each));
  const std::vector<std::size_t> firsts = schedule::balanced_cuts(work, single);
  std::vector<Stage> stages;
  double kept = 0;
  for (int rank = 0; rank < at.ranks; ++rank)
    for (std::size_t stage = stages.size(); stage < firsts[std::size_t(rank) + 1]; ++stage) {
      stages.push_back({blocks[stage], Ranks::consecutive(rank, 1)});
      if (rank == at.rank)
        kept += (delay_of(stage, blocks.size()) + 1) * pipeline::kept_by(model, blocks[stage]);
    }
  Holding held = pipeline::sharding_of(model, stages, at.rank).holding();
  held.stages = std::move(stages);
  held.activations = kept * double(at.global_batch_size);
  return held;
}

void check_optimizer(const Settings& settings, std::optional<double> momentum) {
  refuse_unless(compensates(settings, "prediction") || settings.word("prediction") == "velocity",
                settings, "prediction", "with compensation = \"prediction\" or \"both\"");
  const bool by_velocity =
      compensates(settings, "prediction") && settings.word("prediction") == "velocity";
  if (!momentum && (by_velocity || compensates(settings, "spike")))
    refuse(
        fmt::format("{}.compensation = {}: needs sgd with nesterov = false; otherwise use "
                    "compensation = \"none\", or \"prediction\" with prediction = \"weights\"",
                    method_name, settings.word("compensation")));
}

}  // namespace

Entry entry() {
  base::Option cuts = wholes(
      "cuts", "[]",
      "blocks at which a new stage begins, counted from 0, or \"all\"; []: one stage per rank", 0);
  cuts.choices = {"all"};
  return {.name = "pipelined_backpropagation",
          .summary = "a pipeline that stays full: each stage updates with delayed gradients",
          .paper = "arXiv:2003.11666",
          .options = {cuts,
                      word("compensation", "both", "how the delay of gradients is compensated",
                           {"none", "spike", "prediction", "both"}),
                      word("prediction", "velocity",
                           "predict future weights from the momentum (velocity), or from their "
                           "last change (weights)",
                           {"velocity", "weights"})},
          .traits =
              [](const Settings& settings) {
                return Traits{.drift = usual_drift,
                              .one_model = true,
                              .spares = int(settings.word("compensation") != "none") +
                                        int(settings.word("prediction") == "weights"),
                              .stages = true,
                              .drains = true};
              },
          .make = construct<PipelinedBackpropagation>,
          .check_optimizer = check_optimizer,
          .holding = holding};
}

}  // namespace parajoule::methods::pipelined_backpropagation

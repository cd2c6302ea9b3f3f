#pragma once

// One rank that trains a model on data: what methods see as a Worker.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/blocks.h"
#include "parallel/methods/driver.h"
#include "parallel/methods/worker.h"
#include "parallel/optimize/catalog.h"
#include "runs/experiment/experiment.h"
#include "training/data/loader.h"
#include "training/nn/chain.h"
#include "training/nn/gradients.h"
#include "training/nn/task.h"
#include "training/train/agreement.h"
#include "training/train/batches.h"
#include "training/train/fault.h"
#include "training/train/model_state.h"
#include "training/train/phases.h"

namespace parajoule::train {

class ModelWorker;

/// A model's passes block by block: what methods that split it see of the worker.
class ModelBlocks final : public methods::Blocks {
 public:
  explicit ModelBlocks(ModelWorker& worker);

  /// Collective. The outputs for a batch that is evaluated, from the method's own forward pass. A
  /// rank without samples gives and gets an undefined tensor.
  at::Tensor evaluate(methods::Driver& driver, const at::Tensor& inputs);

  const methods::Held& held() const override;
  void bind(int block, methods::Parameters memory) override;
  methods::Samples samples() const override;
  base::Vector inputs() override;
  base::Vector targets() override;
  void begin_gradients(int block) override;
  void end_gradients(int block) override;
  base::Vector forward(int block, methods::Microbatch part, base::Vector input) override;
  void discard(int block, methods::Microbatch part) override;
  base::Vector loss(methods::Microbatch part, base::Vector output, base::Vector targets,
                    double weight) override;
  base::Vector backward(int block, methods::Microbatch part, base::Vector gradient,
                        schedule::Pass pass) override;

 private:
  base::Vector returned(const at::Tensor& result);
  /// The last result, or values of the method that enter `block` or leave the one before.
  at::Tensor tensor_of(base::Vector values, std::size_t samples, std::size_t block) const;

  ModelWorker& worker_;
  nn::Chain chain_;
  at::Tensor result_, targets_;
  std::map<int, at::Tensor> loss_gradients_;  ///< by microbatch
};

/// The losses of a step, on their way to the host.
struct StepLosses {
  struct Part {
    std::int64_t samples;
    at::Tensor mean, wrong;
  };
  std::vector<Part> parts;

  /// Their sum, which may be NaN. The device must have finished the step.
  Standing sum() const;
};

class ModelWorker final : public methods::Worker {
 public:
  struct Parts {
    const experiment::Experiment& experiment;
    comm::Communicator& group;
    comm::Communicator& host;  ///< the same ranks, with memory on the host
    Device& device;
    ModelState& model;
    const nn::Task& task;
    Phases& phases;
    InjectedFault& fault;
    Batches& batches;
    std::int64_t samples = 0;  ///< in the training set
    /// Each rank clips its own gradient after the pass. Otherwise the optimizer's is clipped.
    bool clips_own_gradient = false;
  };
  explicit ModelWorker(Parts parts);

  /// Before each step of the method.
  void begin_step(const data::Loader::Batch& batch, const methods::Progress& progress);

  /// Both passes outside of any step, to time them. They overwrite gradients and buffers.
  void trial_pass(const data::Loader::Batch& batch);

  /// What methods that choose samples have asked for and the run must go on with. The names are the
  /// same on all ranks at any time.
  void save(base::Archive& archive) const;
  void load(const base::Archive& archive);

  /// Those that this rank has computed in this step.
  const StepLosses& step_losses() const { return step_losses_; }

  base::Vector weights() override { return model_.held.own.weights; }
  base::Vector gradients() override { return model_.held.own.gradients; }
  base::Vector buffers() override { return model_.replica.buffers; }
  const layout::Layout& layout() const override { return model_.layout; }
  base::Vector spare() override;
  void compute_gradients(methods::PassHooks& watch) override;
  ModelBlocks& blocks() override { return blocks_; }
  void update(base::Vector weights, base::Vector gradients, base::Range range,
              double learning_rate) override;
  std::optional<double> momentum() const override { return momentum_; }
  base::Vector velocity() override { return model_.optimizer->velocity(); }
  methods::Progress progress() const override { return progress_; }
  /// Single losses come from the pass that trains: what they cost is in its time.
  base::Vector losses() override;
  /// The rank waits for the batch as for any other.
  void draw(std::span<const std::int64_t> samples) override;
  base::Seconds now() const override { return monotonic_now(); }
  using methods::Worker::compute_gradients;
  using methods::Worker::update;

 private:
  friend ModelBlocks;

  void take(const data::Loader::Batch& batch);
  void keep_losses(const at::Tensor& outputs);
  void begin_pass();
  at::Tensor loss_of(const at::Tensor& outputs, const at::Tensor& targets);
  at::Tensor forward(methods::PassHooks& watch);
  void backward(const at::Tensor& loss, methods::PassHooks& watch);
  void check_gradients(const std::vector<std::string>& without_gradient) const;
  void clip(base::Vector gradients);
  void clip_on_gpu(base::Vector gradients);
  bool takes_step(base::Vector gradients);

  Parts parts_;
  ModelState& model_ = parts_.model;
  std::optional<double> clip_norm_ = parts_.experiment.clip_norm;
  std::optional<double> momentum_ = optimize::momentum(parts_.experiment.optimizer.settings);
  std::unique_ptr<nn::Gradients> backward_;  ///< of the replica
  ModelBlocks blocks_;
  methods::Progress progress_;
  at::Tensor inputs_;
  at::Tensor targets_;
  std::vector<std::int64_t> indices_;           ///< of the batch, in the training set
  base::Vector losses_;                         ///< of each sample, once a method has asked
  std::optional<nn::LossScale::Step> decided_;  ///< of this step, once it is known
  StepLosses step_losses_;
  base::Vector squared_norm_;  ///< one number on the GPU
};

}  // namespace parajoule::train

#pragma once

// A model's passes block by block: what methods that split it see of the worker.

#include "parallel/methods/blocks.h"
#include "parallel/methods/driver.h"
#include "training/nn/chain.h"

namespace parajoule::train {

class ModelWorker;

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

}  // namespace parajoule::train

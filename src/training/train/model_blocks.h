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
  base::Vector forward(int block, methods::Samples samples, base::Vector input) override;
  base::Vector loss(base::Vector output, double weight) override;
  base::Vector backward(int block, base::Vector gradient) override;

 private:
  base::Vector returned(const at::Tensor& result);
  /// The last result with its shape, or values of the method with a row for each sample.
  at::Tensor tensor_of(base::Vector values, std::size_t samples) const;

  ModelWorker& worker_;
  nn::Chain chain_;
  std::vector<std::size_t> samples_of_;  ///< each block's forward pass
  at::Tensor result_;
};

}  // namespace parajoule::train

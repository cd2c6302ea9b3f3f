#pragma once

// The passes of a problem block by block. Each layer is a block.

#include <memory>
#include <vector>

#include "parallel/methods/blocks.h"
#include "parallel/trace/clock.h"
#include "parallel/trace/pass.h"

namespace parajoule::trace {

/// Only a linear network has activations; the other objectives hand on empty vectors.
class Blocks final : public methods::Blocks {
 public:
  /// All arguments outlive it.
  Blocks(const methods::Worker& worker, const methods::Held& held, const Problem& problem,
         const Clock& clock, int trainer);

  const methods::Held& held() const override { return held_; }
  void bind(int block, methods::Parameters memory) override;
  methods::Samples samples() const override;
  base::Vector inputs() override;
  base::Vector forward(int block, methods::Samples samples, base::Vector input) override;
  base::Vector loss(base::Vector output, double weight) override;
  base::Vector backward(int block, base::Vector gradient) override;

 private:
  struct Layer {
    methods::Parameters memory;
    Row input;
  };
  base::Vector returned(Row values);

  const methods::Worker& worker_;
  const methods::Held& held_;
  const Problem& problem_;
  const LinearNetwork* network_;
  const Clock& clock_;
  int trainer_;
  std::vector<std::int64_t> samples_;
  std::vector<Layer> layers_;
  std::unique_ptr<Pass> pass_;
  double weight_ = 1;
  Row result_;
};

}  // namespace parajoule::trace

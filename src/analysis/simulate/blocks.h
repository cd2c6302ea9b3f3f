#pragma once

// Simulated passes block by block.

#include <vector>

#include "analysis/simulate/plan.h"
#include "parallel/methods/blocks.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::simulate {

/// A strip takes its block's time in proportion to its rows and samples. Activations have their
/// true length where a method may read them, before and after linear blocks.
class Blocks final : public methods::Blocks {
 public:
  /// All arguments outlive it.
  Blocks(const methods::Worker& worker, const methods::Held& held, const Plan& plan,
         virtual_time::World& world, comm::Communicator& group);

  const methods::Held& held() const override { return held_; }
  void bind(int block, methods::Parameters memory) override;
  methods::Samples samples() const override { return samples_; }
  base::Vector inputs() override;
  base::Vector forward(int block, methods::Samples samples, base::Vector input) override;
  base::Vector loss(base::Vector output, double) override { return output; }
  base::Vector backward(int block, base::Vector gradient) override;

 private:
  struct Pass {
    LayerTime time;
    std::size_t parameters = 0;  ///< that the block is bound to
    double factor = 1;           ///< on its time in this step
    base::Vector input;
  };
  base::Vector input_of(std::size_t block);

  const methods::Worker& worker_;
  const methods::Held& held_;
  const Plan& plan_;
  virtual_time::World& world_;
  comm::Communicator& group_;
  std::vector<std::int64_t> samples_;
  std::vector<Pass> passes_;
};

}  // namespace parajoule::simulate

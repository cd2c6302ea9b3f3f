#pragma once

// The passes of a problem block by block. Each layer is a block.

#include <map>
#include <vector>

#include "parallel/methods/blocks.h"
#include "parallel/trace/clock.h"
#include "parallel/trace/pass.h"

namespace parajoule::trace {

/// Outside of a linear network, a sample's activation is one number: for least squares, the sum so
/// far. A pipeline's first stage has the samples of all ranks.
class Blocks final : public methods::Blocks {
 public:
  /// All arguments outlive it.
  Blocks(const methods::Worker& worker, const methods::Held& held, const Problem& problem,
         const Clock& clock, int trainer, int trainers);

  const methods::Held& held() const override { return held_; }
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

  /// The most pairs of a block and a microbatch that have been kept at once.
  std::size_t peak_activations() const { return peak_; }

 private:
  struct Kept {
    Row input, weights;
    std::int64_t step = 0;
  };
  struct Layer {
    methods::Parameters memory;
    std::map<int, Kept> kept;  ///< by microbatch
    bool stale = false;        ///< The gradients' memory has yet to be cleared.
  };
  std::size_t rows_of(int trainer) const;
  std::vector<std::int64_t> batch() const;
  std::pair<std::size_t, std::size_t> trainer_and_row(std::int64_t sample) const;
  Row derivative(int block, std::int64_t sample, const Kept& kept) const;
  void spend(methods::Microbatch part, int thirds) const;
  base::Vector returned(Row values);

  const methods::Worker& worker_;
  const methods::Held& held_;
  const Problem& problem_;
  const LinearNetwork* network_;
  const Clock& clock_;
  const LeastSquares* squares_;
  int trainer_, trainers_;
  mutable std::vector<std::int64_t> samples_;
  mutable std::int64_t step_of_samples_ = -1;
  std::vector<Layer> layers_;
  std::map<int, Row> slopes_;  ///< of the loss, by microbatch
  Row result_, targets_;
  std::size_t kept_ = 0, peak_ = 0;
};

}  // namespace parajoule::trace

#pragma once

// A table of learned vectors. Only sources of nn/ that know torch include this.

#include <cstdint>
#include <vector>

#include "training/nn/tokens.h"

namespace parajoule::nn {

/// Numbers of rows (B, T), int64 -> those rows (B, T, depth). One later `linear` may use the same
/// weight; both gradients are then summed where they land, without a second matrix.
class Embedding final : public TokenLayer {
 public:
  Embedding(std::int64_t rows, std::int64_t depth, double deviation);
  const at::Tensor& weight() const { return weight_; }
  std::vector<Initial> initials() const override { return {{.deviation = deviation_}}; }
  std::int64_t multiply_adds(const at::Tensor&) const override { return 0; }

 protected:
  at::Tensor compute(const at::Tensor& input) override;
  std::vector<std::int64_t> shape_of(const at::Tensor& input) const override {
    return {input.size(0), input.size(1), weight_.size(1)};
  }

 private:
  at::Tensor weight_;  ///< (rows, depth)
  double deviation_;
};

}  // namespace parajoule::nn

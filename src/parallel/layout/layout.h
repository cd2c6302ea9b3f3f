#pragma once

// How the parameters of a model lie in a replica's vectors: plain values, shared by all ranks.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/vector.h"

namespace parajoule::layout {

/// What a parameter is to its layer. Optimizers may leave biases and normalisation out of weight
/// decay; layer-wise ones treat vectors and matrices differently.
enum class Kind : std::uint8_t { matrix, bias, normalisation, embedding };

struct Parameter {
  std::string name;                 ///< as in the model: "layer1.0.conv1.weight"
  std::vector<std::int64_t> shape;  ///< as the layer sees it
  base::Range range;                ///< where it lies in weights and gradients
  Kind kind = Kind::matrix;
  int backward = 0;  ///< place in the order in which gradients become ready, from 0
};

/// A running statistic that training changes without a gradient (mean, variance).
struct Buffer {
  std::string name;
  std::vector<std::int64_t> shape;
  base::Range range;  ///< where it lies in buffers
};

/// A part of the model with one input, one output and at least one parameter. The model is a chain
/// of them.
struct Block {
  base::Range range;  ///< of its trained parameters; empty if all are frozen
  bool tied = false;  ///< The last block uses these parameters too.
  /// A linear block has only a matrix of outputs x inputs and perhaps a bias after it, and each
  /// output depends on one row. Both numbers are 0 for other blocks.
  std::size_t inputs = 0, outputs = 0;
  base::Range buffers = {};
  base::Range frozen = {};   ///< in a vector of all frozen weights, which is never updated
  bool tied_frozen = false;  ///< The last block uses these frozen weights too.

  // Only pipelines need the following, all for one sample.
  std::vector<std::int64_t> shape = {};  ///< of the output
  double flops = 0;                      ///< of both passes
  double kept = 0;                       ///< elements that the backward pass needs

  /// The backward pass ends with the first block that trains, whose input needs no gradient.
  bool has_backward() const { return range.end > 0; }
  bool has_input_gradient() const { return range.begin > 0; }
  /// The trained and frozen weights of this block and of those before it.
  std::size_t weights_so_far() const { return range.end + frozen.end; }
  bool linear() const { return outputs > 0; }
  /// The rows of a linear block's strip that has so many parameters.
  std::size_t rows_in(std::size_t parameters) const {
    return parameters / (range.size() / outputs);
  }
};

/// Parameters lie in the order of their ranges, without gaps. Frozen ones are not among them.
struct Layout {
  std::vector<Parameter> parameters;
  std::vector<Buffer> buffers;
  std::vector<Block> blocks = {};                 ///< none if the worker cannot run single blocks
  std::size_t input_width = 0, target_width = 0;  ///< elements of a sample, for pipelines

  /// The elements of one sample that enter a block, or that leave the last one.
  std::size_t width_before(std::size_t block) const {
    if (block == 0) return input_width;
    std::size_t width = 1;
    for (const std::int64_t size : blocks[block - 1].shape) width *= std::size_t(size);
    return width;
  }
  std::size_t parameter_count() const {
    return parameters.empty() ? 0 : parameters.back().range.end;
  }
  std::size_t frozen_count() const { return blocks.empty() ? 0 : blocks.back().frozen.end; }
  std::size_t buffer_count() const { return buffers.empty() ? 0 : buffers.back().range.end; }
};

}  // namespace parajoule::layout

#pragma once

// Some frequencies of fields that lie as tokens. Only sources of nn/ that know torch include this.

#include <cstdint>
#include <vector>

#include "training/nn/constant.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {

/// The frequencies that are looked at, of the half spectrum that a real field has: full in latitude
/// (row r stands for e^{-2 pi i r y / height}), from 0 to width / 2 in longitude.
struct Modes {
  std::vector<std::int64_t> rows;
  std::int64_t columns = 0;  ///< 0 ... columns - 1
};

/// Real two-dimensional Fourier transform with orthonormal scaling, and its inverse, over the two
/// middle axes. Each is a product with a matrix of waves for either axis, which skips the
/// frequencies that nobody wants and keeps the channels side by side. At the sizes of FourCastNet
/// that is a seventeenth of the operations of a block and takes less time than libtorch's fast
/// transforms on a CPU. Computes in the element type and on the device of what it is given.
class Spectrum {
 public:
  Spectrum(std::int64_t height, std::int64_t width, const Modes& modes);

  /// field (B, height, width, D) -> (B, 2, rows, columns, D): real parts, then imaginary ones
  at::Tensor transform(const at::Tensor& field) const;

  /// -> (B, height, width, D), all other frequencies zero. As in every real transform the imaginary
  /// parts of zonal wavenumbers 0 and width / 2 do not count.
  at::Tensor inverse(const at::Tensor& parts) const;

 private:
  std::int64_t height_, width_, rows_, columns_;
  // float64; between the two transforms the real and the imaginary part of a latitude are
  // neighbours
  Constant zonal_;       ///< (2 columns, width)
  Constant meridional_;  ///< (2 rows, height 2), unitary
  Constant synthesis_;   ///< (width, 2 columns): of a wave and its mirror image
};

}  // namespace parajoule::nn

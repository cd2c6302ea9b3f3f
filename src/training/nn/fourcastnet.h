#pragma once

// FourCastNet: forecasts of the weather, a step ahead.

#include <cstdint>
#include <vector>

#include "training/nn/constant.h"
#include "training/nn/libtorch.h"
#include "training/nn/net.h"
#include "training/nn/tokens.h"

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

/// Mixes tokens by their frequencies (Guibas et al. 2021, arXiv:2111.13587): transforms (B, h, w,
/// D) over both axes of tokens, sends each frequency through a complex perceptron whose matrices
/// are block-diagonal in the channels, shrinks the result softly and transforms it back.
///
/// Frequencies, perceptron and shrinkage compute in float32 (in float64 where the weights are)
/// whatever the rest of the net runs in; the output has the type of the input.
class AfnoFilter final : public TokenLayer {
 public:
  struct Options {
    std::int64_t height;             ///< tokens
    std::int64_t width;              ///< tokens
    std::int64_t depth;              ///< D, divided by `blocks`
    std::int64_t blocks;             ///< of channels
    std::int64_t hidden_factor = 1;  ///< width of the hidden layer / that of a block
    double sparsity = 0.01;          ///< lambda of the shrinkage
    double fraction = 1;             ///< of the frequencies; the others give zero
    bool published_modes = true;     ///< as `afno_modes` says
    bool skip = true;                ///< adds the input to the output
  };
  explicit AfnoFilter(const Options& options);
  std::vector<Initial> initials() const override;
  /// Of the perceptron; what the transforms cost depends on how they are done.
  std::int64_t multiply_adds(const at::Tensor& output) const override;

 protected:
  at::Tensor compute(const at::Tensor& input) override;

 private:
  at::Tensor perceptron(const at::Tensor& spectrum) const;

  Options options_;
  std::int64_t modes_;  ///< how many frequencies are looked at
  Spectrum spectrum_;
  at::Tensor w1_, b1_;  ///< (2, blocks, block, hidden), (2, blocks, hidden): real, imaginary
  at::Tensor w2_, b2_;  ///< (2, blocks, hidden, block), (2, blocks, block)
};

/// Frequencies that a filter over height x width tokens looks at. With n = height / 2 + 1 and
/// m = floor(n fraction):
///   published: rows n - m ... n + m - 1 and columns 0 ... m - 1, as far as there are such. So the
///              height limits the zonal wavenumbers, and a fraction below 1 keeps the highest
///              meridional ones.
///   otherwise: the lowest of each axis: meridional wavenumbers below m of both signs, and zonal
///              ones below floor((width / 2 + 1) fraction).
Modes afno_modes(std::int64_t height, std::int64_t width, double fraction, bool published);

/// FourCastNet (Pathak et al. 2022, arXiv:2202.11214): fields (B, C, H, W) -> (B, C', H, W).
/// Patches become tokens with learned positions; each block mixes tokens by their frequencies
/// (AfnoFilter) and then the channels of each token; a head turns tokens into patches.
///
///   x = patches(fields) + positions
///   depth times:  x = x + filter(norm1(x));  x = x + mlp(norm2(x))
///   fields' = head(x)
///
/// Three quirks of the published program change results. They are the default, and each has a
/// switch:
///   modes        only height / 2 + 1 zonal wavenumbers pass the filter, 46 of 91 at the published
///                size; `lowest`: all that the fraction leaves (see afno_modes)
///   final_norm   there is one, which is never applied: its weights are part of the model and have
///                no gradient; `applied`: before the head
///   filter_skip  the filter adds its input, normalised, to its output although the block has its
///                own skip; false: the block's alone
///
/// `target`: what the head gives, the next fields as published, or how they differ from those given
/// (tendency), which little data is enough for.
struct FourCastNet {
  enum class ModesKept : std::uint8_t { published, lowest };
  enum class FinalNorm : std::uint8_t { unused, applied };
  enum class Target : std::uint8_t { direct, tendency };

  std::int64_t patch = 8;
  std::int64_t width = 768;  ///< D, numbers of a token
  std::int64_t depth = 12;   ///< blocks of the net
  std::int64_t blocks = 8;   ///< of channels, in the filter
  std::int64_t mlp_ratio = 4;
  std::int64_t hidden_factor = 1;
  double sparsity = 0.01;
  double fraction = 1;
  ModesKept modes = ModesKept::published;
  FinalNorm final_norm = FinalNorm::unused;
  bool filter_skip = true;
  Target target = Target::direct;
};

/// Throws Error{usage} if patches do not cut the fields, or blocks the width, or no frequency is
/// left, or a tendency is wanted of other fields than those given.
Net make_fourcastnet(const FourCastNet& options, const Input& input, int fields);

}  // namespace parajoule::nn

#pragma once

// FourCastNet: forecasts of the weather, a step ahead.

#include <cstdint>

#include "training/nn/net.h"

namespace parajoule::nn {

/// FourCastNet (Pathak et al. 2022, arXiv:2202.11214): fields (B, C, H, W) -> (B, C', H, W).
/// Patches become tokens with learned positions; each block mixes tokens by their frequencies
/// (nn/afno.h) and then the channels of each token; a head turns tokens into patches.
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

#pragma once

// How the trainer's GPU kernels (training/nn/device_kernels.h) cut a vector into pieces, and the
// bytes of their temporary tensors. `element` is the bytes of a value that they compute with.

#include <cstddef>
#include <vector>

#include "parallel/kernels/batched.h"

namespace parajoule::kernels {

inline constexpr std::size_t least_device_piece = std::size_t{1} << 22;  ///< elements
inline constexpr std::size_t take_signs_pieces = 4, add_signs_pieces = 12;

/// The parts that `take_largest` sorts together. One that is alone needs no sort.
std::vector<Parts> selection_pieces(Parts parts, std::size_t least_piece);

/// Of `take_largest` and `add_at`.
double selection_temporaries(Parts parts, double element, double ranks);
/// Of `take_signs` and `add_signs`.
double sign_temporaries(std::size_t count, double element, double ranks);
/// Of `project` and `project_transposed`, for factors of so many elements.
double low_rank_temporaries(std::size_t factors, double element);
/// Of `pack_four_bits` and `sum_four_bits`.
double four_bit_temporaries(std::size_t count, double element);

}  // namespace parajoule::kernels

#pragma once

// The transforms of F(M x M, 3 x 3) for M = 2 and 4 (Lavin and Gray 2015, arXiv:1509.09308). A tile
// of the output is A' [(G g G') * (B' d B)] A for the filter g and a tile d of the input. The
// gradients need the same three matrices, transposed.

#include <cstdint>

namespace parajoule::nn::winograd {

/// What a tile is cut from. This gives its side (M + 2, 3, M) and its matrix (B', G, A).
enum class Operand : std::uint8_t { input, filter, output };

/// Images whose tiles are numbered row by row. A filter counts as an image of one tile.
template <class T>
struct Images {
  T* data;
  std::int64_t height, width;
  std::int64_t pixel_stride;
  std::int64_t image_stride = height * width * pixel_stride;
};

/// Transformed tiles: a matrix (count, channels) for each of the (M + 2)^2 points.
template <class T>
struct Tiles {
  T* data;
  std::int64_t first, count, channels;
  std::int64_t point_stride;

  Tiles part(std::int64_t begin, std::int64_t end) const {
    return {data + begin * channels, first + begin, end - begin, channels, point_stride};
  }
};

template <class T, int M>
struct Transforms {
  /// Computes X tile X' with the operand's matrix X. Pixels outside of an image are zero.
  static void apply(Operand operand, const Images<const T>& from, const Tiles<T>& to);

  /// Computes X' tile X, plus `bias` if given. Tiles of the input overlap, so they must be added.
  static void apply_transposed(Operand operand, const Tiles<T>& from, const Images<T>& to,
                               bool adds, const T* bias = nullptr);
};

}  // namespace parajoule::nn::winograd

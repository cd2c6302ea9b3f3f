#include "training/nn/winograd_transforms.h"

#include <algorithm>

#include "training/nn/simd.h"

namespace parajoule::nn::winograd {
namespace {

using std::int64_t;

/// B', G and A for the points 0, 1, -1 and infinity, and with 2 and -2 before the last.
constexpr double matrices[2][3][6][6] = {
    {{{1, 0, -1, 0}, {0, 1, 1, 0}, {0, -1, 1, 0}, {0, -1, 0, 1}},
     {{1, 0, 0}, {0.5, 0.5, 0.5}, {0.5, -0.5, 0.5}, {0, 0, 1}},
     {{1, 0}, {1, 1}, {1, -1}, {0, 1}}},
    {{{4, 0, -5, 0, 1, 0},
      {0, -4, -4, 1, 1, 0},
      {0, 4, -4, -1, 1, 0},
      {0, -2, -1, 2, 1, 0},
      {0, 2, -1, -2, 1, 0},
      {0, 4, 0, -5, 0, 1}},
     {{1. / 4, 0, 0},
      {-1. / 6, -1. / 6, -1. / 6},
      {-1. / 6, 1. / 6, -1. / 6},
      {1. / 24, 1. / 12, 1. / 6},
      {1. / 24, -1. / 12, 1. / 6},
      {0, 0, 1}},
     {{1, 0, 0, 0}, {1, 1, 1, 1}, {1, -1, 1, -1}, {1, 2, 4, 8}, {1, -2, 4, -8}, {0, 0, 0, 1}}}};

/// A tile's corner as an offset into the images, and its rows and columns that lie within them.
struct Window {
  int64_t corner, top, bottom, left, right;
};

template <class T, int M, Operand Of>
struct Tiling {
  static constexpr int points = M + 2;
  static constexpr int step = Of == Operand::filter ? 3 : M;
  static constexpr int side = Of == Operand::input ? points : step;

  /// Multiplies by the matrix or its transpose. The compiler removes the zeros and ones.
  template <bool Transposed, class V, int In, int Out>
  PARAJOULE_INLINE static void times(const V (&in)[In], V (&out)[Out]) {
#pragma GCC unroll 6
    for (int i = 0; i < Out; ++i) {
      V sum = -V{};
#pragma GCC unroll 6
      for (int j = In - 1; j >= 0; --j) {
        const T factor = T(matrices[M / 4][int(Of)][Transposed ? j : i][Transposed ? i : j]);
        if (factor != 0) sum += factor * in[j];
      }
      out[i] = sum;
    }
  }

  /// Calls act(lanes, window, transformed values, channel) for each tile and vector of channels.
  template <class Pixel, class Act>
  static void for_each(const Images<Pixel>& images, const Tiles<T>& tiles, const Act& act) {
    constexpr int64_t padding = Of == Operand::input ? 1 : 0;
    simd::with_registers<T>([&]<int Lanes>(simd::Count<Lanes>) PARAJOULE_INLINE {
      const int64_t height = images.height, width = images.width;
      const int64_t down = (height + step - 1) / step, across = (width + step - 1) / step;
      int64_t image = tiles.first / across / down;
      int64_t row = tiles.first / across % down, column = tiles.first % across;
      const Act own = act;  // A copy stays in registers, because no store can change it.
      for (int64_t tile = 0; tile < tiles.count; ++tile) {
        const int64_t y = row * step - padding, x = column * step - padding;
        const Window window{
            .corner = image * images.image_stride + (y * width + x) * images.pixel_stride,
            .top = padding > 0 ? -y : 0,
            .bottom = Of == Operand::filter ? side : height - y,
            .left = padding > 0 ? -x : 0,
            .right = Of == Operand::filter ? side : width - x};
        T* const values = tiles.data + tile * tiles.channels;
        simd::for_vectors<Lanes>(0, tiles.channels,
                                 [&](auto lanes, int64_t channel) PARAJOULE_INLINE {
                                   own(lanes, window, values + channel, channel);
                                 });
        if (++column < across) continue;
        column = 0;
        if (++row < down) continue;
        row = 0;
        ++image;
      }
    });
  }

  /// The processor's own prefetcher does not follow so many short rows.
  template <class Pixel>
  static int64_t prefetch_distance(const Images<Pixel>& images) {
    if (Of == Operand::filter) return images.image_stride;
    const int64_t next_row = M * images.width * images.pixel_stride;
    return next_row <= 4096 ? next_row : M * images.pixel_stride;
  }

  static void apply(Images<const T> from, Tiles<T> to) {
    const int64_t ahead = prefetch_distance(from);
    const auto one = [=]<int Lanes>(simd::Count<Lanes>, const Window& w, T* values,
                                    int64_t channel) PARAJOULE_INLINE {
      using V = simd::Vector<T, Lanes>;
      V half[side][points], in[side], out[points];
#pragma GCC unroll 1
      for (int i = 0; i < side; ++i) {
        const int64_t at = w.corner + channel + i * from.width * from.pixel_stride;
        const int64_t right = i >= w.top && i < w.bottom ? w.right : 0;
#pragma GCC unroll 6
        for (int j = 0; j < side; ++j) {
          in[j] = V{};
          if ((j == 0 && w.left > 0) || j >= right) continue;
          const T* const pixel = from.data + (at + j * from.pixel_stride);
          simd::prefetch(pixel, ahead);
          simd::load(in[j], pixel);
        }
        times<false>(in, half[i]);
      }
#pragma GCC unroll 1
      for (int j = 0; j < points; ++j) {
#pragma GCC unroll 6
        for (int i = 0; i < side; ++i) in[i] = half[i][j];
        times<false>(in, out);
#pragma GCC unroll 6
        for (int i = 0; i < points; ++i, values += to.point_stride) {
          __builtin_prefetch(values + 16);
          simd::store(values, out[i]);
        }
      }
    };
    for_each(from, to, one);
  }

  static void apply_transposed(Tiles<T> from, Images<T> to, bool adds, const T* bias) {
    const int64_t ahead = prefetch_distance(to);
    const auto one = [=]<int Lanes>(simd::Count<Lanes>, const Window& w, const T* values,
                                    int64_t channel) PARAJOULE_INLINE {
      using V = simd::Vector<T, Lanes>;
      V half[points][side], in[points], out[side], shift{};
      if (bias != nullptr) simd::load(shift, bias + channel);
      const int64_t bottom = std::min<int64_t>(side, w.bottom);
#pragma GCC unroll 1
      for (int j = 0; j < points; ++j) {
#pragma GCC unroll 6
        for (int i = 0; i < points; ++i, values += from.point_stride) {
          __builtin_prefetch(values + 16);
          simd::load(in[i], values);
        }
        times<true>(in, half[j]);
      }
#pragma GCC unroll 1
      for (int64_t i = std::max<int64_t>(w.top, 0); i < bottom; ++i) {
#pragma GCC unroll 6
        for (int j = 0; j < points; ++j) in[j] = half[j][i];
        times<true>(in, out);
        const int64_t at = w.corner + channel + i * to.width * to.pixel_stride;
#pragma GCC unroll 6
        for (int j = 0; j < side; ++j) {
          if ((j == 0 && w.left > 0) || j >= w.right) continue;
          T* const pixel = to.data + (at + j * to.pixel_stride);
          simd::prefetch(pixel, ahead);
          simd::store(pixel, out[j] + shift, adds);
        }
      }
    };
    for_each(to, from, one);
  }
};

template <class T, int M, class Act>
void with_tiling(Operand operand, const Act& act) {
  if (operand == Operand::input) return act(Tiling<T, M, Operand::input>());
  if (operand == Operand::filter) return act(Tiling<T, M, Operand::filter>());
  act(Tiling<T, M, Operand::output>());
}

}  // namespace

template <class T, int M>
void Transforms<T, M>::apply(Operand operand, const Images<const T>& from, const Tiles<T>& to) {
  with_tiling<T, M>(operand, [&](auto tiling) { tiling.apply(from, to); });
}

template <class T, int M>
void Transforms<T, M>::apply_transposed(Operand operand, const Tiles<T>& from, const Images<T>& to,
                                        bool adds, const T* bias) {
  with_tiling<T, M>(operand, [&](auto tiling) { tiling.apply_transposed(from, to, adds, bias); });
}

template struct Transforms<float, 2>;
template struct Transforms<float, 4>;
template struct Transforms<double, 2>;
template struct Transforms<double, 4>;

}  // namespace parajoule::nn::winograd

#include <algorithm>
#include <utility>

#include "training/nn/block_product.h"
#include "training/nn/convolution_call.h"
#include "training/nn/parts.h"
#include "training/nn/winograd_transforms.h"

namespace parajoule::nn {
namespace winograd {
namespace {

using std::int64_t;

constexpr int64_t parts_of(int64_t count, int64_t size) { return (count + size - 1) / size; }

/// A pass takes a block of tiles at a time, and computes a slab of its result's channels at a time.
/// With one slab, the filters are transformed once and a block fits the second-level cache. With
/// more, they are transformed for each block, so blocks are large.
template <int M>
struct Blocking {
  static constexpr int64_t points = int64_t{M + 2} * (M + 2);

  Blocking(const ConvolutionShape& s, int threads)
      : across(parts_of(s.width, M)),
        tiles(s.batch * parts_of(s.height, M) * across),
        channels(std::max(s.in, s.out)),
        slab(channels <= 128 ? channels : 64) {
    constexpr int64_t cached_elements = 48 << 10, large = 264;
    constexpr int64_t rows = 24;  // a multiple of those that `multiply_small` takes at a time
    const int64_t cached = std::max(cached_elements / (points * (s.in + s.out)), channels * 3 / 8);
    const int64_t blocks = parts_of(tiles, slab < channels ? large : threads * cached);
    if (tiles > 0) block = std::min(tiles, parts_of(tiles, blocks * rows) * rows);
  }

  /// An odd number of cache lines between the points spreads them over the sets of the cache.
  static int64_t point_stride(int64_t elements) { return (parts_of(elements, 16) | 1) * 16; }

  int64_t workspace() const {
    return points * (point_stride(block * channels) + point_stride(block * slab) +
                     2 * point_stride(channels * slab));
  }

  int64_t across, tiles, channels, slab, block = 1;
};

template <class T, int M>
class Pass : Blocking<M> {
  using Blocking<M>::points, Blocking<M>::across, Blocking<M>::tiles, Blocking<M>::channels,
      Blocking<M>::slab, Blocking<M>::block;
  using enum Operand;

 public:
  explicit Pass(const ConvolutionCall<T>& call)
      : Blocking<M>(call.shape, call.threads), call_(call), s_(call.shape), free_(call.workspace) {}

  void forward() {
    Tiles<T> v = take(block, s_.in), m = take(block, slab), u = take(s_.in, slab);
    for (; v.first < tiles; m.first = v.first += block) {
      m.count = v.count = std::min(block, tiles - v.first);
      transform(input, images(call_.x, s_.in), v);
      for (int64_t at = 0; at < s_.out; at += slab) {
        m.channels = u.channels = std::min(slab, s_.out - at);
        if (v.first == 0 || slab < s_.out) transform(filter, transposed_filters(at, u.channels), u);
        for_points([&](int64_t p) {
          multiply_small<T>(
              {m.count, m.channels, s_.in, matrix(v, p).read(), matrix(u, p).read(), matrix(m, p)});
        });
        transform_back(output, m, images(call_.y + at, s_.out), false,
                       call_.bias ? call_.bias + at : nullptr);
      }
    }
  }

  /// Both gradients share the transform of dy. The gradient of v replaces v.
  void backward() {
    Tiles<T> dm = take(block, s_.out), v = take(block, slab);
    Tiles<T> u = take(s_.out, slab), du = take(s_.out, slab);
    const bool one_slab = s_.in <= slab;
    for (; v.first < tiles; dm.first = v.first += block) {
      dm.count = v.count = std::min(block, tiles - v.first);
      transform(output, images(call_.dy, s_.out), dm);
      const bool goes_on = one_slab && v.first > 0;
      for (int64_t at = 0; at < s_.in; at += slab) {
        v.channels = u.channels = du.channels = std::min(slab, s_.in - at);
        if (call_.dx && !goes_on) transform(filter, {call_.weight + at, 3, 3, s_.in}, u);
        if (call_.dweight) transform(input, images(call_.x + at, s_.in), v);
        for_points([&](int64_t p) {
          const Strided<const T> left = matrix(dm, p).read();
          if (call_.dweight)
            multiply_small<T>({s_.out, v.channels, v.count, left.transposed(), matrix(v, p).read(),
                               matrix(du, p), goes_on});
          if (call_.dx)
            multiply_small<T>(
                {v.count, v.channels, s_.out, left, matrix(u, p).read(), matrix(v, p)});
        });
        if (call_.dx) add_input_gradient(v, at);
        if (call_.dweight && (!one_slab || v.first + v.count == tiles))
          transform_back(filter, du, {call_.dweight + at, 3, 3, s_.in}, !one_slab && v.first > 0);
      }
    }
  }

 private:
  Tiles<T> take(int64_t count, int64_t width) {
    const int64_t stride = this->point_stride(count * width);
    return {std::exchange(free_, free_ + points * stride), 0, count, width, stride};
  }

  static Strided<T> matrix(const Tiles<T>& of, int64_t point) {
    return {of.data + point * of.point_stride, of.channels};
  }

  template <class Pixel>
  Images<Pixel> images(Pixel* data, int64_t pixel_stride) const {
    return {data, s_.height, s_.width, pixel_stride};
  }

  /// The filters of `count` output channels, with these channels side by side.
  Images<const T> transposed_filters(int64_t first, int64_t count) const {
    const Strided<const T> from{call_.weight, 1, 9 * s_.in};
    in_ranges(9 * s_.in, call_.threads, [&](int64_t begin, int64_t end) {
      copy_block<T>(from.from(begin, first), {free_ + begin * count, count}, end - begin, count);
    });
    return {free_, 3, 3, s_.in * count, count};
  }

  template <class Act>
  void for_points(const Act& act) const {
    in_ranges(points, call_.threads, [&](int64_t begin, int64_t end) {
      for (int64_t point = begin; point < end; ++point) act(point);
    });
  }

  void transform(Operand operand, const Images<const T>& from, const Tiles<T>& to) const {
    in_ranges(to.count, call_.threads, [&](int64_t begin, int64_t end) {
      Transforms<T, M>::apply(operand, from, to.part(begin, end));
    });
  }

  void transform_back(Operand operand, const Tiles<T>& from, const Images<T>& to, bool adds,
                      const T* bias = nullptr) const {
    in_ranges(from.count, call_.threads, [&](int64_t begin, int64_t end) {
      Transforms<T, M>::apply_transposed(operand, from.part(begin, end), to, adds, bias);
    });
  }

  /// Sets dx to zero as far as `tile` reaches: late, so that it stays in the cache.
  void clear_through(int64_t tile) {
    const int64_t down = parts_of(s_.height, M), row = tile / across;
    const int64_t rows = row / down * s_.height + std::min(s_.height, row % down * M + M + 1);
    T* const first = call_.dx + cleared_;
    const int64_t count = rows * s_.width * s_.in - cleared_;
    in_ranges(count, call_.threads,
              [&](int64_t begin, int64_t end) { std::fill(first + begin, first + end, T{}); });
    cleared_ += count;
  }

  /// Neighbouring tiles overlap. So the threads take the first halves of their tiles and then the
  /// second halves, and each half is longer than a row of tiles.
  void add_input_gradient(const Tiles<T>& dv, int64_t channel) {
    clear_through(dv.first + dv.count - 1);
    const int64_t parts = std::clamp<int64_t>(dv.count / (2 * across + 2), 1, call_.threads);
    const auto edge = [&](int64_t half) { return dv.count * half / (2 * parts); };
    for (const int half : {0, 1})
      in_ranges(parts, call_.threads, [&](int64_t part, int64_t) {
        Transforms<T, M>::apply_transposed(
            input, dv.part(edge(2 * part + half), edge(2 * part + half + 1)),
            images(call_.dx + channel, s_.in), true);
      });
  }

  const ConvolutionCall<T>& call_;
  const ConvolutionShape& s_;
  T* free_;
  int64_t cleared_ = 0;
};

template <class T, int M>
void run(const ConvolutionCall<T>& call) {
  Pass<T, M> pass(call);
  call.y ? pass.forward() : pass.backward();
}

/// What `channels` cost in registers of 16. The last seven or fewer are taken one by one.
double padded(int64_t channels) { return 16 * double(parts_of(channels / 8, 2) + channels % 8); }

template <int M>
double cost(const ConvolutionShape& s) {
  const Blocking<M> blocking(s, 1);
  const double tiles = double(blocking.tiles), in = padded(s.in), out = padded(s.out);
  const int64_t repeats =
      blocking.slab < blocking.channels ? parts_of(blocking.tiles, blocking.block) : 1;
  const double products = 1.2 * s.products() * tiles * in * out;
  const double transforms = 12 * tiles * (s.products() * in + 2 * out);
  const double filters = 170 * in * out * double(repeats);
  return double(Blocking<M>::points) * (products + transforms + filters) + 30 * s.activations();
}

template <int M>
ConvolutionAlgorithm algorithm(std::string_view name) {
  return {.name = name,
          .applies = [](const ConvolutionShape& s) { return s.kernel == 3 && s.stride == 1; },
          .cost = cost<M>,
          .workspace = [](const ConvolutionShape& s,
                          int threads) { return Blocking<M>(s, threads).workspace(); },
          .float32 = run<float, M>,
          .float64 = run<double, M>};
}

}  // namespace
}  // namespace winograd

ConvolutionAlgorithm winograd2_convolution() { return winograd::algorithm<2>("winograd2"); }
ConvolutionAlgorithm winograd4_convolution() { return winograd::algorithm<4>("winograd4"); }

}  // namespace parajoule::nn

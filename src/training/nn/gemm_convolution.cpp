#include <algorithm>

#include "training/nn/block_product.h"
#include "training/nn/convolution_call.h"
#include "training/nn/parts.h"
#include "training/nn/simd.h"

namespace parajoule::nn {
namespace gemm {
namespace {

using std::int64_t;

/// The matrix of patches has a row for each output pixel. It leaves out the kernel's first and last
/// taps if they see only padding, as on images of one or two pixels.
struct Patches {
  Patches(const ConvolutionShape& shape, int threads) : s(shape), padding(s.kernel / 2) {
    const auto low = [&](int64_t outputs) {
      return std::max<int64_t>(0, padding - (outputs - 1) * s.stride);
    };
    const auto high = [&](int64_t inputs) { return std::min(s.kernel, padding + inputs) - 1; };
    skipped = (low(s.out_height()) * s.kernel + low(s.out_width())) * s.in;
    columns = (high(s.height) * s.kernel + high(s.width) + 1) * s.in - skipped;
    copied = columns > s.in || s.out_pixels() != s.batch * s.height * s.width;
    constexpr int64_t fewest_rows = 512, cached_elements = 96 << 10;
    const int64_t most = threads * std::max(fewest_rows, cached_elements / (columns + s.out));
    const int64_t blocks = s.out_pixels() / most + 1;
    block = (s.out_pixels() + blocks - 1) / blocks;
  }

  /// Calls act(offset in the matrix, offset in the input, count) for each contiguous piece of the
  /// rows [begin, end) that is no padding.
  template <class Act>
  void for_pieces(int64_t begin, int64_t end, const Act& act) const {
    const int64_t height = s.out_height(), width = s.out_width();
    for (int64_t pixel = begin, line = begin / width; pixel < end; ++line) {
      const int64_t image = line / height, top = line % height * s.stride - padding;
      for (; pixel < std::min(end, (line + 1) * width); ++pixel) {
        const int64_t left = (pixel - line * width) * s.stride - padding,
                      x = std::max<int64_t>(left, 0);
        const int64_t count = (std::min(left + s.kernel, s.width) - x) * s.in;
        for (int64_t y = std::max<int64_t>(top, 0); y < std::min(top + s.kernel, s.height); ++y)
          act((pixel - begin) * columns + ((y - top) * s.kernel + x - left) * s.in - skipped,
              ((image * s.height + y) * s.width + x) * s.in, count);
      }
    }
  }

  ConvolutionShape s;
  int64_t padding, skipped = 0, columns = 0;
  bool copied = false;  ///< false if the input itself is the matrix
  int64_t block = 0;    ///< rows that are multiplied at a time
};

template <class T>
class Pass : Patches {
 public:
  explicit Pass(const ConvolutionCall<T>& call)
      : Patches(call.shape, call.threads),
        call_(call),
        weight_{call.weight + skipped, s.kernel * s.kernel * s.in} {}

  void forward() const {
    for (int64_t first = 0; first < s.out_pixels(); first += block) {
      const int64_t rows = std::min(block, s.out_pixels() - first);
      const Strided<T> y{call_.y + first * s.out, s.out};
      const bool biased = call_.bias != nullptr;
      if (biased)
        in_ranges(rows, call_.threads, [&](int64_t begin, int64_t end) {
          copy_block<T>({call_.bias, 0}, y.from(begin, 0), end - begin, s.out);
        });
      multiply_by_blas<T>(
          {rows, s.out, columns, gather(first, rows), weight_.transposed(), y, biased});
    }
  }

  void backward() const {
    if (call_.dweight && columns < weight_.down) clear(call_.dweight, s.out * weight_.down);
    if (call_.dx && copied) clear(call_.dx, s.batch * s.height * s.width * s.in);
    for (int64_t first = 0; first < s.out_pixels(); first += block) {
      const int64_t rows = std::min(block, s.out_pixels() - first);
      const Strided<const T> dy{call_.dy + first * s.out, s.out};
      if (call_.dweight)
        multiply_by_blas<T>({s.out,
                             columns,
                             rows,
                             dy.transposed(),
                             gather(first, rows),
                             {call_.dweight + skipped, weight_.down},
                             first > 0});
      if (!call_.dx) continue;
      multiply_by_blas<T>({rows,
                           columns,
                           s.out,
                           dy,
                           weight_,
                           {copied ? call_.workspace : call_.dx + first * columns, columns}});
      if (copied) scatter(first, rows);
    }
  }

 private:
  void clear(T* values, int64_t count) const {
    in_ranges(count, call_.threads,
              [&](int64_t begin, int64_t end) { std::fill(values + begin, values + end, T{}); });
  }

  Strided<const T> gather(int64_t first, int64_t rows) const {
    if (!copied) return {call_.x + first * columns, columns};
    in_ranges(rows, call_.threads, [&](int64_t begin, int64_t end) {
      T* const part = call_.workspace + begin * columns;
      if (padding > 0) std::fill_n(part, (end - begin) * columns, T{});
      for_pieces(first + begin, first + end, [&](int64_t to, int64_t from, int64_t count) {
        std::copy_n(call_.x + from, count, part + to);
      });
    });
    return {call_.workspace, columns};
  }

  /// Patches overlap, so the threads take whole images.
  void scatter(int64_t first, int64_t rows) const {
    const int64_t pixels = s.out_height() * s.out_width(), image = first / pixels;
    in_ranges((first + rows - 1) / pixels + 1 - image, call_.threads,
              [&](int64_t low, int64_t high) {
                const int64_t begin = std::max(first, (image + low) * pixels);
                const T* const part = call_.workspace + (begin - first) * columns;
                for_pieces(begin, std::min(first + rows, (image + high) * pixels),
                           [&](int64_t from, int64_t to, int64_t count) {
                             T* const sums = call_.dx + to;
                             simd::for_vectors<16 / sizeof(T)>(
                                 0, count, [&]<int N>(simd::Count<N>, int64_t i) {
                                   simd::Vector<T, N> values;
                                   simd::load(values, part + from + i);
                                   simd::store(sums + i, values, /*adds=*/true);
                                 });
                           });
              });
  }

  const ConvolutionCall<T>& call_;
  Strided<const T> weight_;
};

template <class T>
void run(const ConvolutionCall<T>& call) {
  const Pass<T> pass(call);
  call.y ? pass.forward() : pass.backward();
}

double cost(const ConvolutionShape& s) {
  const Patches patches(s, 1);
  const double rows = double(s.out_pixels()), elements = rows * double(patches.columns);
  const double copies =
      patches.copied ? 15 * s.products() * elements + 800 * rows * double(s.kernel) : 0;
  return s.products() * elements * double(s.out) + copies + 30 * s.activations() +
         100 * s.weights();
}

int64_t workspace(const ConvolutionShape& s, int threads) {
  const Patches patches(s, threads);
  return patches.copied ? patches.block * patches.columns : 0;
}

}  // namespace
}  // namespace gemm

ConvolutionAlgorithm gemm_convolution() {
  return {.name = "gemm",
          .applies = [](const ConvolutionShape&) { return true; },
          .cost = gemm::cost,
          .workspace = gemm::workspace,
          .float32 = gemm::run<float>,
          .float64 = gemm::run<double>};
}

}  // namespace parajoule::nn

#include "training/nn/device_operations.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/error.h"
#include "base/host_elements.h"
#include "base/narrow.h"
#include "training/nn/device_kernels.h"
#include "training/nn/device_tensors.h"
#include "training/nn/device_updates.h"

namespace parajoule::nn {
namespace device_math {
namespace {

using base::Element;
using base::Vector;
using Indices = std::span<const std::int64_t>;

bool is_integer(Vector x) { return x.element() == Element::int64 || x.element() == Element::byte; }

void ensure_floats(Vector x) { base::ensure(!is_integer(x), "this operation is one of floats"); }

void ensure_compatible(Vector x, Vector y) {
  base::ensure(x.element() == y.element() && (x.place() == y.place() || x.empty()),
               "vectors of one operation have one element type and place");
}

void ensure_equally_long(Vector x, Vector y) {
  base::ensure(x.count() == y.count(), "vectors of one operation are equally long");
}

void ensure_matching(Vector x, Vector y) {
  ensure_equally_long(x, y);
  ensure_compatible(x, y);
}

/// On a GPU, a wrong index would show only later, and make all further calls fail.
void ensure_indices(Vector dense, Vector indexed, Indices index) {
  ensure_compatible(dense, indexed);
  base::ensure(dense.count() == index.size(), "there is one element for each index");
  const auto inside = [&](std::int64_t i) { return std::uint64_t(i) < indexed.count(); };
  base::ensure(std::ranges::all_of(index, inside), "an index lies in the vector");
}

at::Tensor uploaded(Indices index, at::Device device) {
  return at::tensor(at::IntArrayRef(index.data(), index.size()), at::kLong).to(device);
}

/// For each index, the last position at which it occurs.
std::vector<std::int64_t> last_positions(Indices index) {
  std::unordered_map<std::int64_t, std::int64_t> last;
  std::vector<std::int64_t> positions(index.size());
  for (std::size_t i = index.size(); i-- > 0;)
    positions[i] = last.try_emplace(index[i], std::int64_t(i)).first->second;
  return positions;
}

/// `value` rounded or wrapped around as on the host; libtorch refuses one that does not fit.
at::Scalar as_element(double value, Element element) {
  switch (element) {
    case Element::float32:
      return float(value);
    case Element::float16:
      return base::from_float16(base::to_float16(base::to_odd(value)));
    case Element::bfloat16:
      return base::from_bfloat16(base::to_bfloat16(base::to_odd(value)));
    case Element::int64:
      return base::host::whole(value, "the value");
    case Element::byte:
      return std::uint8_t(base::host::whole(value, "the value"));
    default:
      return value;
  }
}

class Table final : public base::Operations, public kernels::Runner, public optimize::Updater {
 public:
  explicit Table(std::size_t piece) : piece_(piece) {
    base::ensure(piece > 0 && piece % kernels::sign_block == 0,
                 "a piece has whole blocks of signs");
  }

  void copy(Vector to, Vector from) const override {
    base::ensure(to.element() == from.element(), "a copy keeps the element type");
    cast(to, from);
  }

  void cast(Vector to, Vector from) const override {
    ensure_equally_long(to, from);
    // libtorch converts in a temporary tensor if the places differ.
    const bool direct = to.place() == from.place() || to.element() == from.element();
    for (const base::Range range : pieces({0, to.count()}, direct ? to.count() : piece_))
      flat(to[range]).copy_(flat(from[range]), /*non_blocking=*/false);
  }

  void fill(Vector x, double value) const override {
    if (!x.empty()) flat(x).fill_(as_element(value, x.element()));
  }

  void scale(Vector x, double factor) const override {
    change(x, [&](const at::Tensor& a, base::Range) { a.mul_(scalar_for(a, factor)); });
  }

  void add(Vector y, Vector x, double factor) const override {
    ensure_matching(y, x);
    if (is_integer(y)) {
      if (!y.empty()) flat(y).add_(flat(x), as_element(factor, y.element()));
      return;
    }
    change(y, [&](const at::Tensor& a, base::Range range) {
      a.add_(flat(x[range]), scalar_for(a, factor));
    });
  }

  void lerp(Vector y, Vector x, double weight) const override {
    ensure_matching(y, x);
    change(y, [&](const at::Tensor& a, base::Range range) {
      a.lerp_(flat(x[range]).to(a.scalar_type()), scalar_for(a, weight));
    });
  }

  void multiply(Vector y, Vector x) const override {
    ensure_matching(y, x);
    change(y, [&](const at::Tensor& a, base::Range range) { a.mul_(flat(x[range])); });
  }

  double dot(Vector x, Vector y) const override {
    ensure_matching(x, y);
    return total(x, [&](const at::Tensor& a, base::Range range) { a.mul_(flat(y[range])); });
  }

  double sum(Vector x) const override {
    return total(x, [](const at::Tensor&, base::Range) {});
  }

  double sum_of_magnitudes(Vector x) const override {
    return total(x, [](const at::Tensor& a, base::Range) { a.abs_(); });
  }

  double largest_magnitude(Vector x) const override {
    ensure_floats(x);
    if (x.empty()) return 0;
    const at::Tensor all = flat(x);
    return at::maximum(all.max().abs(), all.min().abs()).item<double>();
  }

  bool finite(Vector x) const override { return std::isfinite(largest_magnitude(x)); }

  void gather(Vector to, Vector from, Indices index) const override {
    ensure_indices(to, from, index);
    for (const base::Range range : pieces({0, index.size()}, piece_)) {
      at::Tensor out = flat(to[range]);
      at::index_select_out(out, flat(from), 0,
                           uploaded(index.subspan(range.begin, range.size()), out.device()));
    }
  }

  /// A GPU writes in any order, so all writes to one element get the value of the last.
  void scatter(Vector to, Vector from, Indices index) const override {
    ensure_indices(from, to, index);
    for (const base::Range range : pieces({0, index.size()}, piece_)) {
      const at::Tensor out = flat(to);
      const Indices some = index.subspan(range.begin, range.size());
      const at::Tensor last = uploaded(last_positions(some), out.device());
      out.index_copy_(0, uploaded(some, out.device()), flat(from[range]).index_select(0, last));
    }
  }

  void run(const kernels::Call& call) const override { run_kernel(call, piece_); }

  /// Updates take larger pieces, because they launch many kernels for each, and in every step.
  void update(const optimize::Update& update) const override { run_update(update, 4 * piece_); }

 private:
  /// act(tensor, range) changes a range of `y`. Elements of 16 bits are computed in float32.
  template <class Act>
  void change(Vector y, Act act) const {
    ensure_floats(y);
    if (y.empty()) return;
    if (!base::host::is_narrow(y)) return act(flat(y), {0, y.count()});
    for (const base::Range range : pieces({0, y.count()}, piece_)) {
      const at::Tensor narrow = flat(y[range]), wide = narrow.to(at::kFloat);
      act(wide, range);
      narrow.copy_(wide);
    }
  }

  /// The sum of what act(tensor, range) leaves in float64 copies of the pieces of `x`.
  template <class Act>
  double total(Vector x, Act act) const {
    ensure_floats(x);
    if (x.empty()) return 0;
    std::vector<at::Tensor> sums;
    for (const base::Range range : pieces({0, x.count()}, piece_)) {
      const at::Tensor terms =
          flat(x[range]).to(at::kDouble, /*non_blocking=*/false, /*copy=*/true);
      act(terms, range);
      sums.push_back(terms.sum());
    }
    return at::stack(sums).sum().item<double>();
  }

  std::size_t piece_;
};

}  // namespace
}  // namespace device_math

const base::Operations& device_operations() {
  static const device_math::Table table(std::size_t{1} << 22);
  return table;
}

std::unique_ptr<base::Operations> make_device_operations(std::size_t piece) {
  return std::make_unique<device_math::Table>(piece);
}

}  // namespace parajoule::nn

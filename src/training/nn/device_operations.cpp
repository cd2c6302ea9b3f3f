#include "training/nn/device_operations.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/error.h"
#include "base/host_elements.h"
#include "base/narrow.h"
#include "base/vector.h"
#include "parallel/kernels/device_pieces.h"
#include "parallel/optimize/updater.h"
#include "training/nn/device_kernels.h"
#include "training/nn/libtorch.h"
#include "training/nn/replica.h"

namespace parajoule::nn {

namespace device_math {
namespace {

using base::Element;
using base::Vector;
using Indices = std::span<const std::int64_t>;

/// `range` in pieces of `size` elements; the last may be shorter.
std::vector<base::Range> pieces(base::Range range, std::size_t size) {
  std::vector<base::Range> all;
  for (std::size_t begin = range.begin; begin < range.end; begin += size)
    all.push_back({begin, std::min(begin + size, range.end)});
  return all;
}

// The arithmetic of the optimizers as calls of libtorch.
// The formulas and their symbols are in the optimizers' sources. Each call of libtorch that
// computes takes a whole piece of the flat vector, or a list of its parts.

using optimize::Update;
using Rule = Update::Rule;
using LayerSpan = std::span<const optimize::Layers::Layer>;
using Tensors = std::vector<at::Tensor>;

/// The update of one piece. All tensors begin at its first element.
class PieceUpdate {
 public:
  PieceUpdate(const Update& update, base::Range range, LayerSpan layers)
      : update_(update),
        range_(range),
        layers_(layers),
        w_(flat(update.weights[range])),
        g_(flat(update.gradients[range])) {
    for (const optimize::Decay::Piece& each : update.decay.within(range)) {
      if (each.strength == 0 || each.range.size() == 0) continue;
      decayed_.push_back(each.range);
      lambda_ = scalar(each.strength);
    }
  }

  void run() const {
    switch (update_.rule) {
      case Rule::sgd:
      case Rule::nesterov:
        return sgd();
      case Rule::adam:
      case Rule::adamw:
        return adam();
      case Rule::lars:
        return lars();
      case Rule::lamb:
        return lamb();
    }
  }

 private:
  void sgd() const {
    const at::Tensor g = decayed_gradient();
    if (update_.momentum == 0) return descend(g);
    at::Tensor v = flat(update_.velocity[range_]);
    at::add_out(v, g, v, update_.momentum);
    if (update_.rule == Rule::sgd) return descend(v);
    if (!g.is_same(g_)) return descend(g.add_(v, update_.momentum));
    descend(g);  // Two steps need no temporary tensor.
    w_.add_(v, scalar(-update_.rate * update_.momentum));
  }

  void adam() const {
    advance_moments(update_.rule == Rule::adam ? decayed_gradient() : g_);
    if (update_.rule == Rule::adamw && !decayed_.empty())
      at::_foreach_mul_(decayed(w_), at::Scalar(scalar(1 - update_.rate * lambda_)));
    const at::Tensor roots = flat(update_.second[range_]).sqrt();
    for (const auto& [range, factor, epsilon] : corrections())
      part(w_, range).addcdiv_(flat(update_.first[range]), part(roots, range).add_(epsilon),
                               scalar(-update_.rate * factor));
  }

  void lars() const {
    const Tensors sizes = norms(w_), wholes = norms(g_);
    std::vector<at::Scalar> lambdas;
    for (const auto& layer : layers_)
      lambdas.emplace_back(scalar(update_.decay.within(layer.range).front().strength));
    at::_foreach_add_(wholes, at::_foreach_mul(sizes, lambdas));
    const at::Tensor size = at::stack(sizes), whole = at::stack(wholes);
    const at::Tensor unusable = (at::minimum(size, whole) > 0).logical_not();
    const at::Tensor rho =
        spread((size / whole).mul_(scalar(update_.trust)).masked_fill_(unusable, 1));
    const at::Tensor v = flat(update_.velocity[range_]);
    v.mul_(update_.momentum).addcmul_(rho, g_);
    if (!decayed_.empty())
      at::_foreach_addcmul_(decayed(v), decayed(rho), decayed(w_), at::Scalar(lambda_));
    descend(v);
  }

  void lamb() const {
    advance_moments(g_);
    const at::Tensor u = flat(update_.second[range_]).sqrt();
    for (const auto& [range, factor, epsilon] : corrections()) {
      at::Tensor some = part(u, range).add_(epsilon);
      at::div_out(some, flat(update_.first[range]), some).mul_(factor);
    }
    add_decay(u);
    const at::Tensor above = at::stack(norms(w_)), below = at::stack(norms(u));
    const at::Tensor ratios = (above / below).masked_fill_((above == 0).logical_or(below == 0), 1);
    w_.addcmul_(spread(ratios), u, scalar(-update_.rate));
  }

  void descend(const at::Tensor& direction) const { w_.add_(direction, scalar(-update_.rate)); }

  /// g + lambda w; without weight decay g itself, not a copy.
  at::Tensor decayed_gradient() const {
    if (decayed_.empty()) return g_;
    if (decayed_.front() == range_) return g_.add(w_, lambda_);
    at::Tensor sum = g_.clone();
    add_decay(sum);
    return sum;
  }

  void add_decay(const at::Tensor& x) const {
    if (!decayed_.empty()) at::_foreach_add_(decayed(x), decayed(w_), lambda_);
  }

  void advance_moments(const at::Tensor& g) const {
    const optimize::Betas& betas = update_.betas.value();
    flat(update_.first[range_]).lerp_(g, 1 - betas.first);
    flat(update_.second[range_]).mul_(betas.second).addcmul_(g, g, 1 - betas.second);
  }

  /// Adam's direction with both bias corrections is factor m / (sqrt(v) + epsilon) in this range.
  struct Correction {
    base::Range range;
    double factor, epsilon;
  };

  std::vector<Correction> corrections() const {
    std::vector<Correction> all;
    for (const auto& [range, steps] : update_.steps) {
      const base::Range both{std::max(range.begin, range_.begin), std::min(range.end, range_.end)};
      if (both.begin >= both.end) continue;
      const optimize::Coefficients<double> c(update_.betas.value(), steps, 1, 0);
      all.push_back({both, c.rate * c.root, scalar(c.epsilon * c.root)});
    }
    return all;
  }

  Tensors norms(const at::Tensor& x) const {
    Tensors parts;
    for (const auto& layer : layers_) parts.push_back(part(x, layer.range));
    return at::_foreach_norm(parts, 2);
  }

  /// For each element the ratio of its layer, or 1 if that is not adapted. `cat` launches a kernel
  /// for dozens of layers; a _foreach_ call that broadcasts would launch one for each.
  at::Tensor spread(const at::Tensor& ratios) const {
    const at::Tensor one = at::ones({}, ratios.options());
    Tensors parts;
    for (const auto& layer : layers_) {
      const at::Tensor ratio = layer.adapted ? ratios[std::ssize(parts)] : one;
      parts.push_back(ratio.expand({std::int64_t(layer.range.size())}));
    }
    return parts.size() == 1 ? parts.front() : at::cat(parts);
  }

  Tensors decayed(const at::Tensor& x) const {
    Tensors parts;
    for (const base::Range range : decayed_) parts.push_back(part(x, range));
    return parts;
  }

  at::Tensor part(const at::Tensor& x, base::Range range) const {
    return x.narrow(0, std::int64_t(range.begin - range_.begin), std::int64_t(range.size()));
  }

  double scalar(double value) const { return scalar_for(w_, value); }

  const Update& update_;
  base::Range range_;
  LayerSpan layers_;
  at::Tensor w_, g_;
  std::vector<base::Range> decayed_;  ///< the parts with weight decay, which share `lambda_`
  double lambda_ = 0;
};

/// An update never makes the host wait, and leaves the gradients as they are. It works on up to
/// `piece` elements at a time, or on one longer layer of LARS or LAMB, with at most one temporary
/// tensor of that size (LAMB: two). Norms have the precision of the weights.
void run_update(const Update& update, std::size_t piece) {
  if (update.rule != Rule::lars && update.rule != Rule::lamb) {
    for (const base::Range range : pieces(update.range, piece))
      PieceUpdate(update, range, {}).run();
    return;
  }
  for (LayerSpan rest = update.layers; !rest.empty();) {
    const std::size_t begin = rest.front().range.begin;
    std::size_t count = 1;
    while (count < rest.size() && rest[count].range.end - begin <= piece) ++count;
    PieceUpdate(update, {begin, rest[count - 1].range.end}, rest.first(count)).run();
    rest = rest.subspan(count);
  }
}

// The operations of vectors.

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

class Table final : public base::Operations, public DeviceKernels, public optimize::Updater {
 public:
  explicit Table(std::size_t piece) : DeviceKernels(piece), piece_(piece) {}

  void copy(Vector to, Vector from) const override {
    base::ensure(to.element() == from.element(), "a copy keeps the element type");
    cast(to, from);
  }

  void cast(Vector to, Vector from) const override {
    ensure_equally_long(to, from);
    // libtorch converts in a temporary tensor if the places differ.
    const bool direct = to.place() == from.place() || to.element() == from.element();
    const bool twice = from.element() == base::Element::float64 && base::host::is_narrow(to);
    for (const base::Range range :
         pieces({0, to.count()}, direct && !twice ? to.count() : piece_)) {
      const at::Tensor values = flat(from[range]);
      flat(to[range]).copy_(twice ? rounded_to_odd(values) : values, /*non_blocking=*/false);
    }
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
    return at::linalg_vector_norm(flat(x), double(INFINITY)).item<double>();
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
  static const device_math::Table table(kernels::least_device_piece);
  return table;
}

std::unique_ptr<base::Operations> make_device_operations(std::size_t piece) {
  return std::make_unique<device_math::Table>(piece);
}

}  // namespace parajoule::nn

#include "analysis/predict/simulate/bounds.h"

#include <numeric>
#include <optional>

#include "parallel/comm/collectives/topology.h"
#include "parallel/layout/wait_free.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/synchronous/overlap.h"
#include "parallel/virtual_time/costs.h"
#include "parallel/virtual_time/links.h"

namespace parajoule::simulate {
namespace {

using base::Seconds;

std::vector<int> all_ranks(int count) {
  std::vector<int> ranks(std::size_t(count), 0);
  std::iota(ranks.begin(), ranks.end(), 0);
  return ranks;
}

/// What sums of gradients over all ranks take.
class Sums {
 public:
  explicit Sums(const Rehearsal& rehearsal)
      : element_(rehearsal.plan.element),
        options_(options_of(rehearsal)),
        places_(rehearsal.ranks, options_),
        members_(all_ranks(rehearsal.ranks), places_.nodes()),
        // NOLINTNEXTLINE(clang-analyzer-optin.cplusplus.UninitializedObject): set in simulate/
        costs_(members_, places_, rehearsal.sum) {}

  layout::TimedSum timed(base::Range range, Seconds ready) const {
    const comm::Collective sum{
        .values = base::Vector(nullptr, range.size(), element_, base::Place::nowhere)};
    std::vector<double> clocks(std::size_t(members_.size()), 0.0);
    costs_.finish(sum, clocks);
    return {.ready = ready,
            .takes = Seconds(*std::ranges::max_element(clocks)),
            .latency = Seconds(options_.streams == virtual_time::Options::Streams::none
                                   ? costs_.latencies(sum)
                                   : 0)};
  }

 private:
  base::Element element_;
  virtual_time::Options options_;
  virtual_time::Places places_;
  comm::Topology members_;
  virtual_time::Costs costs_;
};

/// How long after the backward pass has begun the gradients of `range` are final; of none: how long
/// the pass takes.
Seconds ready(const Plan& plan, base::Range range) {
  Seconds time{0};
  for (auto layer = plan.layers.rbegin(); layer != plan.layers.rend(); ++layer) {
    time += layer->backward;
    const bool first = layer->range.size() > 0 && layer->range.begin <= range.begin;
    if (first && range.size() > 0) break;
  }
  return time;
}

LayersOfSum layers_in(const layout::Layout& layout, base::Range range) {
  LayersOfSum layers;
  for (const layout::Parameter& parameter : layout.parameters) {
    if (parameter.range.begin < range.begin || parameter.range.end > range.end) continue;
    if (layers.first.empty()) layers.first = parameter.name;
    layers.last = parameter.name;
  }
  return layers;
}

/// What comes after `passed` is exposed, and belongs to the first sum that ends later.
void add_exposed(Bounds& bounds, std::span<const Seconds> ends) {
  Seconds passed = bounds.backward;
  for (std::size_t i = 0; i < ends.size(); ++i) {
    bounds.sums[i].exposed = std::max(Seconds(0), ends[i] - passed);
    bounds.exposed += bounds.sums[i].exposed;
    passed = std::max(passed, ends[i]);
  }
}

std::optional<NoModel> outside(const Rehearsal& rehearsal) {
  if (!methods::method(rehearsal.method).offers("overlap")) return NoModel{rehearsal.method};
  if (methods::compresses(rehearsal.options)) return NoModel{"compression"};
  if (!rehearsal.plan.slow.link.nodes.empty()) return NoModel{"slow links"};
  if (rehearsal.plan.slow.any()) return NoModel{"slow devices"};
  if (rehearsal.plan.prefetch == 0) return NoModel{"loading within the step (--prefetch 0)"};
  if (rehearsal.expand) return NoModel{"single messages (--expand)"};
  return {};
}

}  // namespace

std::variant<Bounds, NoModel> bounds_of(const Rehearsal& rehearsal) {
  if (auto none = outside(rehearsal)) return *std::move(none);
  const Plan& plan = rehearsal.plan;
  const methods::Cut cut(rehearsal.options);
  const auto ranges = cut.ranges(plan.layout, plan.element);
  if (!ranges) return NoModel{"sums that are merged by measured times"};
  const std::size_t bytes = plan.layout.parameter_count() * base::bytes_of(plan.element);
  Bounds bounds{.loading = plan.load, .update = plan.update(bytes), .sums = {}};
  for (const LayerTime& layer : plan.layers) bounds.forward += layer.forward;
  bounds.backward = ready(plan, {0, 0});
  const Sums sums(rehearsal);
  std::vector<layout::TimedSum> timed;
  for (const base::Range& range : *ranges) {
    const bool in_pass = cut.kind != methods::Cut::Kind::none;
    timed.push_back(sums.timed(range, in_pass ? ready(plan, range) : bounds.backward));
    bounds.sums.push_back(layers_in(plan.layout, range));
  }
  add_exposed(bounds, layout::ends_of(timed));
  for (layout::TimedSum& sum : timed) sum.ready = Seconds(0);
  for (const Seconds end : layout::ends_of(timed))
    bounds.communication = std::max(bounds.communication, end);
  return bounds;
}

}  // namespace parajoule::simulate

#include "parallel/methods/split/microbatches.h"

#include <algorithm>

namespace parajoule::methods {
namespace {

/// The values of some of so many samples.
base::Vector rows_of(base::Vector values, std::size_t samples, base::Range rows) {
  const std::size_t width = values.count() / samples;
  return values[{rows.begin * width, rows.end * width}];
}

}  // namespace

base::Vector Microbatches::kept_in(base::Vector& store, base::Vector values) {
  if (values.empty()) return values;
  if (store.count() < values.count() || store.element() != values.element())
    store = memory_.allocate(values.element(), values.count());
  const base::Vector copy = store[{0, values.count()}];
  copy.copy(values);
  return copy;
}

void Microbatches::run(Worker& worker, const Hooks& hooks) {
  Blocks& blocks = worker.blocks();
  const Samples samples = blocks.samples();
  const base::Vector inputs = plain() ? blocks.inputs() : kept_in(batch_, blocks.inputs());
  const base::Vector targets = blocks.targets();
  for (int number = 0; number < count_; ++number) {
    const base::Range rows = layout::even_part(samples.size(), count_, number);
    const Microbatch part{samples.subspan(rows.begin, rows.size()), number};
    hooks.before_microbatch(number);
    base::Vector x = part.samples.empty() ? base::Vector() : rows_of(inputs, samples.size(), rows);
    x = forward(worker, hooks, part, x);
    if (!part.samples.empty())
      x = blocks.loss(part, x, rows_of(targets, samples.size(), rows),
                      double(rows.size()) / double(samples.size()));
    backward(worker, hooks, part, x);
  }
}

/// The last block's backward pass follows at once, so it is never recomputed.
base::Vector Microbatches::forward(Worker& worker, const Hooks& hooks, Microbatch part,
                                   base::Vector input) {
  const std::size_t count = worker.layout().blocks.size();
  stores_.resize(recompute_ ? count - 1 : 0);
  inputs_.resize(stores_.size());
  for (std::size_t block = 0; block < count; ++block) {
    hooks.before_forward(int(block));
    if (part.samples.empty()) continue;
    const bool again = block < stores_.size() && worker.layout().blocks[block].has_backward();
    if (again) inputs_[block] = block == 0 ? input : kept_in(stores_[block], input);
    input = worker.blocks().forward(int(block), part, input);
    if (again) worker.blocks().discard(int(block), part);
  }
  return input;
}

/// Running statistics must see a microbatch only once.
void Microbatches::backward(Worker& worker, const Hooks& hooks, Microbatch part,
                            base::Vector gradient) {
  const base::Vector statistics =
      recompute_ ? kept_in(statistics_, worker.buffers()) : base::Vector();
  for (std::size_t block = worker.layout().blocks.size(); block-- > 0;) {
    if (!worker.layout().blocks[block].has_backward()) break;
    hooks.before_backward(int(block));
    if (!part.samples.empty() && block < inputs_.size()) {
      gradient = kept_in(gradients_[gradient.element()], gradient);
      worker.blocks().forward(int(block), part, inputs_[block]);
    }
    if (!part.samples.empty())
      gradient = worker.blocks().backward(int(block), part, gradient, schedule::Pass::backward);
    hooks.after_backward(int(block));
  }
  if (!statistics.empty()) worker.buffers().copy(statistics);
}

double kept_with_recomputation(const layout::Layout& model) {
  double inputs = 0, largest = 0;
  for (std::size_t block = 0; block < model.blocks.size(); ++block) {
    inputs += double(model.width_before(block));
    largest = std::max(largest, model.blocks[block].kept);
  }
  return inputs + largest;
}

}  // namespace parajoule::methods

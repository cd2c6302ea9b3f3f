#include "runs/experiment/memory.h"

#include "parallel/optimize/catalog.h"

namespace parajoule::experiment {

MemoryNeed memory_need(const MemoryInput& input, const layout::Layout& model,
                       const methods::Traits& traits, const methods::Holding& held,
                       const methods::Placement& at) {
  const double element = input.bytes_per_weight;
  const auto whole = double(model.parameter_count());
  const double weights =
      element * (held.kind == methods::Holding::Kind::shard ? double(held.shard.count()) : whole);
  const double frozen = element * double(held.frozen_of(model).count());
  const double optimizer = element * input.optimizer_elements;
  const auto evaluated_by = [&](int ranks) {
    return std::min(double(ranks * input.evaluation_batch_size), input.validation_samples);
  };
  // An elastic run keeps another copy for its next generation. A GPU's copies are on the host.
  const int copies = input.gpu ? 0 : int(!traits.one_model && at.ranks > 1) + int(input.elastic);
  return {
      .weights = 2 * weights + frozen,
      .buffers = element * (double(held.buffered) + (traits.one_model ? 0 : whole)),
      .optimizer = optimizer,
      .spares = input.spare_bytes.value_or(traits.spares * weights / input.group_size) +
                input.compression.kept +
                element * gathered_activations(held, model, 0, evaluated_by(held.model_parallel)),
      .gathered = element * gathered_activations(held, model, input.local_batch_size, 0),
      .rescue = copies * (weights + frozen + optimizer),
      .activations = input.bytes_per_activation *
                     training_activations(held, at, input.local_batch_size, input.sample),
      .evaluation = input.bytes_per_activation * evaluated_by(1) * input.sample.working,
      .temporaries = input.gpu ? input.compression.gpu_temporaries : 0};
}

double optimizer_elements(const Choice& optimizer, const layout::Layout& parameters) {
  double elements = 0;
  optimize::optimizer(optimizer.name).make(optimizer.settings, parameters, [&](std::size_t count) {
    elements += double(count);
    return base::Vector();
  });
  return elements;
}

double bytes_per_activation(std::string_view precision, bool autocast) {
  if (precision == "float64") return 8;
  return autocast && precision.ends_with("16") ? 2 : 4;
}

}  // namespace parajoule::experiment

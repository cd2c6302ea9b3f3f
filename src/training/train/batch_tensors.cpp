#include "training/train/batch_tensors.h"

#include "training/nn/libtorch.h"

namespace parajoule::train {

BatchTensors tensors(const data::Loader::Batch& batch, data::Axes axes, const nn::Input& input,
                     base::Element element) {
  const std::int64_t n = batch.count, c = input.channels, h = input.height, w = input.width;
  at::Tensor inputs =
      axes == data::Axes::channels_last
          ? torch::from_blob(batch.inputs.data(), {n, h, w, c}, torch::kFloat).permute({0, 3, 1, 2})
          : torch::from_blob(batch.inputs.data(), {n, c, h, w}, torch::kFloat);
  if (element == base::Element::float64) inputs = inputs.to(torch::kDouble);
  void* const targets = batch.targets.data();
  const data::Shape& to = batch.target.shape;
  if (batch.target.element == base::Element::int64)
    return {inputs, torch::from_blob(targets, {n, to.width}, torch::kLong).squeeze(1)};
  const at::Tensor fields =
      torch::from_blob(targets, {n, to.channels, to.height, to.width}, torch::kFloat);
  return {inputs, fields.to(inputs.scalar_type())};
}

}  // namespace parajoule::train

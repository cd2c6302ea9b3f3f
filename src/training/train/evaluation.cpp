#include "training/train/evaluation.h"

#include "training/nn/libtorch.h"

namespace parajoule::train {

std::optional<std::vector<nn::Score>> Evaluation::run(
    nn::Net& net, const Between& between, const nn::Task::Forward& split,
    const std::optional<methods::Ranks>& readers) {
  const torch::NoGradGuard no_gradients;
  const nn::Lowered lowered(options_.precision);
  net.evaluate();
  const std::size_t metrics = task_.metrics().size();
  const std::int64_t chunks = (dataset_.size() + options_.chunk_size - 1) / options_.chunk_size;
  // Each chunk's sums stand in one place on one rank and are zero elsewhere, so the order in which
  // ranks are added does not matter. The last number says that a rank was interrupted.
  std::vector<double> sums(std::size_t(chunks) * metrics * 2 + 1);
  const methods::Ranks dealt =
      readers.value_or(options_.readers.value_or(methods::Ranks::consecutive(0, group_.size())));
  const bool together = split || options_.readers;
  const int reader = dealt.index_of(group_.rank());
  data::Loader loader(
      dataset_, data::evaluation_pass(dataset_.size(), options_.chunk_size, reader, dealt.count()),
      options_.loader);
  const nn::Task::Forward whole = [&](const at::Tensor& inputs) { return net.forward(inputs); };
  const auto interrupted = [&] {
    const double own = between.interrupted();
    return (sums.back() = together ? group_.maximum(own) : own) > 0;
  };
  // Asked once more than there are chunks: a rank that was dealt none is asked too.
  for (std::int64_t chunk = together ? 0 : group_.rank(); !interrupted() && chunk < chunks;
       chunk += dealt.count()) {
    data::Loader::Batch batch{};
    if (loader.remaining() > 0) between.taken(batch = loader.take());
    const std::size_t begin = std::size_t(batch.number) * metrics * 2;
    if (batch.count > 0)
      add_chunk(net.input(), split ? split : whole, batch,
                base::Vector(std::span(sums))[{begin, begin + metrics * 2}]);
    else if (split)
      split({});
  }
  group_.all_reduce(base::Vector(std::span(sums)));
  if (sums.back() > 0) return std::nullopt;
  std::vector<nn::Score> total(metrics);
  for (std::size_t i = 0; i + 1 < sums.size(); i += 2) {
    nn::Score& score = total[i / 2 % metrics];
    score.numerator += sums[i];
    score.denominator += sums[i + 1];
  }
  task_.conclude(total);
  return total;
}

void Evaluation::add_chunk(const nn::Input& input, const nn::Task::Forward& forward,
                           const data::Loader::Batch& batch, base::Vector sums) const {
  const BatchTensors made = options_.upload(
      tensors(batch, options_.loader.view.axes, input, nn::element_of(options_.precision)));
  const at::Tensor outputs = task_.outputs(made.inputs, forward);
  const auto scores =
      task_.scores({.inputs = made.inputs, .outputs = outputs, .targets = made.targets});
  const auto numbers = sums.as<double>();
  for (std::size_t metric = 0; metric < scores.size(); ++metric) {
    for (const nn::Score& score : scores[metric]) {
      numbers[2 * metric] += score.numerator;
      numbers[2 * metric + 1] += score.denominator;
    }
  }
}

Evaluation::Options evaluation_options(const experiment::Experiment& experiment, std::int64_t epoch,
                                       const nn::Net& net, nn::Precision precision) {
  data::View view = experiment.augment_validation ? data::View::training(experiment.seed, epoch)
                                                  : data::View::evaluation();
  view.axes = axes_of(net);
  return {.chunk_size = experiment.evaluation_batch_size,
          .precision = precision,
          .loader = {.view = view,
                     .threads = experiment.loader_threads,
                     .on_bad_sample = experiment.on_bad_sample}};
}

std::vector<store::Epoch> rows_of(const Evaluated& evaluated,
                                  const std::vector<nn::Metric>& metrics,
                                  const std::vector<nn::Score>& totals) {
  std::vector<store::Epoch> rows;
  for (std::size_t i = 0; i < metrics.size(); ++i)
    rows.push_back({evaluated.epoch, evaluated.at, evaluated.set, metrics[i].name,
                    totals[i].numerator, totals[i].denominator});
  return rows;
}

std::vector<Metric> shown(const std::string& set, const std::vector<nn::Metric>& metrics,
                          const std::vector<nn::Score>& totals) {
  std::vector<Metric> found;
  for (std::size_t i = 0; i < metrics.size(); ++i)
    found.push_back({.set = set,
                     .name = metrics[i].name,
                     .unit = metrics[i].unit,
                     .value = metrics[i].factor * totals[i].numerator / totals[i].denominator,
                     .detail = metrics[i].detail});
  return found;
}

}  // namespace parajoule::train

#include "training/nn/forecast.h"

#include <array>
#include <cmath>
#include <numbers>
#include <utility>

#include "base/error.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {

namespace {

/// Metrics before those of the single variables.
constexpr std::size_t common = 2;

/// A metric of each variable.
struct OfVariable {
  const char* name;
  double Skill::* value;
  bool has_unit;
};
constexpr std::array of_each = {OfVariable{"rmse_", &Skill::rmse, true},
                                OfVariable{"persistence_rmse_", &Skill::persistence_rmse, true},
                                OfVariable{"climatology_rmse_", &Skill::climatology_rmse, true},
                                OfVariable{"acc_", &Skill::acc, false},
                                OfVariable{"persistence_acc_", &Skill::persistence_acc, false}};

double squared(double value) { return value * value; }

/// Differences from the climatology, beside those of the truth.
struct Anomalies {
  double products = 0, squares = 0;
  void add(double weight, double own, double truth) {
    products += weight * own * truth;
    squares += weight * squared(own);
  }
  double correlation(double squares_of_truth) const {
    return products / std::sqrt(squares * squares_of_truth);
  }
};

/// Weighted sums over the cells of one variable; the three errors are squared.
struct CellSums {
  double weights = 0, error = 0, persistence = 0, climatology = 0;
  Anomalies of_forecast, of_begin;

  Skill skill(double deviation) const {
    return {.rmse = deviation * std::sqrt(error / weights),
            .persistence_rmse = deviation * std::sqrt(persistence / weights),
            .climatology_rmse = deviation * std::sqrt(climatology / weights),
            .acc = of_forecast.correlation(climatology),
            .persistence_acc = of_begin.correlation(climatology)};
  }
};

/// A view (C,H,W) of `values`, which is only read.
at::Tensor cells_of(const Fields& fields, const std::vector<float>& values) {
  return at::from_blob(const_cast<float*>(values.data()),
                       {std::ssize(fields.variables), std::ssize(fields.latitudes), fields.width},
                       at::kFloat);
}

/// |forecast - truth| / |truth| over `count` values, in double.
double relative_distance(const float* forecast, const float* truth, std::size_t count) {
  double apart = 0, size = 0;
  for (std::size_t i = 0; i < count; ++i) {
    apart += squared(double(forecast[i]) - double(truth[i]));
    size += squared(truth[i]);
  }
  return std::sqrt(apart) / std::sqrt(size);
}

/// Values that lie sample after sample, as float32.
at::Tensor plain(const at::Tensor& values) { return values.detach().to(at::kFloat).contiguous(); }

class Forecast final : public Task {
 public:
  Forecast(Fields fields, std::int64_t steps) : fields_(std::move(fields)), steps_(steps) {
    const at::Tensor mask = cells_of(fields_, fields_.mask);
    mask_ = Constant(mask);
    whole_ = mask.eq(1).all().item<bool>();
    metrics_.push_back({.name = "loss", .unit = ""});
    metrics_.push_back({.name = "persistence_ratio", .unit = ""});
    for (const Fields::Variable& variable : fields_.variables)
      for (const OfVariable& metric : of_each)
        metrics_.push_back({.name = metric.name + variable.name,
                            .unit = metric.has_unit ? variable.unit : "",
                            .detail = true});
  }

  at::Tensor outputs(const at::Tensor& inputs, const Forward& forward) const override {
    std::vector<at::Tensor> states;
    at::Tensor state = inputs;
    for (std::int64_t step = 0; step < steps_; ++step) {
      state = forward(state);
      if (!whole_) state = state * mask_.like(state);
      states.push_back(state);
    }
    return states.size() == 1 ? states.front() : at::cat(states, 1);
  }

  at::Tensor loss(const at::Tensor& outputs, const at::Tensor& targets) const override {
    const at::Tensor exact =
        outputs.scalar_type() == at::kDouble ? outputs : outputs.to(at::kFloat);
    return distances(exact, targets.to(exact.scalar_type())).sum(1).mean();
  }

  at::Tensor losses(const at::Tensor& outputs, const at::Tensor& targets) const override {
    return distances(outputs.detach().to(at::kDouble), targets.to(at::kDouble)).sum(1);
  }

  const std::vector<Metric>& metrics() const override { return metrics_; }

  std::vector<std::vector<Score>> scores(const Judgement& judgement) const override {
    const at::Tensor outputs = plain(judgement.outputs), targets = plain(judgement.targets),
                     inputs = plain(judgement.inputs);
    if (!outputs.is_cpu()) return device_scores({inputs, outputs, targets});
    const std::size_t state = fields_.mask.size();
    const std::size_t sample = state * std::size_t(steps_);
    std::vector<std::vector<Score>> scores(metrics_.size());
    for (std::size_t i = 0; i < std::size_t(inputs.size(0)); ++i) {
      const float* forecast = outputs.data_ptr<float>() + i * sample;
      const float* truth = targets.data_ptr<float>() + i * sample;
      double loss = 0;
      for (std::size_t at = 0; at < sample; at += state)
        loss += relative_distance(forecast + at, truth + at, state);
      scores[0].push_back({loss, 1});
      const Judged judged{forecast, truth, inputs.data_ptr<float>() + i * state};
      for (std::size_t c = 0; c < fields_.variables.size(); ++c)
        add_skill(c, skill(fields_, c, judged), scores);
    }
    return scores;
  }

  /// A mean of ratios of sums is no ratio of sums.
  void conclude(std::vector<Score>& totals) const override {
    totals[1] = {};
    for (std::size_t at = common; at < totals.size(); at += of_each.size()) {
      totals[1].numerator += totals[at].numerator / totals[at + 1].numerator;
      totals[1].denominator += 1;
    }
  }

 private:
  /// Of each sample and step (B, steps).
  at::Tensor distances(const at::Tensor& outputs, const at::Tensor& targets) const {
    const auto of_states = [&](const at::Tensor& fields) {
      return fields.reshape({fields.size(0), steps_, -1}).norm(2, 2);
    };
    return of_states(outputs - targets) / of_states(targets);
  }

  std::vector<std::vector<Score>> device_scores(const Judgement& batch) const {
    std::vector<std::vector<Score>> scores(metrics_.size());
    const std::int64_t channels = batch.inputs.size(1);
    for (std::int64_t i = 0; i < batch.inputs.size(0); ++i) {
      const at::Tensor forecast = batch.outputs[i], truth = batch.targets[i];
      scores[0].push_back({losses(forecast.unsqueeze(0), truth.unsqueeze(0)).item<double>(), 1});
      const std::vector<Skill> found =
          skills_({batch.inputs[i], forecast.slice(0, 0, channels), truth.slice(0, 0, channels)});
      for (std::size_t c = 0; c < found.size(); ++c) add_skill(c, found[c], scores);
    }
    return scores;
  }

  static void add_skill(std::size_t c, const Skill& found,
                        std::vector<std::vector<Score>>& scores) {
    for (std::size_t i = 0; i < of_each.size(); ++i) {
      const double value = found.*of_each[i].value;
      scores[common + of_each.size() * c + i].push_back(std::isnan(value) ? Score()
                                                                          : Score{value, 1});
    }
  }

  Fields fields_;
  std::int64_t steps_;
  TensorSkills skills_{fields_};
  Constant mask_;  ///< (C,H,W)
  bool whole_;     ///< no cell is masked
  std::vector<Metric> metrics_;
};

}  // namespace

Skill skill(const Fields& fields, std::size_t c, const Judged& judged) {
  const auto width = std::size_t(fields.width);
  CellSums sums;
  auto& [weights, error, persistence, climatology, of_forecast, of_begin] = sums;
  for (std::size_t row = 0; row < fields.latitudes.size(); ++row) {
    const double weight = std::cos(fields.latitudes[row] * std::numbers::pi / 180);
    const std::size_t first = (c * fields.latitudes.size() + row) * width;
    for (std::size_t i = first; i < first + width; ++i) {
      if (fields.mask[i] == 0) continue;
      const double truth = judged.truth[i], usual = fields.climatology[i];
      const double forecast = judged.forecast[i], begin = judged.begin[i];
      weights += weight;
      error += weight * squared(forecast - truth);
      persistence += weight * squared(begin - truth);
      climatology += weight * squared(truth - usual);
      of_forecast.add(weight, forecast - usual, truth - usual);
      of_begin.add(weight, begin - usual, truth - usual);
    }
  }
  return sums.skill(fields.variables[c].deviation);
}

TensorSkills::TensorSkills(const Fields& fields)
    : fields_(fields),
      mask_(cells_of(fields, fields.mask)),
      climatology_(cells_of(fields, fields.climatology)),
      weights_(at::tensor(fields.latitudes, at::kDouble).deg2rad().cos()) {}

std::vector<Skill> TensorSkills::operator()(const Judgement& sample) const {
  const at::Tensor missing = mask_.like(sample.inputs).eq(0);
  const auto anomaly = [&](const at::Tensor& x) {
    return (x.to(at::kDouble) - climatology_.like(x)).masked_fill_(missing, 0);
  };
  const at::Tensor forecast = anomaly(sample.outputs), truth = anomaly(sample.targets),
                   begin = anomaly(sample.inputs);
  const auto sum = [&](const at::Tensor& x) { return (x.sum(2) * weights_.like(truth)).sum(1); };
  const at::Tensor sums =
      at::stack({sum(~missing), sum((forecast - truth).square_()), sum((begin - truth).square_()),
                 sum(truth * truth), sum(forecast * truth), sum(forecast * forecast),
                 sum(begin * truth), sum(begin * begin)},
                1)
          .cpu();
  std::vector<Skill> found;
  for (const Fields::Variable& variable : fields_.variables) {
    const double* const s = sums[std::ssize(found)].data_ptr<double>();
    found.push_back(
        CellSums{s[0], s[1], s[2], s[3], {s[4], s[5]}, {s[6], s[7]}}.skill(variable.deviation));
  }
  return found;
}

std::unique_ptr<Task> forecast(Fields fields, std::int64_t steps) {
  base::ensure(fields.mask.size() == fields.climatology.size() &&
                   fields.mask.size() == fields.variables.size() * fields.latitudes.size() *
                                             std::size_t(fields.width),
               "a cell has a mask and a climatology");
  return std::make_unique<Forecast>(std::move(fields), steps);
}

}  // namespace parajoule::nn

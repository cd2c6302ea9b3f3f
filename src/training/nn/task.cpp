#include "training/nn/task.h"

#include <algorithm>
#include <cmath>
#include <span>

#include "training/nn/libtorch.h"

namespace parajoule::nn {

namespace {

class Classification final : public Task {
 public:
  explicit Classification(int classes) {
    metrics_.push_back({.name = "loss", .unit = "", .factor = 1});
    metrics_.push_back({.name = "top1_error", .unit = "%", .factor = 100});
    if (classes >= 6) metrics_.push_back({.name = "top5_error", .unit = "%", .factor = 100});
  }

  at::Tensor loss(const at::Tensor& outputs, const at::Tensor& targets) const override {
    const bool exact = outputs.scalar_type() == at::kDouble;
    return at::cross_entropy_loss(exact ? outputs : outputs.to(at::kFloat), targets);
  }

  at::Tensor losses(const at::Tensor& outputs, const at::Tensor& targets) const override {
    return at::cross_entropy_loss(outputs.detach().to(at::kDouble), targets, {},
                                  at::Reduction::None);
  }

  const std::vector<Metric>& metrics() const override { return metrics_; }

  at::Tensor wrong(const at::Tensor& outputs, const at::Tensor& targets) const override {
    return outputs.argmax(1).ne(targets).sum();
  }

  std::vector<std::vector<Score>> scores(const Judgement& judgement) const override {
    const at::Tensor values = judgement.outputs.detach().cpu().to(at::kDouble).contiguous();
    const at::Tensor classes = judgement.targets.cpu().to(at::kLong).contiguous();
    const std::size_t width = std::size_t(values.size(1));
    std::vector<std::vector<Score>> scores(metrics_.size());
    for (std::int64_t i = 0; i < values.size(0); ++i) {
      const std::span row(values.data_ptr<double>() + i * values.size(1), width);
      const std::size_t target = std::size_t(classes.data_ptr<std::int64_t>()[i]);
      const std::size_t before = better(row, target);
      scores[0].push_back({cross_entropy(row, target), 1});
      scores[1].push_back({before >= 1 ? 1.0 : 0.0, 1});
      if (scores.size() > 2) scores[2].push_back({before >= 5 ? 1.0 : 0.0, 1});
    }
    return scores;
  }

 private:
  /// Classes that come before `target`; all of them if there is an output that is no number.
  static std::size_t better(std::span<const double> row, std::size_t target) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < row.size(); ++i) {
      if (std::isnan(row[i])) return row.size();
      if (row[i] > row[target] || (row[i] == row[target] && i < target)) ++count;
    }
    return count;
  }

  static double cross_entropy(std::span<const double> row, std::size_t target) {
    const double most = *std::ranges::max_element(row);
    double sum = 0;
    for (double value : row) sum += std::exp(value - most);
    return most + std::log(sum) - row[target];
  }

  std::vector<Metric> metrics_;
};

class NextToken final : public Task {
 public:
  at::Tensor loss(const at::Tensor& outputs, const at::Tensor& targets) const override {
    return of_tokens(outputs, targets).mean();
  }

  at::Tensor losses(const at::Tensor& outputs, const at::Tensor& targets) const override {
    return of_tokens(outputs.detach(), targets).to(at::kDouble).mean(1);
  }

  const std::vector<Metric>& metrics() const override { return metrics_; }

  std::vector<std::vector<Score>> scores(const Judgement& judgement) const override {
    const at::Tensor means = losses(judgement.outputs, judgement.targets).cpu();
    const auto tokens = double(judgement.outputs.size(1));
    std::vector<std::vector<Score>> scores(metrics_.size());
    for (const double mean : std::span(means.data_ptr<double>(), std::size_t(means.numel())))
      scores[0].push_back({mean * tokens, tokens});
    return scores;
  }

  void conclude(std::vector<Score>& totals) const override {
    totals[1] = {std::exp(totals[0].numerator / totals[0].denominator), 1};
  }

 private:
  /// (B, T)
  static at::Tensor of_tokens(const at::Tensor& outputs, const at::Tensor& targets) {
    const at::Tensor logits =
        outputs.scalar_type() == at::kDouble ? outputs : outputs.to(at::kFloat);
    return at::cross_entropy_loss(logits.flatten(0, 1), targets.flatten(), {}, at::Reduction::None)
        .view({outputs.size(0), -1});
  }

  std::vector<Metric> metrics_ = {{.name = "loss", .unit = ""}, {.name = "perplexity", .unit = ""}};
};

}  // namespace

std::unique_ptr<Task> next_token() { return std::make_unique<NextToken>(); }

std::unique_ptr<Task> classification(int classes) {
  return std::make_unique<Classification>(classes);
}

}  // namespace parajoule::nn

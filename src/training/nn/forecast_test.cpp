#include "training/nn/forecast.h"

#include <cmath>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "training/nn/libtorch.h"

namespace parajoule::nn {
namespace forecast_test {

using testing::ElementsAre;

/// Two variables on two rows, at the equator and where a cell counts half, of two cells. The last
/// cell of the second variable has no values.
Fields two_rows() {
  return {.variables = {{.name = "t", .unit = "K", .deviation = 10}, {.name = "z500"}},
          .latitudes = {60, 0},
          .width = 2,
          .mask = {1, 1, 1, 1, 1, 1, 1, 0},
          .climatology = {0, 0, 0, 0, 1, 1, 1, 0}};
}

at::Tensor states(const std::vector<float>& values) {
  return torch::tensor(values).view({1, -1, 2, 2});
}

TEST(Skill, IsWhatItsFormulasSay) {
  const std::vector<float> begin = {0, 0, 0, 0, 0, 0, 0, 0}, truth = {1, 1, 1, 1, 2, 0, 1, 9},
                           forecast = {1, 3, 1, 0, 2, 2, 1, 7};
  const Judged judged = {forecast.data(), truth.data(), begin.data()};
  // Errors 0 and 2 at half the weight, 0 and -1 at the whole one; all weights add up to 3.
  const Skill t = skill(two_rows(), 0, judged);
  EXPECT_NEAR(t.rmse, 10 * std::sqrt((0.5 * 4 + 1) / 3), 1e-12);
  EXPECT_NEAR(t.persistence_rmse, 10, 1e-12);
  EXPECT_NEAR(t.climatology_rmse, 10, 1e-12);
  EXPECT_NEAR(t.acc, (0.5 + 1.5 + 1) / std::sqrt((0.5 + 4.5 + 1) * 3), 1e-12);
  EXPECT_TRUE(std::isnan(t.persistence_acc));
  // Anomalies 1, 1, 0 of the forecast and 1, -1, 0 of the truth, without the last cell.
  const Skill z = skill(two_rows(), 1, judged);
  EXPECT_NEAR(z.rmse, std::sqrt(0.5 * 4 / 2), 1e-12);
  EXPECT_NEAR(z.persistence_rmse, std::sqrt((0.5 * 4 + 1) / 2), 1e-12);
  EXPECT_NEAR(z.acc, 0, 1e-12);
  EXPECT_NEAR(z.persistence_acc, 0, 1e-12);
}

TEST(Skill, CountsEachSampleInTheUnitOfItsVariable) {
  const auto task = forecast(two_rows(), 1);
  std::vector<std::string> names;
  for (const Metric& metric : task->metrics()) names.push_back(metric.name);
  EXPECT_THAT(names, ElementsAre("loss", "persistence_ratio", "rmse_t", "persistence_rmse_t",
                                 "climatology_rmse_t", "acc_t", "persistence_acc_t", "rmse_z500",
                                 "persistence_rmse_z500", "climatology_rmse_z500", "acc_z500",
                                 "persistence_acc_z500"));
  const at::Tensor inputs = states({0, 0, 0, 0, 0, 0, 0, 0}),
                   targets = states({1, 1, 1, 1, 2, 2, 2, 0}),
                   outputs = states({2, 2, 2, 2, 1, 1, 1, 0});
  const auto twice = [](const at::Tensor& x) { return at::cat({x, x}); };
  const auto scores =
      task->scores({.inputs = twice(inputs), .outputs = twice(outputs), .targets = twice(targets)});
  std::vector<Score> totals;
  for (const auto& metric : scores) {
    Score& total = totals.emplace_back();
    for (const Score& score : metric) {
      total.numerator += score.numerator;
      total.denominator += score.denominator;
    }
  }
  task->conclude(totals);
  const auto value = [&](std::size_t i) { return totals[i].numerator / totals[i].denominator; };
  EXPECT_NEAR(value(0), std::sqrt(7.0 / 16), 1e-12);
  EXPECT_NEAR(value(1), 0.75, 1e-12);
  EXPECT_NEAR(value(2), 10, 1e-12);
  EXPECT_NEAR(value(3), 10, 1e-12);
  EXPECT_NEAR(value(7), 1, 1e-12);
  EXPECT_NEAR(value(8), 2, 1e-12);
  EXPECT_NEAR(value(9), 1, 1e-12);
  EXPECT_EQ(totals[6].denominator, 0);  // t began with its climatology: no anomaly to compare
}

// The first forecast is what the second begins with; a cell without values is 0 in both.
TEST(Forecast, GoesOnFromWhatItForecast) {
  const auto task = forecast(two_rows(), 2);
  const at::Tensor inputs = torch::randn({3, 2, 2, 2});
  const at::Tensor mask = states({1, 1, 1, 1, 1, 1, 1, 0});
  const auto net = [](const at::Tensor& x) { return 2 * x + 1; };
  const at::Tensor first = net(inputs) * mask, second = net(first) * mask;
  const at::Tensor outputs = task->outputs(inputs, net);
  EXPECT_TRUE(outputs.equal(at::cat({first, second}, 1)));

  const at::Tensor targets = torch::randn({3, 4, 2, 2});
  double sum = 0;
  for (int sample = 0; sample < 3; ++sample)
    for (int step = 0; step < 2; ++step) {
      double apart = 0, size = 0;
      for (int c = 2 * step; c < 2 * step + 2; ++c)
        for (int cell = 0; cell < 4; ++cell) {
          const auto at = [&](const at::Tensor& x) {
            return x[sample][c][cell / 2][cell % 2].item<double>();
          };
          apart += std::pow(at(outputs) - at(targets), 2);
          size += std::pow(at(targets), 2);
        }
      sum += std::sqrt(apart / size);
    }
  EXPECT_NEAR(task->loss(outputs, targets).item<double>(), sum / 3, 1e-5);
  EXPECT_NEAR(task->losses(outputs, targets).mean().item<double>(), sum / 3, 1e-6);
  const auto scores =
      task->scores({.inputs = inputs, .outputs = outputs, .targets = targets}).front();
  EXPECT_NEAR((scores[0].numerator + scores[1].numerator + scores[2].numerator) / 3, sum / 3, 1e-6);
}

TEST(TensorSkills, AreThoseOfTheLoops) {
  torch::manual_seed(1);
  const at::Tensor x = torch::randn({4, 2, 3, 5});
  const auto at_row = [&](int i) { return x[i].data_ptr<float>(); };
  Fields grid{.variables = {{"a", "", 2}, {"b", "", 3}},
              .latitudes = {70, 10, -40},
              .width = 5,
              .mask = std::vector<float>(30, 1),
              .climatology = {at_row(3), at_row(3) + 30}};
  grid.mask[7] = 0;
  at_row(1)[7] = std::nanf("");
  const std::vector<Skill> found =
      TensorSkills(grid)({.inputs = x[2], .outputs = x[0], .targets = x[1]});
  for (const std::size_t c : {0, 1})
    for (const auto value : {&Skill::rmse, &Skill::persistence_rmse, &Skill::climatology_rmse,
                             &Skill::acc, &Skill::persistence_acc})
      EXPECT_NEAR(found.at(c).*value, skill(grid, c, {at_row(0), at_row(1), at_row(2)}).*value,
                  1e-12);
}

}  // namespace forecast_test
}  // namespace parajoule::nn

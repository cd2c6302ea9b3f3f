// Which part of a run each method spends how.
#include "parallel/methods/regimes.h"

#include <cmath>
#include <numbers>

#include <gtest/gtest.h>

#include "parallel/methods/catalog.h"
#include "parallel/methods/local/post_local_sgd.h"

namespace parajoule::methods {
namespace regimes_test {

using Given = std::map<std::string, base::Value>;

double cosine(double part) { return 0.1 * (1 + std::cos(std::numbers::pi * part)) / 2; }

std::vector<Regime> regimes(const std::string& name, const Given& given, const Course& course) {
  const Entry& known = method(name);
  return regimes_of(known, base::Settings(name, known.options, given), course);
}

TEST(FirstDecay, OfStepsIsTheFirstStepAndOfACosineItsMiddle) {
  const auto first = [](int steps, const std::function<double(int)>& rate) {
    post_local_sgd::FirstDecay decay;
    for (int step = 0; step < steps; ++step)
      if (decay.after(rate(step))) return step;
    return steps;
  };
  // arXiv:1808.07217: a tenth at epochs 150 and 225 of 300, after 5 epochs of warm-up.
  const auto paper = [](int epoch) {
    if (epoch < 5) return 0.1 + 0.3 * epoch;
    return epoch < 150 ? 1.6 : epoch < 225 ? 0.16 : 0.016;
  };
  EXPECT_EQ(first(300, paper), 150);
  EXPECT_EQ(first(300, [](int step) { return step < 100 ? 1 : 0.8; }), 100);
  for (const int steps : {10, 376, 100000})
    EXPECT_EQ(first(steps, [&](int step) { return cosine(double(step) / steps); }), steps / 2);
  // A warm-up that leads to the same rate ends in a rate that held.
  EXPECT_EQ(first(1100, [](int step) { return step < 100 ? 0.1 : cosine((step - 100) / 1000.0); }),
            600);
  // So does one from 0, as most PyTorch programs have it.
  const auto from_zero = [](int step) {
    return step < 100 ? 0.001 * step : cosine((step - 100) / 1000.0);
  };
  EXPECT_EQ(first(1100, from_zero), 600);
  // Ten epochs with a rate each.
  EXPECT_EQ(first(1000, [](int step) { return cosine(std::floor(step / 100.0) / 10); }), 500);
  EXPECT_EQ(first(1000, [](int) { return 0.1; }), 1000);
}

TEST(Regimes, OfPostLocalSgdChangeWhereTheRateFirstDecays) {
  const Course course{.epochs = 300, .learning_rate = [](double at) { return cosine(at / 300); }};
  const auto found = regimes("post_local_sgd", {}, course);
  ASSERT_EQ(found.size(), 2U);
  EXPECT_DOUBLE_EQ(found[0].share, 0.5);
  EXPECT_EQ(found[0].round, 1);
  EXPECT_DOUBLE_EQ(found[1].share, 0.5);
  EXPECT_EQ(found[1].round, 16);
  const auto later = regimes("post_local_sgd", {{"from_epoch", std::int64_t(225)}}, course);
  EXPECT_DOUBLE_EQ(later.at(0).share, 0.75);
  EXPECT_EQ(regimes("post_local_sgd", {{"from_epoch", std::int64_t(0)}}, course).size(), 1U);
  const Course constant{.epochs = 300, .learning_rate = [](double) { return 0.1; }};
  EXPECT_EQ(regimes("post_local_sgd", {}, constant).size(), 1U);
}

// The course of 40 epochs with a loss that does not fall, by the code of its authors: blocking
// until epoch 3 and from 36 on; (4,1,1) in 4-6, 16-18, 28-30; (2,1,1) in 7-9, 19-21, 31-33; (1,1,1)
// in 10-12, 22-24, 34-35; (8,2,2) in 13-15, 25-27.
TEST(Regimes, OfDasoAreThePacesOfItsCycle) {
  const Course course{.epochs = 40, .learning_rate = [](double) { return 0.1; }};
  std::map<std::int64_t, double> epochs;
  for (const Regime& regime : regimes("daso", {}, course))
    epochs[std::get<std::int64_t>(regime.options.at("global_skip"))] += 40 * regime.share;
  EXPECT_EQ(epochs.size(), 5U);
  double all = 0;
  for (const auto& [skip, count] : epochs) all += count;
  EXPECT_NEAR(all, 40, 1e-9);
  EXPECT_NEAR(epochs[8], 6, 1e-9);
}

TEST(Regimes, OfOtherMethodsAreOneWhoseRoundIsAMultipleOfTheirPeriod) {
  const Course course{.epochs = 3, .learning_rate = [](double) { return 0.1; }};
  for (const char* name : {"local_sgd", "cocod_sgd", "overlap_local_sgd", "oldsgd"}) {
    const auto found = regimes(name, {{"period", std::int64_t(5)}}, course);
    ASSERT_EQ(found.size(), 1U) << name;
    EXPECT_EQ(found[0].round % 5, 0) << name;
  }
}

}  // namespace regimes_test
}  // namespace parajoule::methods

#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "parallel/optimize/catalog.h"
#include "parallel/optimize/learning_rate.h"
#include "runs/testing/made_up_experiment.h"

namespace parajoule::experiment::scaled_momentum_test {

Experiment scaled(const std::string& file) {
  Vocabulary words = made_up::small();
  std::ranges::find(words.choices, "optimizer", &ChoiceKey::key)->alternatives =
      alternatives(optimize::optimizers());
  return resolve(wishes_in("scale_momentum = true\n" + file, "x.toml"), {}, words);
}

void expect_scaled(int reference, int batch, double momentum, double rate) {
  const Experiment e = scaled(
      fmt::format("reference_batch_size = {}\nglobal_batch_size = {}\n[sgd]\nweight_decay = 0.25",
                  reference, batch));
  const optimize::LearningRate rates("constant",
                                     {"constant", optimize::schedule("constant").options, {}},
                                     {.learning_rate = e.learning_rate,
                                      .reference_batch_size = e.reference_batch_size,
                                      .global_batch_size = e.global_batch_size});
  EXPECT_NEAR(rates.at({}), rate, 5e-6 * rate);
  EXPECT_NEAR(e.optimizer.settings.number("momentum"), momentum, 1e-10);
  EXPECT_EQ(e.optimizer.settings.number("weight_decay"), 0.25);
  EXPECT_EQ(made_up::origin_of(e, "sgd.momentum"), "0.9 by default");
}

TEST(ScaledMomentum, FollowsKossonsRule) {
  expect_scaled(128, 1, 0.9991772096, 6.42805e-6);
  expect_scaled(256, 1, 0.9995885202, 1.60734e-6);
  expect_scaled(128, 32, 0.9740037464, 6.49906e-3);
  expect_scaled(128, 128, 0.9, 0.1);
}

TEST(ScaledMomentum, IsOffByDefault) {
  const Experiment e = made_up::made("reference_batch_size = 128\nglobal_batch_size = 1");
  EXPECT_EQ(e.optimizer.settings.number("momentum"), 0.9);
  EXPECT_EQ(e.learning_rate, 0.1);
}

TEST(ScaledMomentum, RefusesWhatItCannotScale) {
  const auto says = [](const char* text) {
    return testing::ThrowsMessage<base::Error>(testing::HasSubstr(text));
  };
  EXPECT_THAT([] { scaled("optimizer = 'adam'"); }, says("sgd, not adam"));
  EXPECT_THAT([] { scaled("optimizer = 'lars'"); }, says("sgd, not lars"));
  EXPECT_THAT([] { scaled("[sgd]\nmomentum = 1"); }, says("below 1"));
  EXPECT_THAT([] { scaled(""); }, says("needs reference_batch_size"));
}

}  // namespace parajoule::experiment::scaled_momentum_test

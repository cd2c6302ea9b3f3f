// Split models against whole ones, and clipping under every method.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "training/nn/profile.h"
#include "training/testing/newer_torch.h"
#include "training/testing/small_run.h"

namespace parajoule::train {
namespace split_test {

using testing::HasSubstr;
using Wholes = std::vector<std::int64_t>;

class Split : public Train {
 protected:
  /// An epoch ends with a batch of one sample. Most steps are clipped.
  experiment::Experiment small(const std::string& optimizer = "sgd") const {
    experiment::Experiment made = experiment("split");
    made.model = choice(nn::model("mlp"), {{"hidden", Wholes{13, 7, 11}}});
    made.data = small_pictures();
    if (optimizer != "sgd") {
      made.optimizer = choice(optimize::optimizer(optimizer));
      made.learning_rate = 1e-3;
    }
    made.global_batch_size = made.reference_batch_size = 83;
    made.evaluation_batch_size = 9;
    made.epochs = 5;
    made.clip_norm = 0.5;
    return made;
  }

  Result fresh(const experiment::Experiment& made, int ranks) const {
    fs::remove_all(made.folder);
    return run(made, ranks);
  }

  static std::vector<double> flat(const Result& result) {
    base::Archive archive;
    archive.entries().insert(result.weights.begin(), result.weights.end());
    std::vector<double> all;
    for (const auto& [name, entry] : result.weights) {
      const std::size_t count = entry.bytes.size() / base::bytes_of(entry.element);
      std::vector<double> memory(count);
      const base::Vector stored(memory.data(), count, entry.element);
      archive.get(name, stored, entry.shape);
      all.resize(all.size() + count);
      base::Vector(std::span(all).last(count)).cast(stored);
    }
    return all;
  }

  static std::vector<double> difference(const Result& one, const Result& other) {
    std::vector<double> values = flat(one), others = flat(other);
    EXPECT_FALSE(values.empty());
    base::Vector(std::span(values)).add(base::Vector(std::span(others)), -1);
    return values;
  }

  static double distance(const Result& one, const Result& other) {
    const std::vector<double> values = difference(one, other);
    return std::sqrt(std::inner_product(values.begin(), values.end(), values.begin(), 0.0));
  }

  void expect_equal(const Result& wanted, experiment::Experiment made, int ranks,
                    const char* method, const Wholes& options, double tolerance) const {
    const methods::Entry& entry = methods::method(method);
    for (const std::int64_t option : options) {
      SCOPED_TRACE(fmt::format("{} {} on {}, {}, {}", method, option, ranks, made.optimizer.name,
                               made.precision));
      made.method = choice(entry, {{std::string(entry.options[0].name), option}});
      expect_same(fresh(made, ranks), wanted, tolerance);
    }
  }

  static void expect_same(const Result& found, const Result& wanted, double tolerance) {
    std::vector<double> apart = difference(found, wanted);
    EXPECT_LE(base::Vector(std::span(apart)).largest_magnitude(), tolerance);
    ASSERT_EQ(found.metrics.size(), wanted.metrics.size());
    for (std::size_t i = 0; i < found.metrics.size(); ++i) {
      if (found.metrics[i].metric != "loss") continue;
      EXPECT_NEAR(found.metrics[i].numerator / wanted.metrics[i].numerator, 1,
                  std::max(tolerance, 1e-6));
    }
  }

  Result piped(experiment::Experiment made, const Wholes& replicas, Given options) const {
    if (!options.contains("placement")) options["replicas"] = replicas;
    made.method = choice(methods::method("pipeline"), options);
    return fresh(made, int(std::reduce(replicas.begin(), replicas.end())));
  }

  Result accumulated(experiment::Experiment made, std::int64_t stage, int ranks,
                     std::int64_t microbatches = 2) const {
    made.method = choice(methods::method("zero"),
                         {{"stage", stage}, {"microbatches", microbatches}, {"recompute", true}});
    return fresh(made, ranks);
  }

  void expect_pipelines_equal(const char* precision, double tolerance,
                              const std::vector<Wholes>& shapes) const {
    experiment::Experiment made = small();
    made.model = choice(nn::model("mlp"), {{"hidden", Wholes{13, 7, 11, 9, 12, 10, 8}}});
    made.precision = precision;
    made.steps = 6;
    const Result alone = fresh(made, 1);
    for (const char* order : {"gpipe", "1f1b", "dapple_b", "interleaved", "spp"})
      for (const Wholes& replicas : shapes) {
        SCOPED_TRACE(order + base::written(replicas) + precision);
        expect_same(piped(made, replicas,
                          {{"order", std::string(order)}, {"microbatches", std::int64_t(5)}}),
                    alone, tolerance);
      }
  }

  void expect_every_split_equal(const Result& wanted, const experiment::Experiment& made, int ranks,
                                double tolerance) const {
    expect_equal(wanted, made, ranks, "zero", {1, 2, 3}, tolerance);
    for (int groups = 1; groups <= ranks; ++groups)
      if (ranks % groups == 0) expect_equal(wanted, made, ranks, "hybrid", {groups}, tolerance);
  }

  void expect_equal_on(std::initializer_list<int> sizes) const {
    for (const auto& [precision, tolerance] : {std::pair{"float64", 1e-12}, {"float32", 1e-6}})
      for (const char* optimizer : {"sgd", "adamw"}) {
        experiment::Experiment made = small(optimizer);
        made.precision = precision;
        const Result alone = fresh(made, 1);
        for (const int ranks : sizes) expect_every_split_equal(alone, made, ranks, tolerance);
      }
  }
};

using SplitLong = Split;
TEST_F(SplitLong, EqualsOneProcess) { expect_equal_on({2, 3, 8}); }

TEST_F(Split, EqualsOneProcess) {
  expect_equal_on({4});
  expect_every_split_equal(fresh(small("adam"), 1), small("adam"), 3, 1e-12);
}

TEST_F(Split, AccumulationWithRecomputationEqualsOneProcess) {
  const Result alone = fresh(small(), 1);
  for (const std::int64_t stage : {1, 2, 3})
    expect_same(accumulated(small(), stage, 2, 5), alone, 1e-12);
}

TEST_F(Split, RecomputationLeavesTheStatisticsOfBatchNormalisation) {
  experiment::Experiment made = small();
  made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  made.steps = 2;
  expect_same(accumulated(made, 3, 2, 1), fresh(made, 2), 1e-10);
}

TEST_F(Split, PipelinesEqualOneProcess) { expect_pipelines_equal("float64", 1e-12, {{3, 2}}); }

TEST_F(SplitLong, PipelinesEqualOneProcess) {
  for (const auto& [precision, tolerance] : {std::pair{"float64", 1e-12}, {"float32", 1e-6}})
    expect_pipelines_equal(precision, tolerance, {{1, 1}, {3, 2}, {3, 1}, {1, 1, 1}, {1, 1, 1, 1}});
}

TEST_F(Split, APipelineHasTheStatisticsOfItsMicrobatchesWithOrWithoutRecomputation) {
  experiment::Experiment made = small();
  made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  made.global_batch_size = made.reference_batch_size = 9;
  made.evaluation_batch_size = 100;
  made.steps = 2;
  Given options{{"microbatches", std::int64_t(2)}, {"order", std::string("gpipe")}};
  const Result stages = piped(made, {1, 1, 1}, options);
  expect_same(stages, piped(made, {1}, options), 1e-12);
  options["recompute"] = true;
  expect_same(piped(made, {1, 1, 1}, options), stages, 0);
}

// P2
TEST_F(Split, ASpikingPipelineWithoutDelaysEqualsOneProcess) {
  experiment::Experiment made = small();
  made.model = choice(nn::model("snn"), {{"hidden", Wholes{13, 11}}});
  made.steps = 4;
  expect_same(piped(made, {1, 1, 1}, {{"microbatches", std::int64_t(3)}}), fresh(made, 1), 1e-12);
}

TEST_F(Split, HasTheBatchStatisticsOfSynchronous) {
  experiment::Experiment made = small();
  made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  made.global_batch_size = made.reference_batch_size = 9;
  made.steps = 3;
  expect_every_split_equal(fresh(made, 2), made, 2, 1e-12);
}

TEST_F(Split, VggWithDropoutEqualsOneProcess) {
  experiment::Experiment made = small();
  made.model =
      choice(nn::model("vgg11"), {{"width", std::int64_t(2)}, {"hidden", std::int64_t(19)}});
  made.global_batch_size = made.reference_batch_size = 7;
  made.steps = 3;
  expect_every_split_equal(fresh(made, 1), made, 4, 1e-12);
}

TEST_F(Split, DecoderWithTiedEmbeddingAndDropoutEqualsOneProcess) {
  std::string text;
  for (int i = 0; i < 40; ++i) text += fmt::format("{} squared is {}. ", i, i * i);
  std::ofstream(folder_ / "text") << text;
  experiment::Experiment made = small();
  made.model = choice(nn::model("gpt2"), {{"layers", std::int64_t(3)},
                                          {"width", std::int64_t(10)},
                                          {"heads", std::int64_t(2)},
                                          {"context", std::int64_t(7)}});
  made.data = choice(data::kind("text"), {{"path", (folder_ / "text").string()}});
  made.global_batch_size = made.reference_batch_size = 2;
  for (const auto& [precision, tolerance] : {std::pair{"float64", 1e-12}, {"float32", 1e-6}}) {
    made.precision = precision;
    const Result alone = fresh(made, 1);
    expect_equal(alone, made, 3, "zero", {1, 2, 3}, tolerance);
    expect_equal(alone, made, 2, "hybrid", {0}, tolerance);
    expect_same(piped(made, {1, 1, 2}, {{"recompute", true}}), alone, tolerance);
    for (const std::int64_t stage : {1, 3})
      expect_same(accumulated(made, stage, stage == 1 ? 2 : 1), alone, tolerance);
  }
  expect_same(piped(made, {2, 2}, {{"placement", Wholes{1, 0, 1, 0}}}), fresh(made, 1), 1e-6);
  // The second rank loads the data, and has both stages that use the embedding.
  std::ofstream(folder_ / "v.csv") << "1F0,1F1,1B1,1B0\n0F1,0F0,2F0,2B0,2F1,2B1,0B0,0B1";
  expect_same(piped(made, {1, 1}, {{"order", (folder_ / "v.csv").string()}}), fresh(made, 1), 1e-6);
}

// With one sample on a rank, the first loss scales overflow in some blocks and not in others.
TEST_F(Split, AllRanksSkipAStepThatOverflowsInOneShard) {
  experiment::Experiment made = small();
  made.precision = "float16";
  made.clip_norm.reset();
  made.global_batch_size = made.reference_batch_size = 4;
  if (!nn::toy::can_test(nn::torch_versions::lowers_to_half, "float16 that overflows in a shard")) {
    EXPECT_THAT([&] { fresh(made, 1); },
                testing::ThrowsMessage<base::Error>(HasSubstr("cannot multiply float16")));
    return;
  }
  const Result whole = fresh(made, 4);
  ASSERT_LT(read_archive(*train::weights_in(made.folder, Wanted::last)).number("loss_scale.scale"),
            65536);
  expect_equal(whole, made, 4, "zero", {1, 2, 3}, 1e-6);
  made.freeze = {"layer2"};
  const Result frozen = fresh(made, 4);
  expect_equal(frozen, made, 4, "zero", {3}, 1e-6);
  made.method = choice(methods::method("local_sgd"));
  made.group_size = 4;  // One group trains synchronously.
  expect_same(fresh(made, 4), frozen, 1e-6);
}

TEST_F(Split, RunsFourCastNetOrSaysWhyNot) {
  const auto weather = [&](const std::string& target, std::int64_t steps) {
    experiment::Experiment made = small();
    made.model = choice(nn::model("fourcastnet"), {{"patch", std::int64_t(4)},
                                                   {"width", std::int64_t(8)},
                                                   {"depth", std::int64_t(2)},
                                                   {"blocks", std::int64_t(2)},
                                                   {"target", target}});
    made.data = choice(data::kind("storm"), {{"ahead", steps}});
    made.global_batch_size = made.reference_batch_size = 4;
    made.steps = 2;
    return made;
  };
  expect_equal(fresh(weather("direct", 1), 1), weather("direct", 1), 3, "zero", {3}, 1e-12);
  expect_same(piped(weather("direct", 1), {1, 2}, {}), fresh(weather("direct", 1), 1), 1e-12);
  for (experiment::Experiment made : {weather("tendency", 1), weather("direct", 2)}) {
    expect_equal(fresh(made, 1), made, 3, "zero", {1}, 1e-12);
    made.method = choice(methods::method("zero"));
    EXPECT_THAT([&] { fresh(made, 1); },
                testing::ThrowsMessage<base::Error>(HasSubstr("use zero with stage = 1")));
  }
}

// F-4 of Das et al.: 1.5 x 12 x 12 operations for each byte, whatever the channels.
TEST(Balance, OfAConvolutionDependsOnItsOutputAlone) {
  const nn::Model& model = nn::model("resnet20");
  nn::Net net = model.make(choice(model).settings, {3, 24, 24}, 10);
  int seen = 0;
  for (const layout::Profile profile = nn::profile_of(net); const auto& layer : profile.layers) {
    if (layer.forward_flops == 0 || layer.shape.back() != 12) continue;
    EXPECT_EQ(layer.forward_flops + layer.backward_flops, layer.parameters * 4 * 216) << layer.name;
    ++seen;
  }
  EXPECT_GE(seen, 6);
}

using Clipping = Split;

TEST_F(Clipping, LimitsTheStepOfEveryMethod) {
  experiment::Experiment made = small();
  made.optimizer = choice(optimize::optimizer("sgd"), {{"momentum", 0.0}});
  made.steps = 1;
  made.clip_norm = 1e-300;
  const Result start = fresh(made, 1);
  made.clip_norm = 1e-4;
  const double step = made.learning_rate * 1e-4;
  EXPECT_NEAR(distance(fresh(made, 3), start) / step, 1, 1e-5);
  made.steps = 3;
  for (const methods::Entry& method : methods::methods()) {
    if (method.traits(method.defaults()).drains) continue;  // It refuses clip_norm.
    made.method = choice(method);
    EXPECT_LT(distance(fresh(made, 3), start), 3 * 3 * step) << method.name;
  }
}

TEST_F(Clipping, LeavesSmallGradientsAlone) {
  experiment::Experiment made = small();
  made.clip_norm = 1e6;
  const Result clipped = fresh(made, 2);
  made.clip_norm.reset();
  EXPECT_EQ(distance(fresh(made, 2), clipped), 0);
  EXPECT_GT(distance(fresh(small(), 2), clipped), 0.01);
}

}  // namespace split_test
}  // namespace parajoule::train

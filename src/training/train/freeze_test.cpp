// Frozen parameters under every method.
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "parallel/methods/compression/compressor.h"
#include "training/nn/body.h"
#include "training/nn/gradients.h"
#include "training/nn/initialise.h"
#include "training/testing/small_run.h"
#include "training/testing/toy.h"
#include "training/train/handover.h"
#include "training/train/memory_need.h"
#include "training/train/training.h"

namespace parajoule::train {
namespace freeze_test {

using Wholes = std::vector<std::int64_t>;
using Words = std::vector<std::string>;

experiment::Choice zero(std::int64_t stage) {
  return choice(methods::method("zero"), {{"stage", stage}});
}

class Freeze : public Train {
 protected:
  experiment::Experiment small(const Words& freeze) const {
    experiment::Experiment made = experiment("frozen");
    made.model = choice(nn::model("mlp"), {{"hidden", Wholes{64, 7, 11, 9}}});
    made.optimizer = choice(optimize::optimizer("adamw"), {{"weight_decay", 0.1}});
    made.data = small_pictures();
    made.global_batch_size = made.reference_batch_size = 12;
    made.steps = 3;
    made.freeze = freeze;
    return made;
  }

  /// A ResNet with frozen blocks before and between trained ones, from weights of another run.
  experiment::Experiment fine_tuning() const {
    experiment::Experiment made = small({});
    made.model = choice(nn::model("resnet18"), {{"width", std::int64_t(4)}});
    experiment::Experiment before = made;
    before.folder += "-before";
    run(before, 1);
    made.start_from = train::weights_in(before.folder, Wanted::last).value();
    made.freeze = {"*", "!layer4.0.bn1", "!fc"};
    return made;
  }

  static auto stored(const experiment::Experiment& made, Wanted wanted = Wanted::last) {
    const auto all = read_weights(train::weights_in(made.folder, wanted).value()).values.owning();
    return decltype(Result::weights)(all.entries().begin(), all.entries().end());
  }

  Result fresh(const experiment::Experiment& made, int ranks) const {
    fs::remove_all(made.folder);
    return run(made, ranks);
  }

  static void expect_frozen(const experiment::Experiment& made, Wanted wanted = Wanted::last) {
    const auto after = stored(made, wanted);
    const Weights before = read_weights(made.start_from);
    for (const auto& [name, entry] : before.values.entries())
      EXPECT_NE(after.at(name) == entry, name.starts_with("layer4.0.bn1") || name.starts_with("fc"))
          << name;
  }

  void expect_splits_equal(experiment::Experiment made, std::int64_t groups) const {
    made.clip_norm = 0.5;
    const Result alone = fresh(made, 1);
    const std::vector<std::pair<std::string, Given>> splits{
        {"zero", {{"stage", std::int64_t(1)}, {"microbatches", std::int64_t(2)}}},
        {"zero", {{"recompute", true}}},
        {"zero", {{"microbatches", std::int64_t(2)}}},
        {"hybrid", {{"groups", groups}}},
        {"pipeline",
         {{"replicas", Wholes{2, 1, 1}}, {"microbatches", std::int64_t(2)}, {"recompute", true}}}};
    for (const auto& [method, options] : splits) {
      made.method = choice(methods::method(method), options);
      EXPECT_LT(largest_difference(alone.weights, fresh(made, 4).weights), 1e-9)
          << method << base::written(made.freeze);
    }
  }
};

TEST_F(Freeze, EveryMethodKeepsFrozenValuesAndResumes) {
  const experiment::Experiment common = fine_tuning();
  for (const methods::Entry& method : methods::methods()) {
    SCOPED_TRACE(method.name);
    const methods::Traits traits = method.traits(method.defaults());
    experiment::Experiment made = common;
    made.method = choice(method);
    if (method.name == "pipeline")
      made.method = choice(method, {{"microbatches", std::int64_t(2)}});
    if (method.name == "backup_workers")
      made.method = choice(method, {{"backups", std::int64_t(0)}});
    if (method.name == "local_sgd" || method.name == "diloco")
      made.method = choice(method, {{"period", std::int64_t(2)}});
    try {
      method.check_optimizer(method.defaults(), {});
    } catch (const base::Error&) {
      made.optimizer =
          choice(optimize::optimizer("sgd"), {{"momentum", 0.0}, {"weight_decay", 0.1}});
    }
    made.steps = 10;
    made.checkpoint_every_steps = 8;
    const int ranks = traits.lead ? 2 : 3;
    const std::size_t steps = fresh(made, ranks).steps.size();
    expect_frozen(made);
    const auto uninterrupted = stored(made);
    forget_the_end(made, 11);
    EXPECT_LT(run(made, ranks).steps.size(), steps);
    expect_frozen(made);
    // The results of methods with services depend on time.
    EXPECT_TRUE(traits.services || stored(made) == uninterrupted);
  }
}

TEST_F(Freeze, RoundedTransfersAndBestWeightsKeepThem) {
  experiment::Experiment made = fine_tuning();
  made.method = choice(methods::method("zero"), {{"transfer", std::string("bfloat16")}});
  made.keep_best = true;
  fresh(made, 2);
  ASSERT_TRUE(fs::exists(fs::path(made.folder) / "best.ckpt"));
  expect_frozen(made, Wanted::best);
}

TEST_F(Freeze, EveryCompressionKeepsThem) {
  experiment::Experiment made = fine_tuning();
  made.steps = 12;
  for (const auto& compression : methods::compressions()) {
    SCOPED_TRACE(compression.name);
    made.method =
        choice(methods::method("synchronous"), {{"compression", std::string(compression.name)}});
    fresh(made, 2);
    expect_frozen(made);
  }
}

TEST_F(Freeze, ARankThatJoinsGetsThem) {
  experiment::Experiment made = fine_tuning();
  made.method = choice(methods::method("local_sgd"));
  made.elastic = true;
  std::vector<Handover> kept(2, Handover([] { return true; }));
  for (const int ranks : {1, 2}) {
    made.steps = 2 * ranks;
    comm::Threads(ranks).run([&](comm::Communicator& world) {
      Reporter quiet;
      run_generation(
          made, world,
          {quiet, [&] { return ranks == 1; }, {}, kept[std::size_t(ranks - 1 - world.rank())]});
    });
  }
  expect_frozen(made);
}

TEST_F(Freeze, SplitModelsEqualOneProcess) {
  expect_splits_equal(small({"*", "!layer5"}), 2);
  expect_splits_equal(small({"layer2", "layer4.weight", "layer5"}), 2);
  std::ofstream(folder_ / "text") << fmt::format("{0:*^90}{0:-^90}{0:+^90}", "words to learn");
  for (const Words& freeze : {Words{"wte", "wpe", "h.0"}, {"*", "!wte"}}) {
    experiment::Experiment made = small(freeze);
    made.model = choice(nn::model("gpt2"), {{"layers", std::int64_t(2)},
                                            {"width", std::int64_t(8)},
                                            {"heads", std::int64_t(2)},
                                            {"context", std::int64_t(4)}});
    made.data = choice(data::kind("text"), {{"path", (folder_ / "text").string()}});
    expect_splits_equal(made, 0);
  }
}

TEST_F(Freeze, TheyAreNeitherSentNorOptimized) {
  experiment::Experiment made = small({"*", "!layer5"});
  constexpr std::int64_t trained = 9 * 4 + 4;
  for (const experiment::Choice& method : {zero(2), choice(methods::method("synchronous"))}) {
    made.method = method;
    EXPECT_LE(fresh(made, 2).steps.back().sent_bytes, 2 * trained * 8) << method.name;
  }
  const base::Archive last = read_archive(train::weights_in(made.folder, Wanted::last).value());
  EXPECT_EQ(last.at("optimizer.first_moment").shape, Wholes{trained});
  const auto set = open_data(made, data::Split::training);
  EXPECT_THAT(MemoryPlan(made, make_net(made.model, *set), *set, 1).text(),
              testing::HasSubstr("weights and gradients 39.1 kB, optimizer 640 B"));
}

/// The different elements of memory that hold a rank's frozen weights after a pass.
std::size_t frozen_elements(Job& job) {
  const torch::NoGradGuard no_gradients;
  job.worker.blocks().evaluate(job.driver, {});
  std::vector<base::Vector> places{job.model.frozen.weights};
  for (const at::Tensor& parameter : job.model.net.body().frozen_parameters())
    places.push_back(nn::memory_of(parameter));
  std::set<const double*> elements;
  for (const base::Vector& place : places)
    for (const double& element : place.as<double>()) elements.insert(&element);
  return elements.size();
}

TEST_F(Freeze, Stage3HoldsAShardAndTwoBlocksOfThemAsEstimated) {
  experiment::Experiment made = small({"*", "!layer13"});
  made.model = choice(nn::model("mlp"), {{"hidden", Wholes(12, 32)}});
  made.ranks = 4;
  constexpr std::size_t first = 65 * 32, other = 33 * 32, all = first + 11 * other;
  for (const std::int64_t stage : {2, 3}) {
    made.method = zero(stage);
    comm::Threads(made.ranks).run([&](comm::Communicator& world) {
      Job job(made, world);
      EXPECT_EQ(frozen_elements(job), stage == 2 ? all : all / 4 + first + other);
    });
  }
  // The 132 trained weights and their gradients each add a quarter, and a buffer.
  const auto set = open_data(made, data::Split::training);
  EXPECT_THAT(MemoryPlan(made, make_net(made.model, *set), *set, 1).text(),
              testing::HasSubstr("weights and gradients 27.9 kB, optimizer 528 B, method 27.2 kB"));
}

// Three and five ranks cut through filters, which lie channels-last.
TEST_F(Freeze, ShardsOfThemResumeUnderOtherRanksAndMethods) {
  experiment::Experiment made = small({"*", "!layer2.0.conv1", "!fc"});
  made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
  made.steps = 16;
  const Result alone = fresh(made, 1);
  const auto expected = stored(made);
  fs::remove_all(made.folder);
  std::int64_t steps = 0;
  for (const auto& [method, ranks] : {std::pair{zero(3), 3},
                                      {zero(3), 5},
                                      {choice(methods::method("synchronous")), 2},
                                      {zero(3), 1},
                                      {zero(2), 2}}) {
    made.method = method;
    const Result result = run(made, ranks, [] { return true; });
    EXPECT_EQ(result.steps.at(0).step, std::exchange(steps, result.outcome.steps));
  }
  made.method = zero(3);
  const Result last = run(made, 3);
  EXPECT_LT(largest_difference(expected, stored(made)), 1e-9);
  ASSERT_EQ(last.metrics.size(), alone.metrics.size());
  for (std::size_t i = 0; i < last.metrics.size(); ++i)
    EXPECT_NEAR(last.metrics[i].numerator, alone.metrics[i].numerator, 1e-9);
  const base::Archive shared = read_archive(train::weights_in(made.folder, Wanted::last).value());
  EXPECT_FALSE(shared.holds("model.conv1.weight"));
}

/// The gradients by name, and the number of layers that a backward pass could reach.
struct Passed {
  std::map<std::string, at::Tensor> gradients;
  int layers = 0;
};

/// Without patterns the net is evaluated, so that it normalises as a frozen one does.
Passed pass(const std::string& norm, const Words& freeze,
            const nn::ConvolutionAlgorithm& algorithm) {
  nn::Net net =
      nn::toy::make("resnet20", {2, 8, 8}, 3,
                    {{"width", std::int64_t(4)}, {"norm", norm}, {"groups", std::int64_t(2)}});
  nn::freeze(net, freeze);
  nn::toy::Memory<double> memory(net);
  const layout::Layout of_frozen = nn::frozen_layout_of(net);
  std::vector<double> frozen(of_frozen.parameter_count()), statistics(of_frozen.buffer_count());
  nn::bind_frozen(net, base::Vector(std::span(frozen)));
  nn::bind_frozen_buffers(net, base::Vector(std::span(statistics)));
  nn::bind(net, memory.replica());
  nn::initialise(net, 1, nn::layout_of(net), {{{0, memory.weights.size()}}},
                 memory.replica().weights);
  nn::initialise(net, 1, of_frozen, {{{0, frozen.size()}}}, base::Vector(std::span(frozen)));
  nn::Convolutions layers = nn::convolutions_of(net, 2);
  for (auto& layer : layers)
    if (algorithm.applies(layer.shape)) layer.algorithm = &algorithm;
  nn::use_convolutions(net, layers);
  if (freeze.empty()) net.evaluate();
  Passed passed;
  for (const auto& module : net.body().modules())
    if (auto* layer = dynamic_cast<nn::Layer*>(module.get()))
      layer->watch([&](auto&, auto&, const at::Tensor& y) { passed.layers += y.requires_grad(); });
  nn::Gradients gradients(net, memory.replica());
  gradients.backward(net.forward(at::arange(256).sin().view({2, 2, 8, 8})).square().sum());
  for (const auto& item : net.body().named_parameters())
    if (item->grad().defined()) passed.gradients[item.key()] = item->grad().clone();
  return passed;
}

TEST(FrozenLayers, PassGradientsOnAsFarAsTheFirstTrainedOne) {
  for (const auto& [norm, first, layers] :
       {std::tuple{"batch", "layer3.1.conv1.weight", 9}, {"group", "layer3.1.bn1.bias", 8}}) {
    const Passed whole = pass(norm, {}, nn::convolution_algorithms().front());
    for (const nn::ConvolutionAlgorithm& algorithm : nn::convolution_algorithms()) {
      const Passed part = pass(norm, {"*", std::string("!") + first, "!fc.bias"}, algorithm);
      EXPECT_EQ(part.layers, layers);
      EXPECT_EQ(part.gradients.size(), 2u);
      for (const auto& [name, gradient] : part.gradients)
        EXPECT_TRUE(gradient.allclose(whole.gradients.at(name))) << name << algorithm.name;
    }
  }
}

}  // namespace freeze_test
}  // namespace parajoule::train

// Ranks that leave and join, as threads: the real coordinator, transport, handover, method and
// shares of an epoch, around a model that needs no libtorch.

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <mutex>
#include <random>
#include <set>

#include <gtest/gtest.h>

#include "parallel/comm/threads.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/driver.h"
#include "parallel/testing/made_up_cluster.h"
#include "training/data/order.h"
#include "training/train/handover.h"

namespace parajoule {
namespace elastic_test {

constexpr std::size_t features = 40;  // too many for a control message
constexpr std::int64_t samples = 2400, batch = 48, epoch_steps = samples / batch;
constexpr std::int64_t all_steps = 4 * epoch_steps, period = 4, tested = 4000;

/// Two classes on either side of a plane, with noise. The last samples are for testing.
struct Points {
  Points() {
    std::mt19937 random(1);
    std::normal_distribution<double> normal;
    for (std::int64_t sample = 0; sample < samples + tested; ++sample) {
      std::vector<double>& point = points.emplace_back(features);
      std::ranges::generate(point, [&] { return normal(random); });
      labels.push_back(point[0] + point[1] - point[2] + normal(random) / 2 > 0);
    }
  }
  double score(std::span<const double> weights, std::int64_t sample) const {
    return std::inner_product(weights.begin(), weights.end(), points[sample].begin(), 0.0);
  }
  double percent_wrong(std::span<const double> weights) const {
    int wrong = 0;
    for (std::int64_t sample = samples; sample < samples + tested; ++sample)
      wrong += (score(weights, sample) > 0) != labels[sample];
    return 100.0 * wrong / tested;
  }
  std::vector<std::vector<double>> points;
  std::vector<bool> labels;
};

/// Logistic regression by plain SGD.
class Learner final : public methods::Worker {
 public:
  Learner(comm::Communicator& world, const Points& data)
      : world_(world),
        data_(data),
        weights_(world.allocate(base::Element::float64, features)),
        gradients_(world.allocate(base::Element::float64, features)) {}

  base::Vector weights() override { return weights_; }
  base::Vector gradients() override { return gradients_; }
  base::Vector buffers() override { return weights_[{0, 0}]; }
  base::Vector spare() override { return world_.allocate(base::Element::float64, features); }
  const layout::Layout& layout() const override { return layout_; }
  std::optional<double> momentum() const override { return 0; }
  base::Seconds now() const override { return {}; }
  methods::Progress progress() const override {
    return {.samples = std::int64_t(taken.size()), .learning_rate = 0.1};
  }
  void compute_gradients(methods::PassHooks&) override {
    gradients_.fill(0);
    for (const std::int64_t sample : taken) {
      const double guess = 1 / (1 + std::exp(-data_.score(weights_.as<double>(), sample)));
      for (std::size_t i = 0; i < features; ++i)
        gradients_.as<double>()[i] +=
            (guess - data_.labels[sample]) * data_.points[sample][i] / double(taken.size());
    }
  }
  void update(base::Vector weights, base::Vector gradients, base::Range, double rate) override {
    for (std::size_t i = 0; i < features; ++i)
      weights.as<double>()[i] -= rate * gradients.as<double>()[i];
  }

  std::vector<std::int64_t> taken;  ///< in this step

 private:
  comm::Communicator& world_;
  const Points& data_;
  base::Vector weights_, gradients_;
  layout::Layout layout_;
};

/// Eight ranks, and what happens to them.
class Course {
 public:
  std::map<int, std::int64_t> deaths;  ///< of a process, by its id: not before this step
  std::set<std::int64_t> arrivals;     ///< a process joins, not before this step

  std::map<int, std::vector<double>> weights;  ///< at the end, of each process that has lived
  std::map<int, std::vector<std::pair<std::int64_t, std::int64_t>>> taken;  ///< epoch and sample

  Course(const Points& data, std::string_view method) : data_(data), method_(method) {
    made_.elastic = true;
  }

  void run() {
    std::deque<comm::MadeUpProcess> first;
    for (int rank = 0; rank < 8; ++rank) first.emplace_back([this, rank] { process(rank); });
    for (int rank = 0; rank < 8; ++rank)
      EXPECT_EQ(first[rank].said(), deaths.contains(rank) ? "killed" : "") << rank;
    for (auto& process : later_) EXPECT_EQ(process.said(), "");
  }

 private:
  void process(std::optional<int> rank) {
    comm::Cluster cluster(made_.contact(rank));
    train::Handover handover([&] { return cluster.goes_on(); });
    const comm::Options options = made_.options();
    bool done = false;
    const auto body = [&](comm::Communicator& world) { done = train(world, cluster, handover); };
    while (!done && cluster.run(options, body) != comm::Cluster::End::over) continue;
    cluster.leave();
  }

  bool train(comm::Communicator& world, const comm::Cluster& cluster, train::Handover& handover) {
    const int id = cluster.welcome().id;
    Learner learner(world, data_);
    const methods::Entry& known = methods::method(method_);
    std::map<std::string, base::Value> given;
    if (averages_all()) given["period"] = period;
    methods::Driver driver(known.make(world, {known.name, known.options, given}), learner,
                           {.trains = world.rank()});
    const auto state = handover.take_up(world, learner.weights(), learner.buffers());
    const std::int64_t first = state ? state->steps : 0;
    handover.keep_weights(learner.weights(), learner.buffers());
    handover.keep({.steps = first});
    for (std::int64_t step = first; step < all_steps; ++step) {
      if (id == 0) let_arrive(step, cluster);
      if (deaths.contains(id) && step >= deaths.at(id)) die(world, learner, step - first);
      learner.taken = share(world, step);
      note(id, step / epoch_steps, learner.taken);
      handover.keep({.steps = step + 1});
      driver.step();
      handover.keep_weights(learner.weights(), learner.buffers());
      if ((step - first + 1) % period != 0) continue;
      if (world.maximum(double(cluster.someone_waits())) == 0) continue;
      driver.pause();
      return false;
    }
    driver.finish();
    const std::lock_guard lock(mutex_);
    weights[id].assign(learner.weights().as<double>().begin(),
                       learner.weights().as<double>().end());
    return true;
  }

  bool averages_all() const { return method_ == "local_sgd"; }

  /// In the middle of the average, if this step has one.
  [[noreturn]] void die(comm::Communicator& world, Learner& learner, std::int64_t steps) const {
    comm::Request begun;
    if (averages_all() && (steps + 1) % period == 0) begun = world.start_mean(learner.weights());
    throw comm::Killed();
  }

  void let_arrive(std::int64_t step, const comm::Cluster& cluster) {
    if (arrivals.empty() || step < *arrivals.begin() || cluster.someone_waits()) return;
    arrivals.erase(arrivals.begin());
    later_.emplace_back([this] { process({}); });
    while (!cluster.someone_waits()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  std::vector<std::int64_t> share(const comm::Communicator& world, std::int64_t step) const {
    const data::Shards shards{.samples = samples,
                              .global_batch_size = batch,
                              .ranks = world.size(),
                              .rank = world.rank()};
    const std::vector<std::int64_t>& order = orders_[step / epoch_steps];
    const base::Range range = shards.share(step % epoch_steps);
    return {order.begin() + std::ptrdiff_t(range.begin), order.begin() + std::ptrdiff_t(range.end)};
  }

  void note(int id, std::int64_t epoch, const std::vector<std::int64_t>& of_step) {
    const std::lock_guard lock(mutex_);
    for (const std::int64_t sample : of_step) taken[id].emplace_back(epoch, sample);
  }

  const Points& data_;
  std::string_view method_;
  const std::vector<std::vector<std::int64_t>> orders_ = {
      data::order(samples, 1, 0), data::order(samples, 1, 1), data::order(samples, 1, 2),
      data::order(samples, 1, 3)};
  comm::MadeUpCluster made_{8};
  std::mutex mutex_;
  std::deque<comm::MadeUpProcess> later_;
};

class Elastic : public testing::TestWithParam<const char*> {};

TEST_P(Elastic, OfEightRanksThreeDieAndTwoJoin) {
  const Points data;
  Course calm(data, GetParam()), rough(data, GetParam());
  std::mt19937 random(testing::UnitTest::GetInstance()->random_seed());
  const auto moment = [&] { return 1 + std::int64_t(random() % (all_steps * 3 / 4)); };
  while (rough.deaths.size() < 3) rough.deaths[int(1 + random() % 7)] = moment();
  while (rough.arrivals.size() < 2) rough.arrivals.insert(moment());
  SCOPED_TRACE(testing::PrintToString(rough.deaths) + testing::PrintToString(rough.arrivals));
  calm.run();
  rough.run();

  ASSERT_EQ(rough.weights.size(), 7);
  std::multiset<std::pair<std::int64_t, std::int64_t>> by_the_living;
  std::size_t by_all = 0;
  for (const auto& [id, weights] : rough.weights) {
    EXPECT_EQ(weights, rough.weights[0]) << id;
    EXPECT_FALSE(rough.taken[id].empty()) << id;
    by_the_living.insert(rough.taken[id].begin(), rough.taken[id].end());
  }
  EXPECT_EQ(std::ranges::adjacent_find(by_the_living), by_the_living.end()) << "taken twice";
  for (const auto& [id, taken] : rough.taken) by_all += taken.size();
  EXPECT_GE(by_all, (all_steps - 3 * (period + 1)) * batch);
  EXPECT_LT(data.percent_wrong(calm.weights[0]), 12);  // the noise alone makes 8.9 % wrong
  EXPECT_NEAR(data.percent_wrong(rough.weights[0]), data.percent_wrong(calm.weights[0]), 1);
}

INSTANTIATE_TEST_SUITE_P(Methods, Elastic, testing::Values("local_sgd", "adpsgd", "prague"));

TEST(Handover, IsOfWholeFiniteWeightsAndOfTheRankThatCameFurthest) {
  comm::Threads(4).run([](comm::Communicator& world) {
    const base::Vector all = world.allocate(base::Element::float64, features + 1);
    const base::Vector weights = all[{0, features}], buffers = all[{features, features + 1}];
    const std::int64_t rank = world.rank();
    train::Handover handover([] { return true; });
    EXPECT_FALSE(handover.take_up(world, weights, buffers));
    if (rank < 3) {  // the last is new
      all.fill(rank == 0 ? INFINITY : double(rank));
      handover.keep_weights(weights, buffers);
      train::Handover::State state{.steps = rank == 2 ? 9 : 7};
      state.common.put("of", rank);
      state.own.put("of", rank);
      handover.keep(state);
    }
    all.fill(100);  // what a broken sum leaves
    const auto state = handover.take_up(world, weights, buffers).value_or(train::Handover::State{});
    EXPECT_EQ(std::ranges::count(all.as<double>(), 1.5), features + 1);
    EXPECT_EQ(state.steps, 9);
    EXPECT_EQ(state.common.whole("of"), 2);
    EXPECT_EQ(state.own.whole("of"), rank < 3 ? rank : 1);
  });
}

}  // namespace elastic_test
}  // namespace parajoule

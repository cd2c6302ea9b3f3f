// Every method that uses only NCCL keeps the rules of comm/gpu/nccl.h. It runs on device vectors
// without elements, and its starts are replayed under the strictest reading of NCCL: a launch
// blocks its rank until all launches that it is linked with, also through other ranks, are the next
// ones.
#include <deque>
#include <filesystem>
#include <fstream>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <unistd.h>

#include "base/seed.h"
#include "every_method.h"
#include "parallel/comm/everyone.h"
#include "parallel/comm/threads.h"
#include "parallel/kernels/kernels.h"
#include "parallel/methods/blocks.h"
#include "parallel/methods/driver.h"
#include "parallel/methods/gpus.h"
#include "parallel/methods/groups.h"
#include "parallel/methods/rounds.h"
#include "parallel/schedule/catalog.h"

namespace parajoule::method_tests::gpu_order_test {

using base::Vector;
using testing::HasSubstr;
using Wholes = std::vector<std::int64_t>;

std::int64_t below(base::Stream& random, std::int64_t limit) {
  return std::int64_t(random.below(limit));
}

/// A launch lists, for each peer, the transfers that the two share.
using Launch = std::map<int, std::vector<std::string>>;
using Launches = std::deque<Launch>;

/// The ranks whose next launches finish together with that of `first`; none if they cannot.
std::set<int> linked(const std::vector<Launches>& ranks, int first) {
  if (ranks[first].empty()) return {};
  // Only messages of the same direction have an order.
  const auto sorted = [](std::vector<std::string> transfers) {
    std::ranges::stable_sort(transfers, {}, [](const std::string& text) { return text.front(); });
    return transfers;
  };
  std::set<int> found{first};
  for (std::deque<int> open{first}; !open.empty(); open.pop_front())
    for (const int rank = open.front(); const auto& [peer, transfers] : ranks[rank].front()) {
      if (ranks[peer].empty() || !ranks[peer].front().contains(rank)) return {};
      if (sorted(ranks[peer].front().at(rank)) != sorted(transfers)) return {};
      if (found.insert(peer).second) open.push_back(peer);
    }
  return found;
}

/// The launches at which ranks are stuck; empty if all come to their end.
std::string replay(std::vector<Launches> ranks) {
  for (bool moved = true; std::exchange(moved, false);)
    for (int first = 0; first < std::ssize(ranks); ++first)
      for (const int rank : linked(ranks, first)) {
        ranks[rank].pop_front();
        moved = true;
      }
  std::string stuck;
  for (std::size_t rank = 0; rank < ranks.size(); ++rank)
    if (!ranks[rank].empty()) stuck += fmt::format("rank {}: {}\n", rank, ranks[rank].front());
  return stuck;
}

/// Operations that only check their operands.
class Device final : public base::Operations, public kernels::Runner {
 public:
  using Index = std::span<const std::int64_t>;
  void copy(Vector to, Vector from) const override { EXPECT_EQ(to.bytes(), from.bytes()); }
  void cast(Vector to, Vector from) const override { EXPECT_EQ(to.count(), from.count()); }
  void fill(Vector, double) const override {}
  void scale(Vector, double) const override {}
  void add(Vector y, Vector x, double) const override { dot(x, y); }
  void lerp(Vector y, Vector x, double) const override { dot(x, y); }
  void multiply(Vector y, Vector x) const override { dot(x, y); }
  double dot(Vector x, Vector y) const override {
    EXPECT_TRUE(x.count() == y.count() && x.place() == y.place());
    return 1;
  }
  double sum(Vector) const override { return 1; }
  double sum_of_magnitudes(Vector) const override { return 1; }
  double largest_magnitude(Vector) const override { return 1; }
  bool finite(Vector) const override { return true; }
  void gather(Vector to, Vector from, Index) const override { EXPECT_EQ(to.place(), from.place()); }
  void scatter(Vector to, Vector from, Index) const override {
    EXPECT_EQ(to.place(), from.place());
  }
  void run(const kernels::Call&) const override {}
};

Vector on_device(std::size_t count, base::Element element = base::Element::float32) {
  static const Device device;
  static std::vector<double> addresses(100'000);
  return {addresses.data(), count, element, base::Place::device, device};
}

struct Log {
  Launches launches;
  Launch queued;

  void flush() {
    if (!queued.empty()) launches.push_back(std::exchange(queued, {}));
  }
};

class Queued final : public comm::Request::Transfer {
 public:
  explicit Queued(Log& log) : log_(log) {}
  bool done() override {
    wait();
    return false;
  }
  void wait() override { log_.flush(); }
  void wait_or(const std::function<bool()>&) override { wait(); }

 private:
  Log& log_;
};

/// It groups messages as comm::Nccl does. The host's transfers are real, and are launches too.
class Recording final : public comm::Communicator {
 public:
  Recording(Log& log, std::unique_ptr<comm::Communicator> host, std::vector<int> ranks)
      : log_(log), host_(std::move(host)), ranks_(std::move(ranks)) {}

  int rank() const override { return host_->rank(); }
  int size() const override { return host_->size(); }
  comm::Nodes nodes() const override { return host_->nodes(); }
  Traffic traffic() const override { return {}; }
  Vector allocate(base::Element element, std::size_t count) override {
    return on_device(count, element);
  }
  comm::Request start(const comm::Collective& call) override {
    log_.flush();
    if (call.values.empty() && call.kind != comm::Collective::Kind::barrier) return {};
    const std::string text = fmt::format("{} among {}, root {}, parts {}: {}", name_of(call.kind),
                                         ranks_, call.root, call.lengths, described(call.values));
    for (const int peer : ranks_) log_.queued[peer] = {text};
    log_.flush();
    return on_host(call.values) ? host_->start(call) : request();
  }
  comm::Request start_send(Vector values, int to, int tag) override {
    note(values, rank(), to, tag);
    return on_host(values) ? host_->start_send(values, to, tag) : request();
  }
  comm::Request start_receive(Vector values, int from, int tag) override {
    note(values, from, rank(), tag);
    return on_host(values) ? host_->start_receive(values, from, tag) : request();
  }
  std::optional<Arrived> arrived(int, int) override { throw std::logic_error("a method polls"); }
  Arrived await(int from, int tag) override { return host_->await(from, tag); }
  std::unique_ptr<comm::Communicator> group(std::span<const int> ranks) override {
    std::vector<int> members(ranks.begin(), ranks.end());
    for (int& member : members) member = ranks_.at(member);
    return std::make_unique<Recording>(log_, host_->group(ranks), members);
  }

 private:
  static bool on_host(Vector x) { return x.place() == base::Place::host; }
  static std::string described(Vector x) {
    return fmt::format("{} {} on the {}", x.count(), name_of(x.element()),
                       on_host(x) ? "host" : "GPU");
  }
  comm::Request request() { return comm::Request(std::make_unique<Queued>(log_)); }
  /// Equal tags show that the order alone brings each message to its buffer.
  void note(Vector values, int from, int to, int tag) {
    if (on_host(values)) log_.flush();
    log_.queued[ranks_.at(from == rank() ? to : from)].push_back(
        fmt::format("{} with tag {}: {}", ranks_.at(from) < ranks_.at(to) ? "up" : "down", tag,
                    described(values)));
    if (on_host(values)) log_.flush();
  }

  Log& log_;
  std::unique_ptr<comm::Communicator> host_;
  std::vector<int> ranks_;
};

/// Eight blocks of random widths and costs. All but every third are linear.
layout::Layout random_model(base::Stream& random) {
  layout::Layout model{.parameters = {}, .buffers = {}, .input_width = 3, .target_width = 2};
  for (std::size_t i = 0; i < 8; ++i) {
    const std::size_t in = model.width_before(i), out = 2 + std::size_t(below(random, 5));
    const base::Range range{model.parameter_count(), model.parameter_count() + in * out};
    model.parameters.push_back({.name = "w",
                                .shape = {std::int64_t(out), std::int64_t(in)},
                                .range = range,
                                .backward = int(7 - i)});
    model.blocks.push_back({.range = range,
                            .inputs = i % 3 > 0 ? in : 0,
                            .outputs = i % 3 > 0 ? out : 0,
                            .buffers = {i, i + 1},
                            .shape = {std::int64_t(out)},
                            .flops = random.uniform(0, 300)});
  }
  return model;
}

/// A worker whose results have only the right sizes.
class Shapes final : public methods::Worker, public methods::Blocks {
 public:
  using Part = methods::Microbatch;
  Shapes(const layout::Layout& model, methods::Held held) : model_(model), held_(std::move(held)) {}

  Vector weights() override { return held_.own.weights; }
  Vector gradients() override { return held_.own.gradients; }
  Vector buffers() override { return on_device(model_.blocks.size()); }
  Vector spare() override { return weights(); }
  Vector velocity() override { return weights(); }
  Vector losses() override { return Vector(std::span(losses_)); }
  void draw(methods::Samples) override {}
  const layout::Layout& layout() const override { return model_; }
  void compute_gradients(methods::PassHooks& hooks) override {
    if (batch.empty()) return;
    hooks.before_forward(0);
    for (std::size_t i = model_.blocks.size(); i > 0; --i) hooks.ready(model_.blocks[i - 1].range);
  }
  methods::Blocks& blocks() override { return *this; }
  void update(Vector, Vector, base::Range, double) override {}
  std::optional<double> momentum() const override { return 0; }
  methods::Progress progress() const override { return at; }
  base::Seconds now() const override { return {}; }

  const methods::Held& held() const override { return held_; }
  void bind(int block, methods::Parameters memory) override {
    bound_[block] = memory.weights.count();
  }
  methods::Samples samples() const override { return batch; }
  Vector inputs() override { return rows(model_.input_width); }
  Vector targets() override { return rows(model_.target_width); }
  void begin_gradients(int) override {}
  void end_gradients(int) override {}
  void discard(int, Part) override {}
  Vector forward(int block, Part part, Vector input) override {
    EXPECT_EQ(input.count(), part.samples.size() * model_.width_before(block));
    return on_device(part.samples.size() * width_after(block));
  }
  Vector loss(Part part, Vector output, Vector wanted, double) override {
    EXPECT_EQ(wanted.count(), part.samples.size() * model_.target_width);
    return output;
  }
  Vector backward(int block, Part part, Vector, schedule::Pass) override {
    return on_device(part.samples.size() * model_.width_before(block));
  }

  Wholes batch;
  methods::Progress at{.samples_of_all = 20, .batch = 5, .epochs = 3};

 private:
  Vector rows(std::size_t width) const {
    return batch.empty() ? Vector() : on_device(batch.size() * width);
  }
  std::size_t width_after(int block) const {
    return bound_.contains(block) ? bound_.at(block) / model_.width_before(block)
                                  : model_.width_before(block + 1);
  }

  const layout::Layout& model_;
  methods::Held held_;
  std::map<int, std::size_t> bound_;
  std::vector<double> losses_ = std::vector<double>(100);
};

/// Trains with batches of random sizes, evaluates, saves and finishes. Ranks may meet after any
/// step, so a barrier follows each.
void train(comm::Communicator& world, const Case& made, const layout::Layout& model,
           base::Stream random) {
  const methods::Entry& method = methods::method(made.method);
  const base::Settings settings(method.name, method.options, made.settings);
  const int rank = world.rank();
  std::vector<methods::Role> roles(made.ranks);
  for (int i = 0; i < made.ranks; ++i)
    roles[i] = method.role(i, made.ranks, world.nodes(), settings);
  Shapes worker(model, {holding_of(method, settings, model, {rank, made.ranks, 20}), model, world,
                        base::Element::float32});
  const std::vector<methods::Stage>& stages = worker.held().stages;
  const auto load = [&](std::size_t stage) {
    worker.at.samples = stages.empty() || stages[stage].ranks.contains(rank) ? below(random, 8) : 0;
    worker.batch.resize(worker.at.samples);
  };
  methods::Driver driver(make_in_groups(method, world, settings, made.group_size), worker,
                         roles[rank]);
  const std::int64_t in_round = methods::rounds_of(roles).steps[rank];
  for (const std::int64_t rounds : {made.steps, std::int64_t(1)}) {
    for (std::int64_t step = 1; step <= rounds * in_round; ++step, ++worker.at.step) {
      load(0);
      driver.step();
      if (step % in_round == 0) world.barrier();
    }
    load(stages.size() - 1);
    driver.forward();
    driver.evaluation_weights(worker.spare(), worker.buffers());
    base::Archive archive;
    driver.save(archive);
    ++worker.at.epoch;
  }
  driver.finish();
  world.barrier();
}

void expect_one_order(const Case& made, base::Stream& random) {
  layout::Layout model = random_model(random);
  model.blocks.front().tied = made.method != "pipelined_backpropagation" && below(random, 2) == 0;
  std::string name = fmt::format("{} on {} ranks", made.method, made.ranks);
  for (const auto& [key, value] : made.settings)
    name += fmt::format(", {} = {}", key, base::written(value));
  const std::uint64_t seed = random();
  std::vector<Launches> launches(made.ranks);
  const auto record = [&](comm::Communicator& host) {
    Log log;
    Recording world(log, host.group(everyone(host)), everyone(host));
    train(world, made, model, base::Stream{seed, std::uint64_t(host.rank())});
    launches[host.rank()] = log.launches;
  };
  ASSERT_NO_THROW(comm::Threads(made.ranks, {.ranks_per_node = made.ranks_per_node}).run(record))
      << name;
  EXPECT_EQ(replay(launches), "") << name;
}

methods::GpuRoute route_of(std::string_view name, const Given& given = {}) {
  const methods::Entry& method = methods::method(name);
  return gpu_route(method.traits({method.name, method.options, given}));
}

/// Each row of a schedule gets one rank, and up to three more ranks are replicas.
Case placed(int rows, Given settings, base::Stream& random) {
  Wholes placement;
  for (std::int64_t i = 0, ranks = rows + below(random, 4); i < ranks; ++i) {
    const std::int64_t row = i < rows ? i : below(random, rows);
    placement.insert(placement.begin() + below(random, i + 1), row);
  }
  settings["placement"] = placement;
  settings["recompute"] = below(random, 2) == 0;
  return {.method = "pipeline", .settings = settings, .ranks = int(placement.size()), .steps = 1};
}

/// Stages lie on random rows, and a random microbatch takes its next action.
std::string random_schedule(int rows, base::Stream& random) {
  Wholes row_of;
  const std::int64_t stages = rows + below(random, 9 - rows);
  for (std::int64_t i = 0; i < stages; ++i) {
    const std::int64_t row = i < rows ? i : below(random, rows);
    row_of.insert(row_of.begin() + below(random, i + 1), row);
  }
  std::vector<std::string> lines(rows);
  for (Wholes taken(1 + below(random, 4)); std::ranges::min(taken) < 2 * stages;) {
    const std::int64_t microbatch = below(random, std::ssize(taken)), next = taken[microbatch]++;
    if (next >= 2 * stages) continue;
    const std::int64_t stage = std::min(next, 2 * stages - 1 - next);
    std::string& line = lines[row_of[stage]];
    line += fmt::format("{}{}{}{}", line.empty() ? "" : ",", stage, next < stages ? 'F' : 'B',
                        microbatch);
  }
  return fmt::format("{}\n", fmt::join(lines, "\n"));
}

TEST(GpuOrder, TheReplayFindsCrossedMessagesAndUnequalGroups) {
  const auto with = [](int peer, std::vector<std::string> transfers) {
    return Launch{{peer, std::move(transfers)}};
  };
  const Launches apart{with(1, {"up"}), with(1, {"down"})};
  EXPECT_EQ(replay({apart, {with(0, {"up"}), with(0, {"down"})}}), "");
  EXPECT_NE(replay({apart, {with(0, {"down"}), with(0, {"up"})}}), "");
  EXPECT_NE(replay({apart, {with(0, {"up", "down"})}}), "");
}

TEST(GpuOrder, HoldsForEveryMethodOverNccl) {
  base::Stream random{1};
  std::set<std::string_view> names;
  for (const int ranks : {1, 3, 4})
    for (const Case& each : every_method(ranks)) {
      if (route_of(each.method, each.settings) != methods::GpuRoute::nccl) continue;
      expect_one_order(each, random);
      names.insert(methods::method(each.method).name);
    }
  EXPECT_GE(names.size(), 24);
  const std::vector<std::pair<std::string_view, Given>> more{
      {"synchronous", {{"overlap", std::string("merged")}, {"merge_by", std::string("times")}}},
      {"biased_local_sgd", {{"slow_ranks", Wholes{1}}, {"fast_steps", std::int64_t(2)}}},
      {"hierarchical_parallel_sgd", {{"adaptive", true}}},
      {"dpsgd", {{"topology", std::string("exponential")}}},
      {"hybrid", {{"groups", std::int64_t(1)}}},
      {"hybrid", {{"groups", std::int64_t(2)}}}};
  for (const auto& [method, settings] : more)
    expect_one_order({.method = method, .settings = settings, .ranks = 6, .steps = 6}, random);
}

TEST(GpuOrder, HoldsForPublishedSchedules) {
  base::Stream random{2};
  for (const schedule::Order& order : schedule::orders())
    for (const int rows : {1, 2, 2, 3, 3, 4, 4}) {
      const Given settings{{"order", std::string(order.name)},
                           {"microbatches", 1 + below(random, 8)}};
      expect_one_order(placed(rows, settings, random), random);
    }
}

TEST(GpuOrder, HoldsForRandomSchedules) {
  base::Stream random{3};
  const std::string path = fmt::format("{}gpu_order_{}.csv", testing::TempDir(), getpid());
  for (int turn = 0; turn < 60; ++turn) {
    const int rows = 2 + turn % 3;
    const std::string text = random_schedule(rows, random);
    SCOPED_TRACE(text);
    std::ofstream(path) << text;
    expect_one_order(placed(rows, {{"order", path}}, random), random);
  }
  std::filesystem::remove(path);
}

TEST(GpuOrder, HoldsWheneverAContinuousPipelineDrains) {
  base::Stream random{4};
  for (const int ranks : {2, 3, 5})
    for (const Given& settings : {Given(), Given{{"cuts", std::string("all")}}})
      for (const int steps : {0, 2, 5, 18})
        expect_one_order({.method = "pipelined_backpropagation",
                          .settings = settings,
                          .ranks = ranks,
                          .steps = steps},
                         random);
}

}  // namespace parajoule::method_tests::gpu_order_test

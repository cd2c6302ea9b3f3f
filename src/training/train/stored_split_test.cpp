// Split models in checkpoints, and the memory that ranks need.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "training/testing/contains_times.h"
#include "training/testing/small_run.h"
#include "training/train/inference.h"
#include "training/train/job.h"
#include "training/train/memory_need.h"

namespace parajoule::train {
namespace stored_split_test {

using testing::AllOf;
using testing::HasSubstr;
using testing::ThrowsMessage;

experiment::Choice zero(std::int64_t stage) {
  return choice(methods::method("zero"), {{"stage", stage}});
}
experiment::Choice hybrid(std::int64_t groups) {
  return choice(methods::method("hybrid"), {{"groups", groups}});
}
experiment::Choice whole() { return choice(methods::method("synchronous")); }

class StoredSplit : public Train {
 protected:
  experiment::Experiment small(std::string_view name, const experiment::Choice& method) const {
    experiment::Experiment made = experiment(name);
    made.method = method;
    made.model = choice(nn::model("mlp"), {{"hidden", std::vector<std::int64_t>{3, 4}}});
    made.data = small_pictures();
    made.optimizer = choice(optimize::optimizer("adamw"));
    made.learning_rate = 1e-3;
    made.global_batch_size = made.reference_batch_size = 12;
    return made;
  }

  /// Its filters lie channels-last, and three ranks cut through some of them.
  experiment::Experiment convolutional(std::string_view name,
                                       const experiment::Choice& method) const {
    experiment::Experiment made = small(name, method);
    made.model = choice(nn::model("resnet20"), {{"width", std::int64_t(2)}});
    return made;
  }

  /// Trains until it is stopped, which takes a step or two.
  Result leg(experiment::Experiment made, const experiment::Choice& method, int ranks) const {
    made.method = method;
    return run(made, ranks, [] { return true; });
  }

  /// Each letter is the folder of one rank.
  Outcome on_hosts(std::string_view hosts, const experiment::Choice& method, bool stop) const {
    const experiment::Experiment made = small("hosts", method);
    Outcome outcome;
    comm::Threads(int(hosts.size())).run([&](comm::Communicator& world) {
      experiment::Experiment own = made;
      own.folder += hosts[std::size_t(world.rank())];
      Reporter quiet;
      const Outcome ended = train::run(own, world, quiet, [&] { return stop; });
      if (world.rank() == 0) outcome = ended;
    });
    return outcome;
  }

  static std::map<std::string, base::Archive::Entry> values_in(const fs::path& file) {
    auto entries = read_weights(file).values.owning().entries();
    return {entries.begin(), entries.end()};
  }

  static fs::path last_of(const experiment::Experiment& made) {
    return train::weights_in(made.folder, Wanted::last).value();
  }

  /// It has a million parameters in 100 blocks: 16 MB with gradients and optimizer.
  MemoryPlan plan(const experiment::Choice& method, int ranks, int group_size = 1) const {
    experiment::Experiment made = small("plan", method);
    made.group_size = group_size;
    made.model = choice(nn::model("mlp"), {{"hidden", std::vector<std::int64_t>(99, 100)}});
    made.precision = "float32";
    made.ranks = ranks;
    made.local_batch_size = 1;
    const auto data = open_data(made, data::Split::training);
    return {made, make_net(made.model, *data), *data, 1};
  }
};

// Under hybrid(1), the fifth rank has no row of any layer.
TEST_F(StoredSplit, ResumesUnderAnyOtherSplitWithTheOptimizer) {
  const auto made = small("changing", whole());
  std::int64_t steps = 0;
  for (const auto& [method, ranks] : {std::pair{whole(), 2},
                                      {zero(3), 3},
                                      {choice(methods::method("pipeline")), 3},
                                      {zero(1), 3},
                                      {hybrid(2), 4},
                                      {hybrid(1), 5},
                                      {hybrid(1), 6},
                                      {zero(2), 2},
                                      {whole(), 2},
                                      {zero(3), 1}}) {
    const Result result = leg(made, method, ranks);
    EXPECT_EQ(result.steps.at(0).step, std::exchange(steps, result.outcome.steps));
  }
  EXPECT_LT(largest_difference(run(small("alone", whole()), 1).weights, run(made, 3).weights),
            1e-12);
}

TEST_F(StoredSplit, KeepsFiltersAndRunningStatistics) {
  auto made = convolutional("changing", zero(3)), same = convolutional("same", whole());
  made.steps = same.steps = 7;
  for (const auto& method : {zero(3), whole(), zero(1)}) leg(made, method, 3);
  run(made, 3);
  run(same, 3);
  EXPECT_LT(largest_difference(values_in(last_of(made)), values_in(last_of(same))), 1e-9);
}

TEST_F(StoredSplit, GivesOtherRanksTheStatisticsThatWereEvaluated) {
  auto made = convolutional("fewer", zero(3));
  made.steps = leg(made, zero(3), 3).outcome.steps;  // nothing is left but to evaluate and to save
  const auto before = values_in(last_of(made));
  run(made, 2);
  EXPECT_EQ(largest_difference(before, values_in(last_of(made))), 0);
}

TEST_F(StoredSplit, DoesNotResumeUnderAMethodThatComputesSomethingElse) {
  const auto made = small("other", zero(3));
  leg(made, zero(3), 2);
  for (const auto& method :
       {choice(methods::method("local_sgd")),
        choice(methods::method("synchronous"), {{"compression", std::string("half")}})})
    EXPECT_THAT([&] { leg(made, method, 1); },
                ThrowsMessage<base::Error>(HasSubstr("method was 'zero' and is now")));
}

TEST_F(StoredSplit, ResumesWithoutASharedFolder) {
  on_hosts("abc", zero(3), true);
  const std::int64_t steps = on_hosts("dcab", hybrid(2), true).steps;
  EXPECT_THAT([&] { on_hosts("da", zero(3), true); },
              ThrowsMessage<base::Error>(HasSubstr("rank1.ckpt is on none of this run's hosts")));
  const Outcome last = on_hosts("abcd", whole(), false);
  EXPECT_EQ(store::Reader(last.record).rows<store::Step>().at(0).step, steps);
  EXPECT_LT(
      largest_difference(run(small("alone", whole()), 1).weights, weights_in(folder_ / "hostsa")),
      1e-12);
}

TEST_F(StoredSplit, NamesAMissingOrDamagedShardAndTakesTheCheckpointBefore) {
  for (const bool missing : {true, false}) {
    const auto made = small(missing ? "missing" : "damaged", missing ? zero(3) : hybrid(1));
    const std::int64_t before = leg(made, made.method, 3).outcome.steps;
    leg(made, made.method, 3);
    const fs::path shard = last_of(made).replace_extension("rank2.ckpt");
    fs::resize_file(shard, 100);
    if (missing) fs::remove(shard);
    EXPECT_THAT([&] { read_weights(last_of(made)); },
                ThrowsMessage<base::Error>(
                    HasSubstr(shard.string() + (missing ? " is missing" : " is cut short"))));
    const Result resumed = run(made, 2);
    EXPECT_EQ(resumed.steps.at(0).step, before);
    EXPECT_THAT(store::Reader(resumed.outcome.record).rows<store::Note>(),
                ContainsTimes(1, testing::Field(&store::Note::text, HasSubstr(shard.string()))));
  }
}

TEST_F(StoredSplit, IsEvaluatedAndStartedFrom) {
  auto made = convolutional("first", hybrid(1));
  made.steps = 2;
  made.keep_best = true;
  const store::Epoch loss = run(made, 3).metrics.at(0);
  const fs::path best = fs::path(made.folder) / "best.ckpt";
  for (const fs::path& file : {best, last_of(made)})
    EXPECT_NEAR(evaluate({made, file, [](const auto&) {}}).metrics.at(0).value,
                loss.numerator / loss.denominator, 1e-6);
  auto next = convolutional("next", zero(3));
  next.start_from = best;
  next.steps = 1;
  next.learning_rate = 1e-30;
  EXPECT_LT(largest_difference(run(next, 2).weights, weights_in(made.folder)), 1e-20);
}

TEST_F(StoredSplit, ReplacesTheBestWeightsWholeOrNotAtAll) {
  auto made = small("best", zero(3));
  made.keep_best = true;
  made.steps.reset();
  const fs::path best = fs::path(made.folder) / "best.ckpt", obstacle = best.string() + ".part";
  const auto first = run(made, 2).weights;
  fs::create_directory(obstacle);
  made.epochs = 2;
  run(made, 3);
  EXPECT_EQ(largest_difference(values_in(best), first), 0);
  fs::remove(obstacle);
  made.epochs = 3;
  const auto third = run(made, 3).weights;
  EXPECT_EQ(largest_difference(values_in(best), third), 0);
  EXPECT_EQ(std::ranges::count_if(fs::directory_iterator(made.folder),
                                  [](const auto& file) {
                                    return file.path().filename().string().starts_with("best.");
                                  }),
            1 + 3);
}

TEST_F(StoredSplit, ChoosesTheBestWeightsAnewIfTheyAreDamaged) {
  for (const std::string ending : {"best.ckpt", "rank1.ckpt"}) {
    auto made = small(ending, zero(3));
    made.keep_best = true;
    made.steps.reset();
    made.learning_rate = 0;  // No later epoch is better than the first.
    run(made, 2);
    for (const auto& file : fs::directory_iterator(made.folder))
      if (const std::string name = file.path().filename();
          name.starts_with("best.") && name.ends_with(ending))
        fs::resize_file(file, 100);
    made.epochs = 2;
    run(made, 3);
    EXPECT_EQ(read_weights(fs::path(made.folder) / "best.ckpt").epoch, 1) << ending;
  }
}

// The pass that fails has already changed the running statistics.
TEST_F(StoredSplit, AWholeModelIsRescuedAsItWasAfterTheLastStep) {
  auto lost = convolutional("lost", whole()), same = convolutional("same", whole());
  setenv("PARAJOULE_FAULT", "rank=1 step=3 kind=throw_communication", 1);
  EXPECT_THROW(run(lost, 2), base::Error);
  unsetenv("PARAJOULE_FAULT");
  same.steps = read_archive(last_of(lost)).whole("position.steps");
  EXPECT_GE(same.steps, 2);
  same.buffers = experiment::Buffers::first;
  EXPECT_EQ(largest_difference(run(same, 2).weights, weights_in(lost.folder)), 0);
}

TEST_F(StoredSplit, TellsTheMemoryOfEachRank) {
  EXPECT_THAT(plan(whole(), 4).text(),
              AllOf(HasSubstr("about 16.0 MB"), HasSubstr("optimizer 7.97 MB, activations")));
  EXPECT_THAT(plan(zero(1), 4).text(), HasSubstr("gradients 7.97 MB, optimizer 1.99 MB"));
  EXPECT_THAT(plan(zero(3), 4).text(), HasSubstr("1.99 MB, optimizer 1.99 MB, method 162 kB"));
  EXPECT_THAT(plan(hybrid(2), 4).text(), testing::EndsWith("; hybrid.groups = 2"));
  EXPECT_THAT(plan(choice(methods::method("diloco")), 4).text(),
              HasSubstr("method 12.0 MB, rescue copy 12.0 MB"));
  EXPECT_THAT(plan(choice(methods::method("diloco")), 4, 2).text(), HasSubstr("method 7.97 MB"));
}

// The weights have 3.99 MB. test/gpu/trainer.py compares such estimates with the allocator's peaks.
TEST_F(StoredSplit, CountsWhatACompressionKeepsAndOnAGpuItsTemporaries) {
  const auto compressed = [&](const char* method, const std::string& name) {
    return plan(choice(methods::method(method), {{"compression", name}}), 4);
  };
  EXPECT_THAT(compressed("synchronous", "half").text(), HasSubstr("method 1.99 MB"));
  // A residual, and 8 bytes for 1 % of the weights from each rank.
  EXPECT_THAT(compressed("synchronous", "topk").text(), HasSubstr("method 4.31 MB"));
  EXPECT_THAT(compressed("diloco", "topk").text(), HasSubstr("method 16.3 MB"));
  DeviceChoice small_gpu;
  small_gpu.gpu.emplace(comm::cuda::Description()).bytes = 30'000'000;
  for (const std::string name : {"topk", "one_bit"}) {
    MemoryPlan memory = compressed("synchronous", name);
    EXPECT_THAT(memory.text(), testing::Not(HasSubstr("temporaries")));
    memory.require_fit(small_gpu, {1, 1}, 1);
    EXPECT_THAT(memory.text(), AllOf(HasSubstr("temporaries"), HasSubstr("may not fit")));
  }
}

TEST_F(StoredSplit, RefusesOnlyWhatCannotFitAndSaysWhatWould) {
  const auto limits = [&](int memory, int swap) {
    std::ofstream(folder_ / "meminfo")
        << fmt::format("MemTotal: {} kB\nSwapTotal: {} kB\n", memory, swap);
    return memory_limits({2, 2}, {.sys = folder_, .proc = folder_});
  };
  const auto refuses = [&](int memory, const char* why) {
    EXPECT_THAT([&] { plan(whole(), 2).require_fit(limits(memory, 0), 2); },
                ThrowsMessage<base::Error>(testing::ContainsRegex(why)));
  };
  MemoryPlan tight = plan(whole(), 2);
  tight.require_fit(limits(31'100, 100), 2);
  EXPECT_THAT(tight.text(), HasSubstr("; that may not fit"));
  refuses(31'100, "node's memory leaves it 15.9 MB; method = zero would fit with ranks = 2$");
  refuses(6'000, "zero would fit with ranks = 6, 2 on each node");
  EXPECT_NO_THROW(plan(zero(3), 6).require_fit(limits(6'000, 0), 2));
  fs::create_directories(folder_ / "self");
  fs::create_directories(folder_ / "fs/cgroup/job");
  std::ofstream(folder_ / "self/cgroup") << "0::/job\n";
  std::ofstream(folder_ / "fs/cgroup/job/memory.max") << "20000\n";
  refuses(1'000'000, "control group leaves it 10.0 kB; give each rank more memory");
}

}  // namespace stored_split_test
}  // namespace parajoule::train

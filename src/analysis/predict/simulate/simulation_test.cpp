#include "analysis/predict/simulate/simulation.h"

#include <filesystem>
#include <fstream>
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "analysis/predict/simulate/limits.h"
#include "analysis/predict/simulate/output.h"
#include "analysis/predict/simulate/profile_file.h"
#include "base/error.h"

namespace parajoule::simulate {
namespace simulation_test {

namespace fs = std::filesystem;
using experiment::Effect;
using testing::Contains;
using testing::HasSubstr;
using Words = std::vector<std::string>;

/// Two layers of so many parameters; a sample takes 3e9 operations.
std::string profile(int parameters, const std::string& precision = "") {
  const bool timed = !precision.empty();
  const std::string layer = fmt::format(
      "parameters = {}, shape = [1000], forward_flops = 500000000, backward_flops = "
      "1000000000, activation_bytes = 4000{}",
      parameters, timed ? ", forward_seconds = [1], backward_seconds = [2]" : "");
  const std::string measured = fmt::format(
      "measured = {{device = 'd', kind = 'gpu', precision = '{}', batch_sizes = [64]}}", precision);
  return fmt::format(
      "version = 1\nname = 'p'\nsource = ''\n{0}\nlayers = [{{name = 'other', {1}}}, {{name = 'l', "
      "{1}}}]\n",
      timed ? measured : "", layer);
}

std::string machine(const std::string& kind, const std::string& more = "") {
  return fmt::format(R"(version = 1
    name = "m"
    source = ""
    node = {{devices = 2, cores = 16}}
    link.node = {{latency_seconds = 1e-4, bytes_per_second = 1e9}}
    link.network = {{latency_seconds = 1e-3, bytes_per_second = 1e8}}
    loading.samples_per_second_per_thread.cifar10 = 10
    {}
    [device]
    kind = "{}"
    flops_per_second = {{float64 = 5e11, float32 = 1e12, tf32 = 4e12}}
    memory_bytes_per_second = 1e15
    memory_bytes = 1e10
    idle_watts = 10
    compute_watts = 100
    communicate_watts = 20)",
                     more, kind);
}

/// The test runs in a folder with two models and three machines.
class Simulations : public testing::Test {
 protected:
  Simulations() {
    fs::create_directories(folder_ / "models");
    fs::current_path(folder_);
    std::ofstream("e.toml") << "model = 'one'\nranks = 4\nreference_batch_size = 64\n";
    std::ofstream("models/one.toml") << profile(1000000);
    std::ofstream("models/other.toml") << profile(2000000);
    std::ofstream("gpu.toml") << machine("gpu");
    std::ofstream("cpu.toml") << machine("cpu");
    std::ofstream("capped.toml") << machine("gpu", "loading.samples_per_second.cifar10 = 32");
  }
  ~Simulations() override {
    fs::current_path(before_);
    fs::remove_all(folder_);
  }

  static Simulation of(const Words& set, const std::string& kind = "gpu") {
    const Request request{.experiment = {.path = "e.toml", .set = set}, .machine = kind + ".toml"};
    const Inputs inputs(request);
    return inputs.simulation(inputs.given());
  }
  static Outcome outcome(const Words& set, const std::string& kind = "gpu") {
    const Simulation s = of(set, kind);
    return run(s.rehearsal, s.course);
  }

  /// Time and energy of a step and of the run, and memory.
  static std::vector<double> work(const Simulation& s) {
    const Outcome step = run(s.rehearsal, s.course);
    const WholeRun whole = whole_run(s.rehearsal, s.length, step).value_or(WholeRun());
    return {step.per_step.count(), step.device_per_step.value, whole.time.count(),
            whole.devices.value, step.peak_bytes};
  }

  struct Varied {
    bool accepted = false, changed = false, named = true;
  };

  /// Tries other values of the key in several experiments, until the work changes.
  static Varied varied(const base::Option& key) {
    const std::vector<std::pair<Words, std::string>> experiments = {
        {{}, "gpu"},
        {{"method=local_sgd", "data=cifar10"}, "cpu"},
        {{"method=post_local_sgd", "epochs=9"}, "gpu"},
        {{"method=easgd", "steps=12", "slow.rank=0", "slow.factor=4"}, "gpu"}};
    Words values(key.choices.begin(), key.choices.end());
    if (values.empty()) values = {"true", "false", "0.4", "8", "2", "other"};
    std::erase(values, std::string(key.fallback));
    Varied found{.accepted = values.empty() || (key.least && key.least == key.most)};
    for (const auto& [set, kind] : experiments) {
      const Simulation plain = of(set, kind);
      const std::vector<double> before = work(plain);
      Words told = plain.remarks;
      told.insert(told.begin(), "a simulation ignores " + std::string(key.name));
      for (const std::string& value : values) try {
          Words more = set;
          more.push_back(fmt::format("{}={}", key.name, value));
          const Simulation s = of(more, kind);
          found.changed = work(s) != before;
          found.accepted = true;
          found.named &= s.remarks == told;
          if (found.changed) return found;
        } catch (const base::Error& error) {
          EXPECT_NE(error.fault, base::Fault::bug) << error.what();
        }
    }
    return found;
  }

 private:
  const fs::path before_ = fs::current_path();
  const fs::path folder_ =
      fs::temp_directory_path() / fmt::format("parajoule-simulation-test-{}", getpid());
};

TEST_F(Simulations, UseEveryKeyOrItIsDeclaredToHaveNoEffect) {
  // Real runs depend on these, and the simulator has no model of them. Do not add to them lightly.
  const std::set<std::string_view> beyond_the_model = {"keep_best",
                                                       "transport",
                                                       "augment_validation",
                                                       "evaluate_every_steps",
                                                       "target_error",
                                                       "target_loss",
                                                       "checkpoint_every_steps",
                                                       "checkpoint_every_minutes",
                                                       "check_collectives",
                                                       "device",
                                                       "convolutions",
                                                       "cudnn",
                                                       "threads"};
  for (const base::Option& key : experiment::vocabulary().top()) {
    SCOPED_TRACE(key.name);
    const Effect effect = experiment::key_of(key.name)->effect;
    const Varied found = varied(key);
    EXPECT_TRUE(found.accepted) << "no other value was tried";
    EXPECT_EQ(found.changed, effect == Effect::simulated);
    EXPECT_EQ(beyond_the_model.contains(key.name), effect == Effect::not_simulated);
    EXPECT_TRUE(found.named || effect != Effect::not_simulated) << "the user is not told";
  }
}

TEST_F(Simulations, AdviseLoadBalancingOnlyWhereItHelps) {
  const auto advises = [](Words set) {
    set.insert(set.end(), {"slow.rank=0", "slow.factor=4"});
    const Simulation s = of(set);
    return details_text(s, run(s.rehearsal, s.course)).find("load_balancing") != std::string::npos;
  };
  EXPECT_TRUE(advises({"method=adpsgd", "load_balancing=fixed"}));
  EXPECT_FALSE(advises({"method=adpsgd"}));
  EXPECT_FALSE(advises({"method=ssp", "load_balancing=fixed"}));
  EXPECT_FALSE(advises({"method=local_sgd"}));
}

TEST_F(Simulations, RefuseLoadBalancingWithTheReason) {
  const std::pair<Words, const char*> cases[] = {
      {{}, "the ranks of synchronous need each other's steps"},
      {{"method=gossip_pull"}, "gossip_pull with mode = free"},
      {{"method=prague", "prague.generator=static"}, "prague with these options"},
      {{"method=adpsgd", "adpsgd.speeds=[2,1,1,1]"}, "leave out `speeds`"},
      {{"method=adpsgd", "elastic=true"}, "an elastic run"}};
  for (const auto& [others, reason] : cases) {
    Words set = others;
    set.emplace_back("load_balancing=dynamic");
    EXPECT_THAT([&] { of(set); }, testing::ThrowsMessage<base::Error>(HasSubstr(reason)));
  }
}

TEST_F(Simulations, FrozenLayersSaveTheirGradientsAndTraffic) {
  EXPECT_NEAR(outcome({"freeze=other"}).pass.count(), 64 * 1.5e9 / 1e12, 1e-7);
  EXPECT_NEAR(outcome({"freeze=l"}).pass.count(), 64 * 2.5e9 / 1e12, 1e-7);
  // A gradient and two moments.
  EXPECT_EQ(
      outcome({"optimizer=adamw"}).peak_bytes - outcome({"optimizer=adamw", "freeze=l"}).peak_bytes,
      12e6);
  for (const char* method : {"method=synchronous", "method=zero", "method=pipeline"})
    EXPECT_LT(outcome({method, "ranks=2", "freeze=other"}).bytes_per_step,
              0.51 * outcome({method, "ranks=2"}).bytes_per_step)
        << method;
}

TEST_F(Simulations, AcceptWhatOnlyTrainingRefuses) { EXPECT_NO_THROW(outcome({"elastic=true"})); }

TEST_F(Simulations, TakeTheRateOfTf32OnGpus) {
  EXPECT_NEAR(outcome({}).pass.count(), 64 * 3e9 / 1e12, 1e-9);
  EXPECT_NEAR(outcome({"tf32=true"}).pass.count(), 64 * 3e9 / 4e12, 1e-9);
  EXPECT_NEAR(outcome({"tf32=true"}, "cpu").pass.count(), 64 * 3e9 / 1e12, 1e-9);
  EXPECT_NEAR(outcome({"tf32=true", "precision=float64"}).pass.count(), 64 * 3e9 / 5e11, 1e-9);
  std::string without = machine("gpu");
  std::ofstream("old.toml") << without.replace(without.find("tf32"), 4, "float16");
  EXPECT_THAT(of({"tf32=true"}, "old").remarks,
              Contains(HasSubstr("no flops_per_second for tf32")));
}

TEST_F(Simulations, UseMeasuredTimesOnlyInTheirFormat) {
  std::ofstream("models/one.toml") << profile(1000000, "tf32");
  EXPECT_NEAR(outcome({"tf32=true"}).pass.count(), 6, 1e-9);
  EXPECT_NEAR(outcome({}).pass.count(), 64 * 3e9 / 1e12, 1e-9);
  EXPECT_THAT([] { profile_in(profile(1, "fp32"), "p.toml"); },
              testing::ThrowsMessage<base::Error>(HasSubstr("measured.precision: must be one of")));
}

TEST_F(Simulations, UseMeasuredTimesOnlyOnTheirGpu) {
  std::ofstream("named.toml") << machine("gpu", "kernels.gpu = 'a100'");
  const auto measure_on = [](const std::string& device) {
    std::string text = profile(1000000, "float32");
    std::ofstream("models/one.toml") << text.replace(text.find("'d'") + 1, 1, device);
  };
  for (const char* device : {"NVIDIA A100-SXM4-80GB", "NVIDIA A100-PCIE-40GB", "unknown"}) {
    measure_on(device);
    EXPECT_NEAR(outcome({}, "named").pass.count(), 6, 1e-9) << device;
  }
  measure_on("NVIDIA GeForce RTX 4090");
  EXPECT_NEAR(outcome({}, "named").pass.count(), 64 * 3e9 / 1e12, 1e-3);
  EXPECT_THAT(of({}, "named").times, HasSubstr("on another GPU, NVIDIA GeForce RTX 4090"));
  EXPECT_NEAR(outcome({}).pass.count(), 6, 1e-9) << "this machine does not name its GPU";
}

TEST_F(Simulations, LoadAtTheRateOfEachThreadThatHasACore) {
  const auto step = [](int threads, const std::string& kind) {
    return outcome({"data=cifar10", fmt::format("loader_threads={}", threads)}, kind)
        .per_step.count();
  };
  EXPECT_NEAR(step(1, "gpu"), 6.4, 1e-6);
  EXPECT_NEAR(step(4, "gpu"), 1.6, 1e-6);
  EXPECT_NEAR(step(100, "gpu"), 0.8, 1e-6) << "a rank has 8 cores";
  EXPECT_NEAR(step(4, "capped"), 2, 1e-6);
  EXPECT_NEAR(outcome({"data=cifar10"}, "gpu").per_step.count(), 6.4 / 7, 1e-6);
  EXPECT_NEAR(outcome({"data=cifar10"}, "cpu").per_step.count(), 6.4, 1e-6);
}

TEST_F(Simulations, BlameSlowLoadingOnTheThreadsAndNotOnScaling) {
  const Simulation s = of({"data=cifar10"});
  EXPECT_THAT(s.remarks, Contains(HasSubstr("loader_threads = 7 takes longer")));
  EXPECT_THAT(s.settings, Contains(store::Setting{"loader_threads", "7", "cores and ranks"}));
  EXPECT_NEAR(limits_of(s.rehearsal, run(s.rehearsal, s.course), 0.8).efficiency, 1, 1e-6);
  EXPECT_THAT(of({}).remarks, testing::IsEmpty());
}

TEST_F(Simulations, NameTheOptionsThatAGivenProfileReplaces) {
  const Request request{.experiment = {.path = "e.toml", .set = {"one.width=3"}},
                        .machine = "gpu.toml",
                        .profile = "models/other.toml"};
  const Inputs inputs(request);
  EXPECT_THAT(inputs.simulation(inputs.given()).remarks,
              Contains(HasSubstr("models/other.toml, which must have been written for one.width")));
}

TEST_F(Simulations, SayFirstThatAGivenProfileIsOfAnotherModel) {
  const auto caveat = [](const std::string& path, const Words& set) {
    const Inputs inputs({.experiment = {.path = path, .set = set},
                         .machine = "gpu.toml",
                         .profile = "models/other.toml"});
    return inputs.simulation(inputs.given()).caveat;
  };
  EXPECT_THAT(caveat("e.toml", {}),
              HasSubstr("those of p in --profile, not of the experiment's model one"));
  EXPECT_EQ(caveat("e.toml", {"model=p"}), "");
  EXPECT_EQ(caveat("", {}), "");
}

TEST_F(Simulations, RefuseAMisspeltDataSetButNotOneOfTheUsersOwn) {
  for (const std::string name : {"cifar-10", "CIFAR10", "cifra10"})
    EXPECT_THAT([&] { of({"data=" + name}); },
                testing::ThrowsMessage<base::Error>(HasSubstr("did you mean 'cifar10'")));
  EXPECT_THAT(of({"data=wikipedia"}).remarks, Contains("a simulation ignores data"));
  std::ofstream("own.toml") << machine("gpu", "loading.samples_per_second.cifar11 = 32");
  EXPECT_NEAR(outcome({"data=cifar11"}, "own").per_step.count(), 2, 1e-6);
}

TEST_F(Simulations, KeepTheRescueCopyOfAGpuOnItsHost) {
  const auto more_than_synchronous = [](const std::string& kind) {
    return outcome({"optimizer=adamw", "method=local_sgd"}, kind).peak_bytes -
           outcome({"optimizer=adamw"}, kind).peak_bytes;
  };
  constexpr double weights = 8e6;
  EXPECT_NEAR(more_than_synchronous("gpu"), weights, 1) << "only those to evaluate";
  EXPECT_NEAR(more_than_synchronous("cpu"), weights + 3 * weights, 1);
}

TEST_F(Simulations, DivideTheOuterStateAndItsMessagesWithinAGroup) {
  const double plain = outcome({"method=local_sgd"}).peak_bytes, weights = 8e6;
  EXPECT_NEAR(outcome({"method=diloco"}).peak_bytes - plain, 2 * weights, 1);
  EXPECT_NEAR(outcome({"method=diloco", "group_size=2"}).peak_bytes - plain, weights, 1);
  const double fragment = weights / 2 / 4, piece = 4 * 65536;
  EXPECT_NEAR(outcome({"method=streaming_diloco", "group_size=2"}).peak_bytes - plain,
              weights + fragment + piece, 1);
}

TEST_F(Simulations, HideAnExchangeBehindSeveralStepsOnlyIfItHasItsOwnStream) {
  std::ofstream("models/large.toml") << profile(100'000'000);
  std::ofstream("models/program.toml") << "pytorch = true\n" << profile(100'000'000);
  // A fragment's exchange takes 8 s, and a step, whose all-reduce in the group takes 0.8 s, 1 s.
  const auto gain_per_period = [](const std::string& model, const std::string& kind) {
    const auto step = [&](const std::string& delay) {
      return outcome({"model=" + model, "method=streaming_diloco", "group_size=2", "period=8",
                      "fragments=1", delay},
                     kind)
          .per_step.count();
    };
    return 8 * (step("delay=1") - step("delay=4"));
  };
  EXPECT_NEAR(gain_per_period("large", "gpu"), 0, 0.01);
  EXPECT_GT(gain_per_period("large", "cpu"), 3 * 0.8);
  EXPECT_GT(gain_per_period("program", "gpu"), 3 * 0.8);
}

TEST_F(Simulations, CountTheMessagesOfACompressionAndOnAGpuItsTemporaries) {
  const auto added = [](const std::string& name, const std::string& kind) {
    return outcome({"compression=" + name}, kind).peak_bytes - outcome({}, kind).peak_bytes;
  };
  constexpr double weights = 8e6, ranks = 4;
  EXPECT_NEAR(added("half", "cpu"), weights / 2, 1);
  EXPECT_NEAR(added("topk", "cpu"), weights + ranks * 0.02 * weights, 1);
  EXPECT_NEAR(added("one_bit", "cpu"), weights + ranks * 0.035 * weights, 0.001 * weights);
  for (const std::string name : {"topk", "one_bit"})
    EXPECT_GT(added(name, "gpu"), added(name, "cpu") + weights) << name;
}

TEST_F(Simulations, SendEightBytesForEachWeightInFloat64) {
  EXPECT_EQ(outcome({"precision=float64", "allreduce=ring"}).bytes_per_step,
            2 * outcome({"allreduce=ring"}).bytes_per_step);
}

}  // namespace simulation_test
}  // namespace parajoule::simulate

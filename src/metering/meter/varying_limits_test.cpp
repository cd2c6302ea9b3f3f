#include "metering/meter/varying_limits.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include "metering/meter/power_cap.h"
#include "metering/testing/made_up_nvml.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter::varying_limits_test {

using base::Seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Cause = Disturbance::Cause;

/// This process is the job. No process has the other ids, as in a PID namespace.
constexpr unsigned stranger = 4'999'999, second_stranger = 4'999'998;

class Varying : public Nvml {
 protected:
  Varying() {
    stub->count = 2;
    for (NvmlStub::Gpu& each : stub->gpus) {
      each.others_result = 0;
      each.busy_percent = 0;
    }
  }

  void list(const std::vector<unsigned>& ids, int index = 0) {
    NvmlStub::Gpu& of = stub->gpus[index];
    of.processes = 0;
    of.busy_percent = 87;
    for (const unsigned id : ids) of.process_list[of.processes++].id = id;
  }

  void let_work(unsigned id, unsigned percent, int place = 0) {
    gpu().samples_result = 0;
    gpu().samples[place] = {.id = id, .percents = {percent}};
  }

  void start(const std::vector<std::size_t>& used, int own_processes = 0) {
    varying.emplace(VaryingLimits::Job{getpid(), own_processes}, options({}), folder);
    varying->use(used);
  }

  std::string refusal(const Options& with) {
    try {
      const VaryingLimits limits({getpid()}, with, folder);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::environment);
      return error.what();
    }
    return "";
  }

  /// Asks for these limits once a second, and returns what disturbed the last time.
  std::vector<Cause> vary(const std::vector<double>& watts, int seconds = 1) {
    for (int i = 0; i < seconds; ++i) state = varying->vary(watts, now += Seconds(1));
    std::vector<Cause> causes;
    for (const Disturbance& each : state.disturbances) causes.push_back(each.cause);
    return causes;
  }

  std::vector<unsigned> watts() const {
    return {stub->gpus[0].limit_milliwatts / 1000, stub->gpus[1].limit_milliwatts / 1000};
  }

  const unsigned own = unsigned(getpid());
  const MadeUpTree tree;
  const std::filesystem::path folder = tree.root() / "caps";
  std::optional<VaryingLimits> varying;
  LimitState state;
  Seconds now{0};
};

TEST_F(Varying, StaysBetweenTheLowestLimitAndTheOneFoundUntilSomebodySetsOne) {
  gpu().outside_limit_milliwatts = 300'000;
  start({0, 1});
  vary({20, 500});
  EXPECT_EQ(state.ranges.at(0), (LimitRange{100, 300}));
  EXPECT_THAT(watts(), ElementsAre(100, 400));
  EXPECT_THROW(PowerCap(base::Watts{100}, options({"0"}), folder), base::Error);
  vary({300, 200});
  EXPECT_THAT(watts(), ElementsAre(400, 200));
  gpu().limit_milliwatts = 100'000;
  EXPECT_THROW(vary({250, 250}), base::Error);
  varying.reset();
  EXPECT_THAT(watts(), ElementsAre(100, 400));
}

TEST_F(Varying, HoldsOnlyTheGpusInUse) {
  start({});
  EXPECT_FALSE(any_power_cap(folder));
  varying->use({0});
  vary({200});
  varying->use({1});
  vary({250});
  EXPECT_THAT(watts(), ElementsAre(400, 250));
  EXPECT_EQ(refusal(options({"0"})), "");
  EXPECT_THAT(refusal(options({"1"})), HasSubstr("another run sets the limit of GPU 1"));
}

TEST_F(Varying, LeavesABusyGpuAloneAndRefusesOnlyIfAllAre) {
  list({stranger});
  start({1});
  EXPECT_FALSE(varying->visible().at(0).is_free);
  EXPECT_THAT(vary({200}), IsEmpty());
  varying.reset();
  EXPECT_EQ(gpu().limits_set, 0);
  list({stranger}, 1);
  EXPECT_THAT(refusal(options({})), HasSubstr("another program computes on GPU 0"));
}

TEST_F(Varying, WaitsForAGpuThatAnotherRunHolds) {
  std::optional<PowerCap> other(std::in_place, base::Watts{300}, options({"0"}), folder);
  start({0, 1});
  EXPECT_THAT(vary({200, 200}), ElementsAre(Cause::neighbour));
  EXPECT_THAT(watts(), ElementsAre(300, 400));
  other.reset();
  EXPECT_THAT(vary({}), IsEmpty());
  EXPECT_EQ(state.ranges.at(0).found, 400);
}

TEST_F(Varying, IsLiftedWhileANeighbourStays) {
  start({0, 1});
  list({own, stranger});
  EXPECT_THAT(vary({200, 200}), IsEmpty()) << "it may be ours, and have just ended";
  EXPECT_THAT(vary({200, 200}), ElementsAre(Cause::neighbour));
  EXPECT_THAT(watts(), ElementsAre(400, 400));
  list({own});
  EXPECT_THAT(vary({200, 200}), IsEmpty());
  EXPECT_THAT(watts(), ElementsAre(200, 200));
}

TEST_F(Varying, TakesAnIdleContextForANeighbourOnceItComputes) {
  list({stranger});
  let_work(stranger, 3);
  EXPECT_EQ(refusal(options({"0"})), "");
  start({0});
  list({stranger, own});
  let_work(own, 95, 1);
  EXPECT_THAT(vary({200}, 3), IsEmpty());
  let_work(stranger, 40);
  EXPECT_THAT(vary({200}), ElementsAre(Cause::neighbour));
}

TEST_F(Varying, NoticesAProgramThatOnlyDrawsButNoneThatHasEnded) {
  start({0});
  list({own});
  let_work(stranger, 50);
  EXPECT_THAT(vary({200}, 3), IsEmpty());
  let_work(unsigned(getppid()), 50);
  EXPECT_THAT(vary({200}, 2), ElementsAre(Cause::neighbour));
}

TEST_F(Varying, IgnoresAContextThatWasIdleIfTheDriverHasNoSamples) {
  list({stranger});
  gpu().busy_percent = 0;
  start({0});
  gpu().busy_percent = 100;
  list({stranger, own});
  EXPECT_THAT(vary({200}, 3), IsEmpty());
}

TEST_F(Varying, NeverTakesTheJobForANeighbourInAPidNamespace) {
  list({stranger});
  let_work(stranger, 0);
  start({0});
  list({stranger, second_stranger});
  let_work(second_stranger, 100, 1);
  EXPECT_THAT(vary({200}, 3), IsEmpty());
  let_work(stranger, 50);
  EXPECT_THAT(vary({200}), ElementsAre(Cause::neighbour)) << "it was there before the job";
}

TEST_F(Varying, CountsProcessesIfTheJobKnowsItsNumber) {
  list({stranger});
  gpu().busy_percent = 0;
  start({0}, 1);
  list({stranger});
  EXPECT_THAT(vary({200}, 3), IsEmpty());
  list({stranger, second_stranger});
  EXPECT_THAT(vary({200}, 2), ElementsAre(Cause::neighbour));
}

TEST_F(Varying, WaitsOutADipOfTheEnforcedLimitAndAdoptsOneThatLasts) {
  start({0});
  vary({350});
  gpu().outside_limit_milliwatts = 280'000;
  EXPECT_THAT(vary({350}, 30), ElementsAre(Cause::enforced_limit));
  EXPECT_THAT(watts(), ElementsAre(400, 400));
  gpu().outside_limit_milliwatts = 0;
  EXPECT_THAT(vary({350}), IsEmpty());
  gpu().outside_limit_milliwatts = 280'000;
  EXPECT_THAT(vary({}, 50), ElementsAre(Cause::enforced_limit));
  EXPECT_THAT(vary({}, 15), IsEmpty());
  EXPECT_EQ(state.ranges.at(0).found, 280);
}

TEST_F(Varying, RetriesToRestoreALimitMoreAndMoreSeldom) {
  start({0, 1});
  vary({300, 300});
  gpu().set_limit_result = NvmlStub::gpu_is_lost;
  EXPECT_THAT(vary({250, 250}), ElementsAre(Cause::failure, Cause::stuck_limit));
  EXPECT_THAT(state.disturbances.at(1).text, HasSubstr("nvidia-smi -i 0 -pl 400"));
  EXPECT_THAT(watts(), ElementsAre(300, 400));
  EXPECT_TRUE(state.lowered);
  gpu().limits_set = 0;
  vary({}, 600);
  EXPECT_EQ(gpu().limits_set, 14);
  gpu().set_limit_result = 0;
  EXPECT_THAT(vary({}, 60), IsEmpty());
  EXPECT_THAT(watts(), ElementsAre(400, 400));
  EXPECT_FALSE(state.lowered);
}

TEST_F(Varying, BeginsAtTheLimitOfTheModule) {
  gpu().name = "NVIDIA GH200 120GB";
  gpu().module_limit_milliwatts = 330'000;
  start({0});
  EXPECT_THAT(vary({}), IsEmpty());
  EXPECT_EQ(state.ranges.at(0).found, 330);
}

TEST_F(Varying, NamesTheTrueRemedyForAMissingRight) {
  gpu().set_limit_result = NvmlStub::no_permission;
  Options with = options({});
  with.proc = tree.root() / "proc";
  tree.write("proc/self/status", "Name:\tx\nCapBnd:\t00000000a80425fb\n");  // Docker's usual set
  EXPECT_THAT(refusal(with), HasSubstr("--cap-add SYS_ADMIN"));
  tree.write("proc/self/status", "Name:\tx\nCapBnd:\t000001ffffffffff\n");
  tree.write("proc/self/uid_map", "0 0 4294967295\n");
  EXPECT_THAT(refusal(with), HasSubstr("only root"));
  tree.write("proc/self/uid_map", "0 1000 1\n");
  EXPECT_THAT(refusal(with), HasSubstr("not rootless"));
  EXPECT_FALSE(any_power_cap(folder));
}

}  // namespace parajoule::meter::varying_limits_test

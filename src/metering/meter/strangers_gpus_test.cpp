// Which GPUs may be somebody else's, although nothing says so directly.

#include <gmock/gmock.h>
#include <unistd.h>

#include "metering/energy/gpu_use.h"
#include "metering/meter/power_cap.h"
#include "metering/meter/varying_limits.h"
#include "metering/testing/made_up_nvml.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter::strangers_gpus_test {

using base::Seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;
using testing::ThrowsMessage;

constexpr unsigned stranger = 4'999'999, own_id_on_host = 4'999'998;

class StrangersGpus : public Nvml {
 protected:
  StrangersGpus() {
    stub->count = 3;
    for (NvmlStub::Gpu& each : stub->gpus) {
      each.others_result = each.samples_result = 0;
      each.busy_percent = 0;
    }
  }

  void run_job_on(int index, unsigned percent) {
    NvmlStub::Gpu& of = stub->gpus[index];
    of.process_list[of.processes++].id = unsigned(getpid());
    of.busy_percent = percent;
    if (percent > 0) of.samples[0] = {.id = own_id_on_host, .percents = {percent}};
  }

  void run_hidden_on(int index) {
    stub->gpus[index].busy_percent = 100;
    stub->gpus[index].samples[1] = {.id = stranger, .percents = {97}};
  }

  VaryingLimits limits(const std::vector<std::string>& visible = {}) const {
    return {{getpid()}, options(visible), folder};
  }

  const MadeUpTree tree;
  const std::filesystem::path folder = tree.root() / "caps";
};

TEST_F(StrangersGpus, OneThatIsBusyWithoutAListedProcessIsNotTouched) {
  run_hidden_on(0);
  stub->gpus[1].busy_percent = 100;
  stub->gpus[1].samples_result = NvmlStub::not_supported;
  VaryingLimits varying = limits();
  EXPECT_FALSE(varying.visible().at(0).is_free || varying.visible().at(1).is_free);
  EXPECT_TRUE(varying.visible().at(2).is_free);
  run_job_on(0, 100);
  varying.use({0});
  EXPECT_THAT(varying.vary({200}, Seconds(1)).disturbances, SizeIs(1));
  EXPECT_EQ(gpu().limits_set + stub->gpus[1].limits_set, 0);
  gpu().samples[1] = {};
  EXPECT_THAT(varying.vary({200}, Seconds(2)).disturbances, IsEmpty());
}

TEST_F(StrangersGpus, TheWaitingRanksOfTheTrainerExplainNoWork) {
  for (const int index : {0, 1, 2}) run_job_on(index, 0);
  run_hidden_on(0);
  stub->gpus[1].busy_percent = 100;
  stub->gpus[1].samples_result = NvmlStub::not_supported;
  const VaryingLimits varying({.root = getpid(), .own_processes = 1}, options({}), folder);
  EXPECT_FALSE(varying.visible().at(0).is_free || varying.visible().at(1).is_free);
  EXPECT_TRUE(varying.visible().at(2).is_free);
}

TEST_F(StrangersGpus, AHiddenNeighbourWhoComesLaterLiftsTheLimit) {
  VaryingLimits varying = limits();
  run_job_on(0, 100);
  varying.use({0});
  EXPECT_TRUE(varying.vary({200}, Seconds(1)).lowered);
  run_hidden_on(0);
  EXPECT_TRUE(varying.vary({200}, Seconds(2)).lowered) << "it may be ours, and have just ended";
  EXPECT_FALSE(varying.vary({200}, Seconds(5)).lowered);
}

TEST_F(StrangersGpus, AJobThatNamesNoGpuHasOnlyThoseOnWhichItComputes) {
  VaryingLimits varying = limits();
  EXPECT_THAT(varying.find_job(), IsEmpty());
  run_job_on(0, 0);
  run_job_on(2, 100);
  EXPECT_THAT(varying.find_job(), ElementsAre(2));
}

TEST_F(StrangersGpus, WithoutListsOfProcessesOnlyChosenGpusAreTheJobs) {
  for (NvmlStub::Gpu& each : stub->gpus) each.others_result = NvmlStub::not_supported;
  EXPECT_THAT(limits().find_job(), IsEmpty());
  EXPECT_THAT(limits({"1,2"}).find_job(), ElementsAre(0, 1));
}

TEST_F(StrangersGpus, AnIndexAmongUnequalGpusMetersAllAndCapsNone) {
  const auto with = [](const char* visible, const char* order) {
    Options chosen = options({visible});
    chosen.device_order = order;
    return chosen;
  };
  EXPECT_THAT(devices(open_nvml(with("1", "FASTEST_FIRST"))), ElementsAre("GPU 1"));
  stub->gpus[1].name = "NVIDIA T4";
  const Opened opened = open_nvml(with("1", "FASTEST_FIRST"));
  EXPECT_THAT(devices(opened), SizeIs(3));
  EXPECT_THAT(opened.unavailable, IsEmpty());
  EXPECT_THAT(devices(open_nvml(with("1", "PCI_BUS_ID"))), ElementsAre("GPU 1"));
  EXPECT_THAT(devices(open_nvml(with("GPU-1111", "FASTEST_FIRST"))), ElementsAre("GPU 1"));
  const auto cap = [&](const char* visible) {
    const PowerCap held(base::Watts{200}, with(visible, "FASTEST_FIRST"), folder);
  };
  EXPECT_THAT([&] { cap("1"); }, ThrowsMessage<base::Error>(HasSubstr("CUDA_DEVICE_ORDER")));
  EXPECT_EQ(gpu().limits_set + stub->gpus[1].limits_set, 0);
  EXPECT_NO_THROW(cap("2,0,1"));
}

TEST(StrangersWork, BeforeTheJobsFirstProcessMakesItsGpuShared) {
  const auto is_shared = [](int first_process) {
    energy::GpuEvidence gpu;
    for (int second = 0; second < 6; ++second) {
      gpu.busy.add(true);
      gpu.processes.add(second >= first_process);
      gpu.job_processes.add(second >= first_process);
    }
    return energy::decide_gpu_use({.gpus = {gpu}, .begins_before_job = true}).at(0).shared;
  };
  EXPECT_TRUE(is_shared(3));
  EXPECT_FALSE(is_shared(1)) << "the first reading may be that of the previous command";
}

}  // namespace parajoule::meter::strangers_gpus_test

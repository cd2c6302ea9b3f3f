#include "metering/meter/power_cap.h"

#include <filesystem>
#include <optional>

#include <gmock/gmock.h>
#include <sys/stat.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "metering/testing/made_up_nvml.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter {
namespace power_cap_test {

using base::Watts;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Caps : public Nvml {
 protected:
  Caps() {
    stub->count = 3;
    stub->gpus[1].limit_milliwatts = 350'500;
  }

  std::vector<unsigned> limits() const {
    return {stub->gpus[0].limit_milliwatts, stub->gpus[1].limit_milliwatts,
            stub->gpus[2].limit_milliwatts};
  }

  /// Why the cap is not set; no GPU may have it then.
  std::string refusal(double watts, const Options& options) {
    const std::vector<unsigned> before = limits();
    try {
      const PowerCap cap(Watts{watts}, options, folder);
    } catch (const base::Error& error) {
      EXPECT_EQ(limits(), before);
      return error.what();
    }
    return "";
  }

  /// As a run leaves GPU 0 if it is killed.
  void abandon(unsigned milliwatts_now) {
    std::filesystem::create_directories(folder);
    base::write_text(folder / gpu().uuid, "400 250\n");
    gpu().limit_milliwatts = milliwatts_now;
  }

  const MadeUpTree tree;
  const std::filesystem::path folder = tree.root() / "caps";
};

TEST_F(Caps, HoldOnTheGpusOfTheRunUntilItEnds) {
  {
    const PowerCap cap(Watts{250.5}, options({"0,1"}), folder);
    EXPECT_THAT(limits(), ElementsAre(250'500, 250'500, 400'000));
    EXPECT_TRUE(any_power_cap(folder));
    EXPECT_THAT(restore_power_limits(options({}), folder), IsEmpty());
    EXPECT_THAT(limits(), ElementsAre(250'500, 250'500, 400'000));
  }
  EXPECT_THAT(limits(), ElementsAre(400'000, 350'500, 400'000));
  EXPECT_FALSE(any_power_cap(folder));
  EXPECT_EQ(stub->uses, 0);
}

TEST_F(Caps, HoldUntilTheLastRunOnAGpuEnds) {
  std::optional<PowerCap> first(std::in_place, Watts{200}, options({"0,1"}), folder);
  std::optional<PowerCap> second(std::in_place, Watts{200}, options({"1,2"}), folder);
  first.reset();
  EXPECT_THAT(limits(), ElementsAre(400'000, 200'000, 200'000));
  second.reset();
  EXPECT_THAT(limits(), ElementsAre(400'000, 350'500, 400'000));
}

TEST_F(Caps, DoNotChangeThatOfAnotherRun) {
  const PowerCap other(Watts{200}, options({"2"}), folder);
  EXPECT_THAT(refusal(150, options({})), HasSubstr("another run has capped GPU 2 at 200 W"));
}

TEST_F(Caps, StayWithinWhatAGpuAllows) {
  EXPECT_THAT(refusal(99, options({})), HasSubstr("GPU 0 takes a cap from 100 W"));
  EXPECT_THAT(refusal(380, options({})), HasSubstr("its present limit of 350.5 W, not 380 W"));
  EXPECT_EQ(refusal(100, options({})), "");
  EXPECT_EQ(refusal(350.5, options({})), "");
  EXPECT_FALSE(any_power_cap(folder));
}

TEST_F(Caps, AreSetOnAllGpusOrNone) {
  stub->gpus[2].set_limit_result = NvmlStub::no_permission;
  EXPECT_THAT(refusal(200, options({})), HasSubstr("--set-limit-with"));
  stub->gpus[2].handle_result = NvmlStub::gpu_is_lost;
  EXPECT_THAT(refusal(200, options({})), HasSubstr("GPU 2 does not report"));
  EXPECT_FALSE(any_power_cap(folder));
}

TEST_F(Caps, NeedAGpu) {
  EXPECT_THAT(refusal(200, options({""})), HasSubstr("the run has no NVIDIA GPU"));
  EXPECT_THAT(refusal(200, {.nvml = "libnone.so"}), HasSubstr("needs an NVIDIA GPU"));
}

TEST_F(Caps, AreNotSetOnGpusThatMayBeAnothers) {
  stub->gpus[2].name = "NVIDIA H100";
  Options unordered = options({"0"});
  unordered.device_order = "FASTEST_FIRST";
  EXPECT_THAT(refusal(200, unordered), HasSubstr("CUDA_DEVICE_ORDER=PCI_BUS_ID"));
}

TEST_F(Caps, AreNotSetOnAGpuThatIsDividedByMig) {
  stub->gpus[1].parts = 2;
  EXPECT_THAT(refusal(250, options({"MIG-011111"})), HasSubstr("GPU 1 is divided by MIG"));
  EXPECT_THAT(refusal(250, options({"1"})), HasSubstr("GPU 1 is divided by MIG"));
  EXPECT_EQ(refusal(250, options({})), "");
  EXPECT_EQ(refusal(250, options({"0,2"})), "");
}

TEST_F(Caps, GoByTheLimitThatIsEnforced) {
  gpu().outside_limit_milliwatts = 300'000;
  EXPECT_THAT(refusal(320, options({"0"})), HasSubstr("its present limit of 300 W, not 320 W"));
  {
    const PowerCap cap(Watts{250}, options({"0"}), folder);
    EXPECT_EQ(cap.change(), "");
    gpu().outside_limit_milliwatts = 200'000;
    EXPECT_EQ(cap.change(), "GPU 0 has a limit of 200 W now");
  }
  EXPECT_EQ(gpu().limit_milliwatts, 400'000);
}

TEST_F(Caps, OfAKilledRunAreLiftedLater) {
  abandon(250'000);
  EXPECT_THAT(restore_power_limits(options({}), folder),
              ElementsAre(HasSubstr("its limit is 400 W again")));
  EXPECT_EQ(gpu().limit_milliwatts, 400'000);
  EXPECT_FALSE(any_power_cap(folder));
}

TEST_F(Caps, OfAKilledRunAreNotTakenForTheLimit) {
  abandon(250'000);
  EXPECT_EQ(refusal(300, options({"0"})), "");
  EXPECT_EQ(gpu().limit_milliwatts, 400'000);
}

TEST_F(Caps, LeaveALimitThatSomebodySetSince) {
  abandon(300'000);
  EXPECT_THAT(restore_power_limits(options({}), folder), IsEmpty());
  EXPECT_EQ(gpu().limit_milliwatts, 300'000);
  EXPECT_FALSE(any_power_cap(folder));
}

TEST_F(Caps, KeepALimitThatSomebodySetMeanwhile) {
  {
    const PowerCap first(Watts{250}, options({"0"}), folder);
    EXPECT_EQ(first.change(), "");
    gpu().limit_milliwatts = 300'000;
    EXPECT_EQ(first.change(), "GPU 0 has a limit of 300 W now");
    const PowerCap second(Watts{250}, options({"0"}), folder);
  }
  EXPECT_EQ(gpu().limit_milliwatts, 300'000);
}

TEST_F(Caps, AreLiftedThoughTheirFilesAreGone) {
  {
    const PowerCap cap(Watts{250}, options({}), folder);
    std::filesystem::remove_all(folder);
  }
  EXPECT_THAT(limits(), ElementsAre(400'000, 350'500, 400'000));
}

TEST_F(Caps, WhoseFileIsDamagedAreTold) {
  for (const char* text : {"", "junk\n", "400\n", "400 25", "-5 250\n"}) {
    abandon(250'000);
    base::write_text(folder / gpu().uuid, text);
    EXPECT_THAT(restore_power_limits(options({}), folder), ElementsAre(HasSubstr("was damaged")));
    EXPECT_EQ(gpu().limit_milliwatts, 250'000);
  }
  ASSERT_EQ(mkfifo((folder / gpu().uuid).c_str(), 0600), 0);
  EXPECT_THAT(restore_power_limits(options({}), folder), ElementsAre(HasSubstr("was damaged")));
}

TEST_F(Caps, ThatCannotBeLiftedAreToldAndTriedAgain) {
  abandon(250'000);
  gpu().set_limit_result = NvmlStub::gpu_is_lost;
  EXPECT_THAT(restore_power_limits(options({}), folder),
              ElementsAre(AllOf(HasSubstr("GPU is lost"), HasSubstr("nvidia-smi -i 0 -pl 400"))));
  EXPECT_TRUE(any_power_cap(folder));
}

TEST_F(Caps, OfARunThatWasKilledWithinAChangeAreLifted) {
  for (const unsigned milliwatts : {250'000, 270'000}) {
    abandon(milliwatts);
    base::write_text(folder / gpu().uuid, "400 250 270\n");
    restore_power_limits(options({}), folder);
    EXPECT_EQ(gpu().limit_milliwatts, 400'000);
  }
}

}  // namespace power_cap_test
}  // namespace parajoule::meter

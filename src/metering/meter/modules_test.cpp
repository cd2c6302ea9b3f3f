#include "metering/meter/modules.h"

#include <cstdio>

#include <dlfcn.h>
#include <gtest/gtest.h>

#include "metering/energy/account.h"
#include "metering/meter/open.h"
#include "metering/meter/redescribed.h"
#include "metering/meter/sweep.h"
#include "metering/testing/made_up_series.h"
#include "metering/testing/made_up_source.h"
#include "metering/testing/made_up_tree.h"
#include "metering/testing/nvml_stub.h"
#include "where/NVML_STUB.h"

namespace parajoule::meter {
namespace modules_test {

using base::Seconds;

struct Device {
  std::string name;
  std::string whole;  ///< empty: stands for itself
  double watts;
};

/// Steady powers of devices, as their families describe them.
std::vector<std::unique_ptr<Source>> sources(const std::vector<Device>& devices) {
  std::vector<std::unique_ptr<Source>> sources;
  for (const Device& device : devices) {
    energy::Description description = energy::described(device.name, energy::Quantity::power);
    if (!device.whole.empty()) description.part_of = device.whole;
    const double watts = device.watts;
    sources.push_back(made_up(description, [watts](Seconds) { return watts; }));
  }
  return sources;
}

double joules_of_a_second(std::vector<std::unique_ptr<Source>> sources) {
  Seconds now{0};
  Sweep sweep(std::move(sources), {.now = [&] { return now; }, .asleep = [] { return Seconds(0); }},
              Seconds(0.1));
  std::vector<energy::Row> rows;
  for (int i = 0; i <= 10; ++i, now += Seconds(0.1))
    for (energy::Row& row : sweep.round()) rows.push_back(std::move(row));
  return energy::account(energy::by_source(sweep.descriptions(), rows), {Seconds(0), Seconds(1)})
      .totals.measured->energy()
      .value;
}

TEST(Modules, HoldTheirProcessorAndItsParts) {
  auto superchip = sources({{"module 0", "", 600},
                            {"GPU 0", "module 0", 450},
                            {"grace 0", "", 120},
                            {"grace 0 cpu", "grace 0", 80}});
  relate_modules(superchip);
  EXPECT_EQ(superchip[2]->description().part_of, "module 0");
  EXPECT_EQ(superchip[3]->description().part_of, "grace 0");
  EXPECT_NEAR(joules_of_a_second(std::move(superchip)), 600, 1e-6);
}

TEST(Modules, AProcessorWithoutItsModuleStandsForItself) {
  auto two = sources({{"module 0", "", 600}, {"grace 0", "", 120}, {"grace 1", "", 130}});
  relate_modules(two);
  EXPECT_EQ(two[2]->description().part_of, std::nullopt);
  EXPECT_NEAR(joules_of_a_second(std::move(two)), 730, 1e-6);
  auto alone = sources({{"grace 0", "", 120}});
  relate_modules(alone);
  EXPECT_EQ(alone[0]->description().part_of, std::nullopt);
}

TEST(Modules, WhatIsPartOfSomethingStaysThat) {
  auto known = sources({{"module 0", "", 600}, {"grace 0", "elsewhere", 120}});
  relate_modules(known);
  EXPECT_EQ(known[1]->description().part_of, "elsewhere");
}

void be(std::string kind, std::unique_ptr<Source>& source) {
  energy::Description is = source->description();
  is.device_kind = std::move(kind);
  source = std::make_unique<Redescribed>(std::move(source), std::move(is));
}

/// RAPL's psys has the accelerators too: 660 W, and 490 of them in the GPU.
TEST(Platform, HoldsItsGpus) {
  auto node = sources({{"platform", "", 660}, {"package-0", "platform", 100}, {"GPU 0", "", 490}});
  be("platform", node[0]);
  be("gpu", node[2]);
  relate_platform(node);
  EXPECT_EQ(node[2]->description().part_of, "platform");
  EXPECT_NEAR(joules_of_a_second(std::move(node)), 660, 1e-6);
}

/// Cray's meter of the node divides its number; a superchip's module has all of these parts.
TEST(Platform, IsNotCountedAgainByTheDivisionsOfANodesMeter) {
  auto node = sources({{"module 0", "", 660},
                       {"GPU 0", "module 0", 480},
                       {"node", "", 700},
                       {"node accelerator 0", "node", 490},
                       {"node cpu", "node", 90},
                       {"node memory", "node", 40}});
  const char* const kinds[] = {"platform", "gpu", "node", "gpu", "cpu", "memory"};
  for (std::size_t i = 0; i < node.size(); ++i) be(kinds[i], node[i]);
  EXPECT_NEAR(joules_of_a_second(std::move(node)), 660, 1e-6);
}

/// A machine with a Grace that hwmon meters and its Hopper, whose module NVML meters.
TEST(Modules, AreRelatedForWhoAsksFamilyByFamily) {
  void* stub = ::dlopen(NVML_STUB, RTLD_NOW);
  ASSERT_NE(stub, nullptr);
  auto* nvml = static_cast<NvmlStub*>(::dlsym(stub, "nvml_stub"));
  *nvml = NvmlStub();
  std::snprintf(nvml->gpus[0].uuid, sizeof nvml->gpus[0].uuid, "GPU-0");
  nvml->gpus[0].name = "NVIDIA GH200 480GB";
  nvml->gpus[0].architecture = 9;
  nvml->gpus[0].module_result = 0;
  MadeUpTree tree;
  tree.write("sys/class/hwmon/hwmon0/name", "power_meter\n");
  tree.write("sys/class/hwmon/hwmon0/power1_average", "250000000\n");
  tree.write("sys/class/hwmon/hwmon0/power1_oem_info", "Grace Power Socket 0\n");
  Options options = tree.options();
  options.nvml = NVML_STUB;
  options.gpu_variables = std::vector<GpuVariables>();
  bool found = false;
  for (const OpenedFamily& family : open_families(options))
    for (const auto& source : family.opened.sources) {
      const energy::Description& description = source->description();
      if (description.device != "grace 0") continue;
      found = true;
      EXPECT_EQ(description.part_of, "module 0");
    }
  EXPECT_TRUE(found);
  ::dlclose(stub);
}

}  // namespace modules_test
}  // namespace parajoule::meter

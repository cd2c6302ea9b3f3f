#include "apps/trainer/measured_machine.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/testing/made_up_reading.h"
#include "metering/testing/made_up_series.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::trainer {
namespace measured_machine_test {

using base::Seconds;
using testing::HasSubstr;

/// A device that draws so much all the time.
energy::Series draws(std::string device, std::string kind, double watts,
                     energy::Label label = energy::Label::measured) {
  energy::Description description =
      energy::described(std::move(device), energy::Quantity::energy, label);
  description.device_kind = std::move(kind);
  return energy::follow(std::move(description), 10, 10,
                        [=](double seconds) { return watts * seconds; });
}

Drawn drawn_by(const std::vector<energy::Series>& devices) {
  return drawn(energy::account(devices, {Seconds(2), Seconds(8)}));
}

TEST(Drawn, SetsTheProcessorsAndTheMemoryApartFromTheNode) {
  const Drawn found = drawn_by({draws("package-0", "cpu", 100), draws("memory", "memory", 20),
                                draws("GPU 0", "gpu", 50), draws("node", "node", 250)});
  ASSERT_TRUE(found.parts && found.node);
  EXPECT_NEAR(found.parts->watts.value, 120, 1e-6);
  EXPECT_EQ(found.parts->devices, "package-0, memory");
  EXPECT_NEAR(found.node->watts.value, 250, 1e-6);
  EXPECT_FALSE(found.modelled);
}

TEST(Drawn, NeverAddsWhatIsModelledToWhatIsMeasured) {
  const Drawn found = drawn_by(
      {draws("package-0", "cpu", 100), draws("memory", "memory", 20, energy::Label::modelled)});
  ASSERT_TRUE(found.parts && found.modelled);
  EXPECT_NEAR(found.parts->watts.value, 100, 1e-6);
  EXPECT_NEAR(found.modelled->watts.value, 20, 1e-6);
  EXPECT_FALSE(found.node);
}

std::vector<Drawn> parts(std::initializer_list<double> rounds) {
  std::vector<Drawn> all;
  for (const double watts : rounds) all.push_back({.parts = DrawnPower{{watts}, "package-0"}});
  return all;
}

/// Two ranks on a node.
MeasuredMachine two_ranks() {
  return {.name = "mine",
          .processor = "a processor",
          .ranks_per_node = 2,
          .cores = 8,
          .threads = 4,
          .memory_bytes = 64e9,
          .multiplied = {{"float32", "a BLAS", {90e9, 100e9, 130e9}, 2048},
                         {"float64", "a BLAS", {50e9, 60e9, 40e9}, 2048}},
          .array_bytes = 1e9,
          .copied_bytes_per_second = {20e9, 22e9, 21e9},
          .idle = parts({30, 20, 22}),
          .busy = parts({200, 210, 180}),
          .talks = parts({80, 90, 100})};
}

const DescribedMachine::Row& row(const DescribedMachine& machine, std::string_view key) {
  return *std::ranges::find(machine.rows, key, &DescribedMachine::Row::key);
}

TEST(MeasuredMachine, HasTheMedianOfTheRoundsAndEachDeviceItsPart) {
  const DescribedMachine found = described(two_ranks());
  const hardware::Machine& machine = found.machine;
  EXPECT_EQ(machine.flops_per_second.at("float32"), 100e9);
  EXPECT_EQ(machine.flops_per_second.at("float64"), 50e9);
  EXPECT_EQ(machine.device.memory_bytes_per_second, 21e9);
  EXPECT_EQ(machine.memory_bytes, 32e9);
  EXPECT_EQ(machine.device.idle.value, 11);
  EXPECT_EQ(machine.device.compute.value, 100);
  EXPECT_EQ(machine.device.communicate.value, 45);
  EXPECT_EQ(machine.devices, 2);
  EXPECT_EQ(machine.cores, 8);
  EXPECT_THAT(
      machine.source,
      HasSubstr("flops_per_second.float32: measured; median of 3 rounds, -10.0 to +30.0 %"));
  EXPECT_THAT(machine.source, HasSubstr("idle_watts: measured; "));
}

TEST(MeasuredMachine, LeavesOutWhatNobodyMeasured) {
  const DescribedMachine found = described(two_ranks());
  EXPECT_FALSE(found.machine.host || found.machine.node || found.machine.network);
  EXPECT_THAT(found.machine.source, HasSubstr("link.network: not measured; all ranks were on one"));
  EXPECT_THAT(table(found, terminal::Look::plain), HasSubstr("host_watts: not measured; "));
  MeasuredMachine stated = two_ranks();
  stated.network = virtual_time::Link{.latency = Seconds(5e-6), .bytes_per_second = 25e9};
  const DescribedMachine with = described(stated);
  EXPECT_EQ(with.machine.network->bytes_per_second, 25e9);
  EXPECT_EQ(row(with, "link.network").number, "5 µs, 25 GB/s");
  EXPECT_EQ(row(with, "link.network").origin, "stated");
}

TEST(MeasuredMachine, HostsDrawWhatANodeHasBesideItsParts) {
  MeasuredMachine measured = two_ranks();
  for (Drawn& round : measured.busy)
    round.node = DrawnPower{round.parts->watts + base::Watts{70}, "node"};
  EXPECT_EQ(described(measured).machine.host, base::Watts{70});
}

TEST(MeasuredMachine, ItsPowerIsThatOfTheNodeWhereNothingMetersParts) {
  MeasuredMachine measured = two_ranks();
  for (auto* phase : {&measured.idle, &measured.busy, &measured.talks})
    for (Drawn& round : *phase) {
      round.node = round.parts;
      round.modelled = DrawnPower{{1}, "cores"};
      round.parts.reset();
    }
  const DescribedMachine found = described(measured);
  EXPECT_EQ(found.machine.device.compute.value, 100);
  EXPECT_EQ(found.machine.host, base::Watts{0});
  // A meter that said nothing while the machine idled is of no use.
  for (Drawn& round : measured.idle) round.node.reset();
  const DescribedMachine modelled = described(measured);
  EXPECT_EQ(modelled.machine.device.compute.value, 0.5);
  EXPECT_EQ(row(modelled, "compute_watts").origin, "modelled");
  for (Drawn& round : measured.idle) round.modelled.reset();
  EXPECT_THROW(described(measured), base::Error);
}

TEST(MeasuredMachine, IdlesWithNoMoreThanItComputesWith) {
  MeasuredMachine measured = two_ranks();
  measured.idle = parts({300});
  const DescribedMachine found = described(measured);
  EXPECT_EQ(found.machine.device.idle.value, 45);
  EXPECT_THAT(row(found, "idle_watts").how, HasSubstr("other programs were running"));
}

TEST(MeasuredMachine, IsReadAsItWasWritten) {
  MeasuredMachine measured = two_ranks();
  virtual_time::World virtually(
      4, {.ranks_per_node = 2,
          .node = {.latency = Seconds(2e-6), .bytes_per_second = 8e9},
          .network = {.latency = Seconds(4e-5), .bytes_per_second = 1e9, .shared_by = 2}});
  virtually.run([&](comm::Communicator& world) {
    simulate::LinkMeter links(world, 100'000, [&] { return virtually.now(); });
    links.measure();
    if (world.rank() == 0) measured.links = links.times();
  });
  measured.transport = "tls";
  const hardware::Machine written = described(measured).machine;
  const hardware::Machine read = hardware::machine_in(hardware::written(written), "mine.toml");
  EXPECT_EQ(read.name, "mine");
  EXPECT_EQ(read.source, written.source);
  EXPECT_THAT(read.source, HasSubstr("link.network: measured over tls; "));
  EXPECT_EQ(read.flops_per_second, written.flops_per_second);
  EXPECT_EQ(read.device.compute, written.device.compute);
  ASSERT_TRUE(read.node && read.network);
  EXPECT_NEAR(read.node->latency.count(), 2e-6, 2e-8);
  EXPECT_NEAR(*read.network->bytes_per_second, 1e9, 1e7);
  EXPECT_EQ(read.network->shared_by, 2);
}

}  // namespace measured_machine_test
}  // namespace parajoule::trainer

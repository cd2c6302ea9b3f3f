#include "metering/meter/watchdog.h"

#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/meter/observe.h"
#include "metering/meter/sampler.h"
#include "metering/meter/turns.h"
#include "metering/testing/made_up_source.h"
#include "metering/testing/made_up_tree.h"
#include "metering/testing/running_threads.h"

namespace parajoule::meter::watchdog_test {

using base::Seconds;
using testing::HasSubstr;

/// The node has the devices "stuck", with two sources, and "healthy".
class HungDevice : public testing::Test {
 protected:
  ~HungDevice() override {
    hangs = false;
    wait_until([this] { return device->open_calls == 0; });
    EXPECT_EQ(threads_left(threads), 0u);
  }

  std::vector<std::unique_ptr<Source>> sources(energy::Quantity quantity) {
    const auto stuck = [device = device](Seconds now) {
      ++device->open_calls;
      const bool hung = device->hangs;
      device->hung_calls += hung ? 1 : 0;
      wait_until([&] { return !hung || !device->hangs; });
      --device->open_calls;
      return now.count();
    };
    std::vector<std::unique_ptr<Source>> all;
    all.push_back(made_up(energy::described("stuck", quantity), stuck));
    all.push_back(made_up(energy::described("stuck", quantity), stuck));
    all.push_back(made_up(energy::described("healthy", energy::Quantity::power),
                          [device = device](Seconds) { return double(++device->healthy_reads); }));
    return all;
  }

  void start(std::vector<std::unique_ptr<Source>> all) {
    sampler.emplace(std::move(all), Sampler::Options{.hertz = 200,
                                                     .deliver_every = Seconds(0.001),
                                                     .read_timeout = Seconds(0.05)});
  }

  static void wait_until(const std::function<bool()>& condition) {
    while (!condition()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  bool has_failed(std::size_t source) const {
    const auto gap = sampler->snapshot().at(source).gap;
    return gap && gap->detail.starts_with("no answer for");
  }

  const std::vector<std::filesystem::path> threads = threads_before();
  /// The sources share it, because an abandoned thread may outlive the test.
  struct Device {
    std::atomic<bool> hangs = false;
    std::atomic<int> open_calls = 0, hung_calls = 0, healthy_reads = 0;
  };
  const std::shared_ptr<Device> device = std::make_shared<Device>();
  std::atomic<bool>& hangs = device->hangs;
  const std::atomic<int>& hung_calls = device->hung_calls;
  const std::atomic<int>& healthy_reads = device->healthy_reads;
  std::optional<Sampler> sampler;

  void TearDown() override { sampler.reset(); }
};

TEST_F(HungDevice, IsNamedWhileTheOthersGoOnAndIsReadAgainWhenItAnswers) {
  start(sources(energy::Quantity::power));
  hangs = true;
  wait_until([&] { return hung_calls > 0 && has_failed(0) && has_failed(1); });
  wait_until([&, before = healthy_reads.load()] { return healthy_reads > before + 5; });
  EXPECT_THAT(sampler->hung_devices(), testing::Contains("stuck"));
  EXPECT_EQ(hung_calls, 1) << "one thread is enough for a device";
  hangs = false;
  wait_until([&] { return !sampler->snapshot().at(0).gap && sampler->hung_devices().empty(); });
}

TEST_F(HungDevice, DoesNotKeepTheRunFromBeginningOrEnding) {
  hangs = true;
  start(sources(energy::Quantity::power));
  EXPECT_GE(healthy_reads, 1);
  sampler->stop();
  EXPECT_TRUE(has_failed(0));
}

TEST_F(HungDevice, DoesNotKeepTheLastRoundFromTheOthersIfItHasAThreadOfItsOwn) {
  auto all = sources(energy::Quantity::energy);
  read_counters_apart(all, Seconds(0.001));
  start(std::move(all));
  hangs = true;
  wait_until([&] { return hung_calls > 0; });
  const int before = healthy_reads;
  sampler->stop();
  EXPECT_GT(healthy_reads, before);
  hangs = false;
}

TEST_F(HungDevice, StopsNoOtherSlowCounter) {
  auto all = sources(energy::Quantity::energy);
  all.back() = made_up(energy::described("healthy", energy::Quantity::energy),
                       [device = device](Seconds) { return double(++device->healthy_reads); });
  read_counters_apart(all, Seconds(0.001));
  start(std::move(all));
  hangs = true;
  wait_until([&] { return hung_calls > 0; });
  wait_until([&, before = healthy_reads.load()] { return healthy_reads > before + 5; });
  hangs = false;
}

TEST_F(HungDevice, FailsUnderObservationWhileTheOthersAreRead) {
  hangs = true;
  const auto found = observe(sources(energy::Quantity::power), Seconds(0.01));
  EXPECT_THAT(found.at(0).gap.value_or(""), HasSubstr("no answer for"));
  EXPECT_EQ(found.at(1).failed, found.at(1).reads);
  EXPECT_TRUE(found.at(0).hangs && !found.at(2).hangs);
  EXPECT_GE(found.at(2).reads, 2U);
  EXPECT_EQ(found.at(2).failed, 0U);
}

TEST_F(HungDevice, KeepsNoOtherFamilyFromBeingReadNorAJobFromEnding) {
  const MadeUpTree tree;
  const std::filesystem::path zone = "sys/class/powercap/intel-rapl:0";
  tree.zone(zone, "package-0", 1);
  tree.write("dev/ipmi0", "");
  Options options = tree.options();
  options.gpu_timeout = Seconds(0.2);
  options.open_timeout = Seconds(1000);
  options.patience.reset();
  hangs = true;
  options.ipmi = [device = device](const auto&...) -> IpmiOpener::result_type {
    wait_until([&] { return !device->hangs; });
    throw std::runtime_error("too late");
  };
  int looks = 0;
  const Opened opened = open_sources(options, {100, [&] { return ++looks > 20; }});
  const auto is_of_package = [&](const energy::Row& row) {
    return opened.sources.at(row.source)->description().device == "package-0";
  };
  EXPECT_GE(std::ranges::count_if(opened.early_rows, is_of_package), 2);
  EXPECT_THAT(opened.unavailable, testing::Contains(testing::Field(&Unavailable::hangs, true)));
}

TEST_F(HungDevice, IsNamedIfItsFamilyCannotBeOpened) {
  const MadeUpTree tree;
  Options options = tree.options();
  options.open_timeout = Seconds(1);
  const auto released = std::make_shared<std::atomic<bool>>(false);
  tree.write("dev/ipmi0", "");
  options.ipmi = [released](const auto&...) -> IpmiOpener::result_type {
    wait_until([&] { return released->load(); });
    throw std::runtime_error("too late");
  };
  const Opened opened = open_sources(options);
  *released = true;
  const auto missing = std::ranges::find(opened.unavailable, "IPMI DCMI", &Unavailable::what);
  ASSERT_NE(missing, opened.unavailable.end());
  EXPECT_TRUE(missing->hangs);
  EXPECT_THAT(missing->reason, HasSubstr("no answer for 1 s"));
}

}  // namespace parajoule::meter::watchdog_test

#include "analysis/run/gpus.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/measure/merge.h"
#include "metering/measure/series.h"
#include "metering/store/database.h"
#include "metering/store/source_settings.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::gpus_test {

using base::Seconds;
using energy::Quantity;
using testing::ElementsAre;
using enum GpuUser;

/// A source shows `first` in the seconds 0 and 1, and then `later` until second 10.
struct Course {
  double first, later;
};
constexpr Course never{0, 0}, soon{0, 1}, always{1, 1};

struct Signs {
  std::optional<Course> busy = {}, processes = {}, of_job = {}, of_others = {};
};
constexpr Signs own_work{soon, soon, soon, never}, late_neighbour{soon, soon, never, soon},
    early_neighbour{always, always, never, always}, no_work{never, never, never, never};

class LoadGpus : public testing::Test {
 protected:
  energy::Description& add(const std::string& device, Quantity quantity, const char* unit,
                           Course course) {
    courses.push_back(course);
    sources.push_back(
        {{device, "gpu", quantity, unit, energy::Label::measured, unit}, int(sources.size()), 0});
    return sources.back();
  }

  energy::Description& add_meter(const std::string& device, const char* kind, double watts) {
    energy::Description& meter = add(device, Quantity::power, "watts", {watts, watts});
    meter.device_kind = kind;
    return meter;
  }

  /// Adds a GPU of 100 W, and returns its power's source.
  energy::Description& add_gpu(int index, const Signs& signs) {
    const std::string device = fmt::format("GPU {}", index);
    const std::size_t place = sources.size();
    add_meter(device, "gpu", 100).gpu = {"nvidia", "H100", fmt::format("GPU-ab-0{}", index)};
    for (const auto& [unit, course] : {std::pair{"fraction", signs.busy},
                                       {"processes", signs.processes},
                                       {"job_processes", signs.of_job},
                                       {"other_processes", signs.of_others}})
      if (course) add(device, Quantity::utilisation, unit, *course);
    return sources[place];
  }

  /// Writes the sources that were added since the last call.
  std::filesystem::path write() {
    store::Record::Options options = store::options_in(folder);
    options.kind = kind;
    store::Record record(options);
    record.add(store::Example().node);
    record.add(store::Setting{"clock", "1000", "record"});
    for (const store::Setting& setting : store::source_settings(sources)) record.add(setting);
    for (const store::Source& source : std::exchange(sources, {})) {
      record.add(source);
      const auto [first, later] = courses[std::size_t(source.source)];
      for (int at = 0; at <= 10; ++at)
        record.add(std::vector{store::Reading{source.source, Seconds(at), at < 2 ? first : later}});
    }
    courses.clear();
    record.finish(store::State::done);
    return record.path();
  }

  /// Version 1 had the facts of a GPU only in its sources' texts.
  std::filesystem::path write_version_1() {
    auto file = write();
    store::Database(file, {.access = store::Database::Access::write})
        .run("PRAGMA user_version = 1");
    return file;
  }

  std::vector<GpuUser> load(const std::filesystem::path& file) {
    const store::Reader record(file);
    const std::vector<energy::Series> series = measure::series_of(record).at(0);
    const energy::NodeAccount whole = energy::account(series, {Seconds(0), Seconds(10)});
    gpus = load_gpus(record, {0, series, whole, {Seconds(4), Seconds(8)}, ranks});
    account = without_unused_gpus(whole, gpus);
    std::vector<GpuUser> users;
    for (const Gpu& gpu : gpus) users.push_back(gpu.user);
    return users;
  }

  std::vector<GpuUser> users_of(std::initializer_list<Signs> all) {
    for (int index = 0; const Signs& signs : all) add_gpu(index++, signs);
    return load(write());
  }

  double watts() const { return account.totals.measured.value().energy().value / 10; }

  store::TemporaryFolder folder;
  store::Kind kind = store::Kind::measure;
  std::vector<store::Source> sources;
  std::vector<Course> courses;
  std::vector<std::vector<std::string>> ranks;
  std::vector<Gpu> gpus;
  energy::NodeAccount account;
};

TEST_F(LoadGpus, ProcessesTellWhoseEachGpuIs) {
  constexpr Signs only_a_context{never, soon, soon, never}, both{always, always, soon, always},
      hidden_neighbour{soon, never, never, never}, mps_server{soon, always, never, never};
  EXPECT_THAT(users_of({own_work, both, late_neighbour, hidden_neighbour, no_work, only_a_context,
                        mps_server}),
              ElementsAre(job, job, others, others, nobody, nobody, unknown));
  EXPECT_FALSE(gpus[0].shared);
  EXPECT_TRUE(gpus[1].shared);
  EXPECT_DOUBLE_EQ(watts(), 300);
}

TEST_F(LoadGpus, AllCountWithoutAGpuOfTheJobAndInImports) {
  EXPECT_THAT(users_of({early_neighbour, late_neighbour, no_work}), testing::Each(unknown));
  EXPECT_DOUBLE_EQ(watts(), 300);
  kind = store::Kind::import;
  EXPECT_THAT(users_of({own_work, no_work}), ElementsAre(unknown, unknown));
}

TEST_F(LoadGpus, InAPidNamespaceOnlyEarlierWorkIsForeign) {
  ranks = {{"ab-00"}};
  EXPECT_THAT(users_of({late_neighbour, late_neighbour, early_neighbour, no_work}),
              ElementsAre(job, unknown, others, nobody));
  EXPECT_FALSE(gpus[0].shared);
}

TEST_F(LoadGpus, TheRanksNamesDecideOnlyIfAllAreFound) {
  ranks = {{}, {"GPU-ab-00", "AB-02"}};
  EXPECT_THAT(users_of({{}, {}, {}}), ElementsAre(job, nobody, job));
  EXPECT_THAT(gpus[2].ranks, ElementsAre(1));
  ranks[0] = {"ab-0"};
  EXPECT_THAT(users_of({{}, {}, {}}), ElementsAre(job, unknown, job));
}

TEST_F(LoadGpus, AMigInstanceStandsForItsGpu) {
  ranks = {{"cd-01"}, {"MIG-cd-02"}, {"MIG-GPU-ab-00/1/0"}};
  add_gpu(0, {}).gpu->instances = {"MIG-cd-01", "MIG-cd-02"};
  ASSERT_THAT(load(write()), ElementsAre(job));
  EXPECT_THAT(gpus[0].ranks, ElementsAre(0, 1, 2));
}

TEST_F(LoadGpus, TheTrainerSharesAGpuWithAnyFurtherProcess) {
  kind = store::Kind::run;
  ranks = {{"GPU-ab-00"}, {"GPU-ab-01"}};
  ASSERT_THAT(users_of({{soon, always}, {soon, Course{1, 2}}}), ElementsAre(job, job));
  EXPECT_FALSE(gpus[0].shared);
  EXPECT_TRUE(gpus[1].shared);
}

TEST_F(LoadGpus, FiguresDescribeTheLoop) {
  energy::Description& power = add_gpu(0, {Course{0, 0.75}});
  power.limit = 240;
  power.gpu = {.memory_bytes = 8e10, .default_limit = 300, .reserved = true};
  courses[0] = {50, 200};
  add("GPU 0", Quantity::memory, "bytes", {7e10, 2e10});
  add("GPU 0", Quantity::temperature, "celsius", {40, 89});
  add("GPU 0", Quantity::clock, "reasons", {4, 64 + 8});
  add_meter("GPU 0 memory", "gpu", 30).part_of = "GPU 0";
  ASSERT_EQ(load(write()).size(), 1);
  const Gpu& gpu = gpus[0];
  EXPECT_EQ(gpu.sources.size(), 6);
  EXPECT_THAT((std::array{gpu.utilisation, gpu.peak_memory_bytes, gpu.memory_bytes,
                          gpu.peak_celsius, gpu.slowed_by_heat, gpu.slowed_by_limit}),
              ElementsAre(0.75, 2e10, 8e10, 89, 1, 0));
  EXPECT_DOUBLE_EQ(gpu.mean_power.value().value, 200);
  EXPECT_TRUE(gpu.reserved && gpu.has_lowered_limit());
}

TEST_F(LoadGpus, AnEarlierRecordMayNotNameAllGpusOfARank) {
  ranks = {{"ab-00"}};
  for (int index = 0;
       const Signs& signs : {Signs{soon, soon}, {soon, soon}, {soon, always}, {never, never}, {}}) {
    energy::Description& power = add_gpu(index++, signs);
    power.covers =
        fmt::format("{} Tesla (X) 2 ({}), whole board, NVML power", power.device, power.gpu->uuid);
    power.gpu = {};
  }
  ASSERT_THAT(load(write_version_1()), ElementsAre(job, unknown, others, nobody, unknown));
  EXPECT_EQ(gpus[1].model, "Tesla (X) 2");
  EXPECT_TRUE(gpus[1].is_nvidia);
}

TEST_F(LoadGpus, ARankOnASecondAmdDieKeepsTheFirstDiesSensor) {
  ranks = {{"30313233-3435-3637-3839-616263646566"}};
  add_meter("AMD GPU 0", "gpu", 500).covers =
      "AMD GPU 0 MI250X (GPU-a0), package with both its dies";
  add("AMD GPU 0", Quantity::utilisation, "fraction", never);
  add("AMD GPU 1", Quantity::utilisation, "fraction", soon).covers =
      "AMD GPU 1 MI250X (GPU-0123456789abcdef), second die of its package";
  ASSERT_THAT(load(write_version_1()), ElementsAre(nobody, job));
  EXPECT_TRUE(gpus[0].inseparable);
  EXPECT_DOUBLE_EQ(watts(), 500);
}

TEST_F(LoadGpus, AModuleCountsIfOneOfItsGpusDoes) {
  for (const int index : {0, 1, 2, 3}) {
    energy::Description& power = add_gpu(index, index == 1 ? own_work : no_work);
    power.part_of = power.gpu->metered_by = fmt::format("module {}", index / 2);
  }
  add_meter("module 0", "platform", 400);
  add_meter("module 1", "platform", 300);
  ASSERT_THAT(load(write()), ElementsAre(nobody, job, nobody, nobody));
  EXPECT_TRUE(gpus[0].inseparable);
  EXPECT_FALSE(gpus[2].inseparable);
  EXPECT_DOUBLE_EQ(watts(), 400);
}

TEST_F(LoadGpus, ThePlatformsCounterIsNotDivided) {
  add_meter("platform", "platform", 350);
  add_gpu(0, own_work).part_of = "platform";
  add_gpu(1, no_work).part_of = "platform";
  ASSERT_THAT(load(write()), ElementsAre(job, nobody));
  EXPECT_TRUE(gpus[1].inseparable);
  EXPECT_DOUBLE_EQ(watts(), 350);
}

TEST_F(LoadGpus, ANodesOwnMeterAddsNoGpusAndKeepsItsRemainder) {
  add_meter("node", "node", 500);
  add_meter("node accelerator 0", "gpu", 110).part_of = "node";
  EXPECT_THAT(users_of({own_work, no_work}), ElementsAre(job, nobody));
  EXPECT_DOUBLE_EQ(watts(), 100);
  EXPECT_DOUBLE_EQ(account.wholes.at(0).remainder.value().value, 3000);
}

TEST_F(LoadGpus, MergedCommandsOfOneNodeAreOneJob) {
  std::vector<std::filesystem::path> parts;
  for (const int own : {0, 1}) {
    for (const int index : {0, 1, 2}) add_gpu(index, index == own ? own_work : late_neighbour);
    parts.push_back(write());
  }
  ASSERT_THAT(load(measure::merge(parts, folder.path()).value()), ElementsAre(job, job, others));
  EXPECT_FALSE(gpus[0].shared || gpus[1].shared);
  EXPECT_EQ(gpus[2].uuid, "GPU-ab-02");
}

}  // namespace parajoule::run::gpus_test

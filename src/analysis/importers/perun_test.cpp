// test/records/perun_0.9.1.hdf5 was made by perun 0.9.1 itself: its tree, its processing and its
// export of made-up readings. A counter shows 1000, 1100, 1200, 0, 1300, 1400 J once a second, for
// the read at 3 s failed: perun tells 262,543 J.

#include "analysis/importers/perun.h"

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"
#include "metering/testing/test_record.h"
#include "where/HDF5_STUB.h"
#include "where/PARAJOULE_SOURCE.h"

namespace parajoule::importers {
namespace perun_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;
using testing::SizeIs;

const std::filesystem::path recorded =
    std::filesystem::path(PARAJOULE_SOURCE) / "test" / "records" / "perun_0.9.1.hdf5";

int source_of(const OldRun& run, std::string_view device) {
  for (const store::Source& source : run.sources)
    if (source.device == device) return source.source;
  return -1;
}

class PerunFile : public testing::Test {
 protected:
  PerunFile() : imported(read(recorded, 0)), run(imported.file.runs.at(0)) {}
  Imported imported;
  const OldRun& run;
};

TEST_F(PerunFile, IsTheRunThatPerunTells) {
  EXPECT_EQ(imported.format->name, "perun");
  EXPECT_THAT(imported.file.runs, SizeIs(1));
  EXPECT_THAT(imported.file.bad, SizeIs(0));
  EXPECT_EQ(run.name, "resnet");
  EXPECT_EQ(run.started_utc, "2025-11-30T10:11:12.250Z");
  EXPECT_EQ(run.nodes.at(0).host, "n01");
  EXPECT_EQ(setting_of(run, "devices"), "1");
  ASSERT_THAT(run.phases, SizeIs(2));
  EXPECT_EQ(run.phases[1].name, "train");
  EXPECT_EQ(run.phases[1].end, base::Seconds(4));
}

TEST_F(PerunFile, HasPerunsOwnEnergies) {
  const std::pair<const char*, double> told[] = {
      {"cpu_0_package-0", 262543}, {"ram_0_dram", 20}, {"CUDA:0_POWER", 1281.5625}};
  for (const auto& [device, joules] : told)
    EXPECT_NEAR(theirs_of(run, source_of(run, device)) / joules, 1, 1e-6) << device;
  EXPECT_NEAR(theirs_of(run) / 263844.5625, 1, 1e-6);
  for (const Theirs& theirs : run.theirs)
    EXPECT_NEAR(theirs.told->value / theirs.energy->value, 1, 1e-6);
}

TEST_F(PerunFile, HasAGapWhereAReadFailed) {
  const int package = source_of(run, "cpu_0_package-0"), gpu = source_of(run, "CUDA:0_POWER");
  EXPECT_THAT(values_of(run, package), ElementsAre(Pair(0, 1000), Pair(1, 1100), Pair(2, 1200),
                                                   Pair(4, 1300), Pair(5, 1400)));
  EXPECT_THAT(gaps_of(run, package), ElementsAre(HasSubstr("failed: perun has 0 here")));
  EXPECT_THAT(gaps_of(run, gpu), SizeIs(1));
  EXPECT_THAT(values_of(run, gpu), SizeIs(5));
}

TEST(PerunNumbers, OfACounterThatPassesItsRange) {
  // 10 J a second; the range of 100 J is passed once: 90, 0 (a true zero would be 100), 10
  const std::vector<double> seconds = {0, 1, 2}, counter = {80e6, 90e6, 0};
  const auto powers = perun_powers(counter, seconds, 100e6, 1e-6);
  ASSERT_THAT(powers, SizeIs(3));
  for (const double power : powers) EXPECT_NEAR(power, 10, 1e-5);
  EXPECT_NEAR(perun_energy(powers, seconds), 20, 1e-5);
}

TEST(PerunNumbers, FilesThatAreNoneAreRefused) {
  const store::TemporaryFolder folder;
  const auto file = folder.path() / "cut.hdf5";
  std::ifstream whole(recorded, std::ios::binary);
  std::string bytes(2000, '\0');
  whole.read(bytes.data(), std::streamsize(bytes.size()));
  std::ofstream(file, std::ios::binary) << bytes;
  try {
    read(file, 0);
    ADD_FAILURE();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_THAT(error.what(), HasSubstr("cut.hdf5"));
  }
}

/// What perun 1.0.0 wrote with a run id, an overhead of 200 W a node and a PUE of 1.5:
/// (318.1366 J + 15.9068 J + 200 W * 3.1500 s) * 1.5 = 1446.08 J. The second run began after the
/// first one.
const std::string with_extras = std::string("train type=#1\n nodes\n") +
                                "  1234567 type=#2 execution_dt=2025-12-22T19:51:03.194" +
                                " post-processing.pue=1.5 post-processing.power_overhead=200.0" +
                                R"(
   nodes
    0 type=#3
     metrics
      ENERGY value=#1446.0758
      RUNTIME value=#3.1500354
     nodes
      vm type=#4
       metrics
        RUNTIME value=#3.1500354
       nodes
        cpu type=#5
         nodes
          cpu_0_package-0 type=#6 device_type=cpu
           raw_data
            timesteps unit=s mag=#1 : 0 1.0040377 2.0041933 3.0240104 3.1500354
            values unit=W mag=#1 : 101.56423 101.56423 101.73373 100.28746 81.98008
            alt_values unit=J mag=#1e-6 : 2902993798 3004968118 3106717681 3208992552 3219324088
        ram type=#5
         nodes
          ram_0_dram type=#6 device_type=ram
           raw_data
            timesteps unit=s mag=#1 : 0 1.0040377 2.0041933 3.0240104 3.1500354
            values unit=W mag=#1 : 5.0782113 5.0782113 5.0866876 5.0143723 4.0990057
            alt_values unit=J mag=#1e-6 : 100149689 105248405 110335884 115449627 115966204
    1 type=#3
     nodes
      vm type=#4
       nodes
        gpu type=#5
         nodes
          CUDA:0_POWER type=#6 device_type=gpu
           raw_data
            timesteps unit=s mag=#1 : 0 1
            values unit=W mag=#1 : 100 100
)";

OldFile read_tree(const std::string& tree, double zone = 0) {
  const store::TemporaryFolder folder;
  const std::string file = folder.path() / "old.hdf5";
  std::ofstream(file) << tree;
  return perun_of(open_hdf5(file, HDF5_STUB), {.bytes = {}, .path = file, .zone = zone});
}

TEST(PerunExtras, AreInPerunsEnergyAndNotInOurs) {
  const OldFile file = read_tree(with_extras);
  ASSERT_THAT(file.runs, SizeIs(2));
  const OldRun& run = file.runs[0];
  EXPECT_NEAR(theirs_of(run), 1446.0758, 0.001);
  EXPECT_NEAR(run.theirs.back().told->value, 1446.0758, 1e-9);
  EXPECT_NEAR(values_of(run, 0).back().second - values_of(run, 0).front().second, 316.330, 0.001);
  EXPECT_THAT(run.notes.at(0).text,
              HasSubstr("an overhead of 200 W for each node and a PUE of 1.5"));
}

TEST(PerunExtras, TheTimeStandsWithTheRunsWhateverTheyAreCalled) {
  const OldFile file = read_tree(with_extras, 3600);
  EXPECT_EQ(file.runs.at(0).started_utc, "2025-12-22T18:51:03.194Z");
  EXPECT_EQ(file.runs.at(1).started_utc, "2025-12-22T18:51:06.344Z");
}

TEST(PerunRounds, InWhichTheScriptFailedAreFailedRuns) {
  std::string tree = with_extras;
  const OldFile file = read_tree(tree.replace(tree.find("1 type=#3"), 1, "failed"));
  EXPECT_EQ(file.runs.at(0).state, store::State::done);
  EXPECT_EQ(file.runs.at(1).state, store::State::failed);
}

TEST(PerunSensors, HaveAnErrorEach) {
  const OldFile file = read_tree(with_extras);
  ASSERT_FALSE(file.runs.at(0).sources.empty());
  for (const OldRun& run : file.runs)
    for (const store::Source& source : run.sources)
      EXPECT_GT(source.bias_relative.value_or(0), 0) << source.device;
}

/// What is said of a tree that cannot be read.
std::string said_of(const std::string& tree) {
  try {
    read_tree(tree);
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return error.what();
  }
  return "";
}

TEST(PerunFiles, ThatBringTheLibraryDownAreToldInALine) {
  EXPECT_THAT(
      said_of("a\n crash\n"),
      HasSubstr("old.hdf5: is damaged: the HDF5 library crashed (Aborted) while reading it"));
}

TEST(PerunFiles, ThatLeadInCirclesAreToldInALine) {
  std::string tree;
  for (int depth = 0; depth < 50; ++depth) tree += std::string(std::size_t(depth), ' ') + "a\n";
  EXPECT_THAT(said_of(tree), HasSubstr("old.hdf5: its links form a loop"));
}

TEST(PerunFiles, OfOthersAreToldFromPeruns) {
  EXPECT_THAT(said_of("a type=#1\n"), HasSubstr("not one of perun with a run in it"));
}

}  // namespace perun_test
}  // namespace parajoule::importers

#include "metering/lines/region_files.h"

#include <cstdlib>
#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "metering/measure/intake.h"
#include "metering/store/live_tables.h"
#include "metering/testing/test_record.h"

namespace parajoule::measure {
namespace region_files_test {

using base::Seconds;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

store::Phase region(std::string name, double begin, double end) {
  return {.rank = 3, .name = std::move(name), .begin = Seconds(begin), .end = Seconds(end)};
}

/// Returns all that the files hold at the end of a command.
store::Record::Collected last_rows(const lines::RegionFiles& files, double origin = 0) {
  return Intake({.folder = files.folder(), .origin = Seconds(origin)}).collect(Seconds(5), true);
}

auto note_with(const char* text) {
  return testing::Field(&store::Note::text, testing::HasSubstr(text));
}

TEST(Regions, ARankTakesBackItsPhases) {
  const lines::ToldRegions told = lines::regions_in(
      "R 0 -\nP 1 2 forward\nP 2 3 inference\nX 2\nP 2 3 evaluation\n", 0, Seconds(99));
  EXPECT_THAT(told.phases, testing::ElementsAre(testing::Field(&store::Phase::name, "forward"),
                                                testing::Field(&store::Phase::name, "evaluation")));
  EXPECT_EQ(told.replaced_since, Seconds(2));
}

TEST(Regions, PhasesThatAreClosedStayAndAreNotCountedAgain) {
  store::LiveTables tables(store::Kind::measure, Seconds(3600), 1000);
  const std::vector<store::Setting> settings = {{"process.0.rank", "0", "found"}};
  tables.describe({}, settings);
  const auto add = [&](const char* name, int from, int to, bool has_steps) {
    store::TimedRows rows;
    for (int second = from; second < to; ++second) {
      rows.phases.push_back({0, name, Seconds(second), Seconds(second + 1)});
      if (has_steps) rows.steps.push_back({0, second, Seconds(second + 1), 8, 0, 0, {}});
    }
    tables.add(std::move(rows), Seconds(to));
  };
  add("inference", 0, 140, true);
  tables.take_back_phases(0, Seconds(100));
  add("evaluation", 100, 140, false);
  const std::vector<store::Phase>& open = tables.open_rows().phases;
  ASSERT_EQ(open.size(), 20);
  EXPECT_EQ(open.front(), (store::Phase{0, "evaluation", Seconds(120), Seconds(121)}));
}

TEST(Regions, NestAndOverlap) {
  const lines::ToldRegions told = lines::regions_in(
      "B 1 10.5 outer\nB 2 11.25 inner\nE 2 12.000000001\nB 7 12 inner\nE 1 13\nE 7 14\n", 3,
      Seconds(99));
  EXPECT_THAT(told.phases,
              ElementsAre(region("outer", 10.5, 13), region("inner", 11.25, 12.000000001),
                          region("inner", 12, 14)));
  EXPECT_EQ(told.open, 0);
  EXPECT_EQ(told.misread, 0);
}

TEST(Regions, NamesHoldAnyBytes) {
  const lines::ToldRegions told =
      lines::regions_in("B 1 1 a b%0A%25%2c%FF%zz%4\nE 1 2\n", 3, Seconds(9));
  EXPECT_THAT(told.phases, ElementsAre(region("a b\n%,\xff%zz%4", 1, 2)));
}

TEST(Regions, OfAProcessThatDiedEndWithTheCommand) {
  const lines::ToldRegions told =
      lines::regions_in("B 1 1 a\nB 2 2 b\nE 2 3\nE 1 4", 3, Seconds(9));
  EXPECT_THAT(told.phases, ElementsAre(region("a", 1, 9), region("b", 2, 3)));
  EXPECT_EQ(told.open, 1) << "the last line is torn";
  EXPECT_EQ(told.misread, 0);
}

TEST(Regions, NonsenseIsCounted) {
  const lines::ToldRegions told = lines::regions_in(
      "\nB\nB 1\nB 1 x name\nE 5 1\nX 1 2\nB 1 nan n\nB 1 1e5 n\nB 1 2 n\nE 1 1\n", 3, Seconds(9));
  EXPECT_THAT(told.phases, ElementsAre(region("n", 2, 9))) << "none ends before it begins";
  EXPECT_EQ(told.misread, 9);
}

TEST(Regions, ATrainingHasLinesOfItsOwn) {
  const lines::ToldRegions told = lines::regions_in(
      "R 5 GPU-aa\nP 1 2.5 forward\nP 2.5 3 update\nS 3 64 0.25\nS 4 0 0\n"
      "P 2 1 backward\nP 2 3\nS 5 -1 0\nS 5 1\nR x -\n",
      3, Seconds(99));
  EXPECT_THAT(told.phases, ElementsAre(region("forward", 1, 2.5), region("update", 2.5, 3)));
  ASSERT_THAT(told.steps, SizeIs(2));
  EXPECT_EQ(told.steps[0].seconds, Seconds(3));
  EXPECT_EQ(told.steps[0].samples, 64);
  EXPECT_EQ(told.steps[0].waited, Seconds(0.25));
  EXPECT_EQ(told.steps[1].step, 1);
  EXPECT_EQ(told.trains, 5);
  EXPECT_EQ(told.gpu, "GPU-aa");
  EXPECT_EQ(told.misread, 5);
}

TEST(RegionFiles, ThoseOfRanksComeFirstAndInTheirOrder) {
  lines::RegionFiles files = lines::RegionFiles::make();
  const std::filesystem::path folder = files.environment().at("PARAJOULE_REGIONS");
  std::ofstream(folder / "1") << "B 1 1 a\nE 1 2\n";
  std::ofstream(folder / "2") << "R 1 aa 4\nP 1 2 forward\nS 2 8 0\n";
  std::ofstream(folder / "3") << "R 0 -\nP 1 2 backward\nS 2 8 0\nS 3 8 0\n";
  std::filesystem::create_directory(folder / "4");
  store::Record::Collected rows = last_rows(files);
  std::vector<store::Phase>& phases = rows.phases;
  std::ranges::sort(phases, {}, &store::Phase::rank);
  ASSERT_THAT(phases, SizeIs(3));
  EXPECT_EQ(phases[0].name, "backward");
  EXPECT_EQ(phases[2].name, "a");
  EXPECT_EQ(phases[2].rank, 2);
  EXPECT_THAT(rows.steps, SizeIs(3));
  EXPECT_THAT(rows.settings, ElementsAre(store::Setting{"processes", "0-2", "found"},
                                         store::Setting{"process.0.rank", "0", "found"},
                                         store::Setting{"process.0.stepped", "2 3", "found"},
                                         store::Setting{"process.1.rank", "1", "found"},
                                         store::Setting{"process.1.ranks", "4", "found"},
                                         store::Setting{"process.1.gpu", "aa", "found"},
                                         store::Setting{"process.1.stepped", "2 2", "found"}));
  EXPECT_THAT(rows.notes, IsEmpty());
}

TEST(RegionFiles, AreReadByProcessAndGoWithTheirOwner) {
  std::filesystem::path folder;
  {
    lines::RegionFiles files = lines::RegionFiles::make();
    folder = files.environment().at("PARAJOULE_REGIONS");
    const auto start = std::chrono::steady_clock::now() - std::chrono::seconds(5);
    const double origin = Seconds(start.time_since_epoch()).count();
    std::ofstream(folder / "12") << std::fixed << "B 1 " << origin + 1 << " a\nE 1 " << origin + 2
                                 << "\n";
    std::ofstream(folder / "7") << std::fixed << "B 1 " << origin + 3 << " b\n";
    const store::Record::Collected rows = last_rows(files, origin);
    const std::vector<store::Phase>& phases = rows.phases;
    ASSERT_THAT(phases, SizeIs(2));
    EXPECT_NE(phases[0].rank, phases[1].rank);
    EXPECT_NEAR(phases[0].begin.count(), 1, 1e-5);
    EXPECT_NEAR(phases[0].end.count(), 2, 1e-5);
    EXPECT_GE(phases[1].end.count(), 5);
    EXPECT_THAT(rows.notes, SizeIs(1));
  }
  EXPECT_FALSE(std::filesystem::exists(folder));
}

TEST(RegionFiles, OfAnotherKindAreToldAndNotWaitedFor) {
  lines::RegionFiles files = lines::RegionFiles::make();
  const std::filesystem::path folder = files.environment().at("PARAJOULE_REGIONS");
  ASSERT_EQ(mkfifo((folder / "1").c_str(), 0600), 0);
  std::filesystem::create_symlink("/dev/zero", folder / "2");
  std::ofstream(folder / "3") << "B 1 1 a\nE 1 2\n";
  const store::Record::Collected rows = last_rows(files);
  EXPECT_THAT(rows.phases, SizeIs(1));
  EXPECT_THAT(rows.notes,
              ElementsAre(note_with("not a regular file"), note_with("it is a symbolic link")));
}

TEST(RegionFiles, OfAnOwnerThatWasKilledGoWithTheNext) {
  const store::TemporaryFolder memory;
  const lines::RegionFiles living = lines::RegionFiles::make(memory.path());
  const pid_t owner = fork();
  if (owner == 0) {
    const lines::RegionFiles files = lines::RegionFiles::make(memory.path());
    kill(getpid(), SIGKILL);
  }
  waitpid(owner, nullptr, 0);
  EXPECT_THAT(memory.names(), SizeIs(2));
  const lines::RegionFiles next = lines::RegionFiles::make(memory.path());
  EXPECT_THAT(memory.names(), SizeIs(2));
  EXPECT_TRUE(std::filesystem::exists(living.environment().at("PARAJOULE_REGIONS")));
}

TEST(Intake, WarnsOfAWriterThatHadNoRoomForItsWarning) {
  const lines::RegionFiles files = lines::RegionFiles::make();
  std::ofstream(files.folder() / "mine").close();
  EXPECT_THAT(last_rows(files).notes, IsEmpty());
  std::ofstream(files.folder() / "dropped").close();
  EXPECT_THAT(last_rows(files).notes, ElementsAre(note_with("was full")));
}

TEST(Intake, FreesWhatItHasReadAndTheFileOfAnEndedProcess) {
  const lines::RegionFiles files = lines::RegionFiles::make();
  Intake intake({.folder = files.folder()});
  const auto name = files.folder() / "rank";
  base::Descriptor file(open(name.c_str(), O_CREAT | O_WRONLY | O_APPEND, 0600));
  flock(file, LOCK_SH);
  std::string lines = "R 0 -\nF locked 1\n";
  for (int step = 0; step < 10'000; ++step) lines += fmt::format("S {}.000000 8 0.000000\n", step);
  base::write_all(file, lines + "S 10000 ");
  EXPECT_THAT(intake.collect(Seconds(1), false).steps, SizeIs(10'000));
  struct stat about{};
  fstat(file, &about);
  EXPECT_LE(512 * about.st_blocks, getpagesize());
  base::write_all(file, "3 0\n");
  EXPECT_EQ(intake.collect(Seconds(2), false).steps.at(0).samples, 3)
      << "the torn line is whole now";
  EXPECT_TRUE(std::filesystem::exists(name));
  file.close();
  EXPECT_THAT(intake.collect(Seconds(3), false).settings,
              ElementsAre(store::Setting{"process.0.end_seconds", "3", "found"}));
  EXPECT_FALSE(std::filesystem::exists(name));
}

TEST(Intake, SumsBecomeStepsABoundedNumberAtATime) {
  const lines::RegionFiles files = lines::RegionFiles::make();
  std::ofstream(files.folder() / "rank") << "R 0 -\nM 0 70 70000 560003 7 5000000000\n";
  Intake intake({.folder = files.folder()});
  const auto first = intake.collect(Seconds(99), true), second = intake.collect(Seconds(99), true);
  EXPECT_TRUE(first.has_more && !second.has_more);
  EXPECT_THAT(first.notes, ElementsAre(note_with("estimated times")));
  EXPECT_THAT(first.settings,
              testing::Contains(store::Setting{"process.0.tokens", "5000000000", "found"}));
  std::int64_t samples = 0;
  for (const auto* rows : {&first, &second})
    for (const store::Step& step : rows->steps) samples += step.samples;
  EXPECT_EQ(samples, 560'003);
  EXPECT_EQ(std::pair(second.steps.back().step, second.steps.back().seconds),
            std::pair(std::int64_t(69'999), Seconds(70)));
}

TEST(RegionFiles, WithoutAFolderThereAreNone) {
  lines::RegionFiles files;
  EXPECT_THAT(files.environment(), IsEmpty());
  EXPECT_THAT(last_rows(files).phases, IsEmpty());
}

}  // namespace region_files_test
}  // namespace parajoule::measure

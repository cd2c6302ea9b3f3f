#include "runs/study/runs.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::study {
namespace runs_test {

namespace fs = std::filesystem;
using store::TemporaryFolder;

Run run(const std::string& ranks) {
  return {.study = "small",
          .point = {.set = {{"ranks", ranks}}, .series = {"a", "b"}},
          .set = {{"steps", "3"}, {"ranks", ranks}},
          .settings = {{"ranks", {ranks, false}}, {"seed", {"0", true}}},
          .repeat = 2};
}

fs::path record_in(const fs::path& folder, store::State state) {
  store::Record record({.folder = folder, .name = "small", .version = "1", .command = "x"});
  record.finish(state);
  return record.path();
}

TEST(Runs, ComeBackAsTheyWereKept) {
  const TemporaryFolder folder;
  study::Run first = run("1"), second = run("2");
  keep(first, folder.path(), "epochs = 1\n");
  keep(second, folder.path(), "epochs = 1\n");
  EXPECT_EQ(second.folder.filename(), "0002");
  second.point.series = {"c"};
  keep_again(second);
  const auto runs = runs_in(folder.path());
  ASSERT_EQ(runs.size(), 2u);
  EXPECT_EQ(runs[0].point.set, first.point.set);
  EXPECT_EQ(runs[0].set, first.set);
  EXPECT_EQ(runs[0].settings, first.settings);
  EXPECT_EQ(runs[0].repeat, 2);
  EXPECT_EQ(runs[1].point.series, std::vector<std::string>{"c"});
  EXPECT_FALSE(runs[0].record);
}

TEST(Runs, AreDoneWhenARecordSaysSo) {
  const TemporaryFolder folder;
  study::Run one = run("1");
  keep(one, folder.path(), "");
  record_in(one.folder, store::State::stopped);
  record_in(one.folder, store::State::failed);
  std::ofstream(one.folder / "20261221T000000-small-abcdefgh.db") << "no record";
  EXPECT_FALSE(done_record(one.folder));
  const fs::path done = record_in(one.folder, store::State::done);
  EXPECT_EQ(done_record(one.folder)->filename(), done.filename());
}

TEST(Runs, ThatWereHalfMadeAreMadeAgain) {
  const TemporaryFolder folder;
  fs::create_directories(folder.path() / "runs" / "begun");
  std::ofstream(folder.path() / "runs" / "begun" / "run.json") << "{";
  EXPECT_TRUE(runs_in(folder.path()).empty());
  study::Run one = run("1");
  keep(one, folder.path(), "");
  EXPECT_EQ(runs_in(folder.path()).size(), 1u);
}

TEST(Runs, WithoutTheirFileAreRefusedInOneLine) {
  const TemporaryFolder folder;
  study::Run one = run("1");
  keep(one, folder.path(), "");
  const auto told = [&]() -> std::string {
    try {
      runs_in(folder.path());
    } catch (const base::Error& error) {
      return error.what();
    }
    return {};
  };
  std::ofstream(one.folder / "run.json") << "{}";
  EXPECT_THAT(told(), testing::HasSubstr("move its folder away"));
  fs::remove(one.folder / "run.json");
  EXPECT_THAT(told(), testing::HasSubstr("move its folder away"));
}

}  // namespace runs_test
}  // namespace parajoule::study

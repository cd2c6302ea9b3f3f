#include "runs/launch/run_folder.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/error.h"
#include "runs/launch/notes.h"

namespace parajoule::launch {
namespace run_folder_test {

namespace fs = std::filesystem;

class RunFolders : public testing::Test {
 protected:
  void SetUp() override {
    root_ = fs::path(testing::TempDir()) / ("runs" + std::to_string(getpid()));
    fs::create_directories(root_);
  }
  void TearDown() override { fs::remove_all(root_); }

  RunFolder choose(const std::string& settings, Begin begin = Begin::resume_if_possible) {
    return choose_run_folder(root_, {.name = "my run/\xff", .settings = settings}, begin);
  }

  /// The folder of a run that was stopped after its first checkpoint.
  fs::path stop(const std::string& settings) {
    const fs::path folder = choose(settings, Begin::afresh).path;
    std::ofstream(folder / "3.ckpt") << "weights";
    return folder;
  }

  fs::path root_;
};

TEST_F(RunFolders, TheSameExperimentGoesOnWhereItWas) {
  const RunFolder first = choose("seed = 1\n");
  EXPECT_FALSE(first.begun_before);
  const RunFolder again = choose("seed = 1\n");
  EXPECT_TRUE(again.begun_before);
  EXPECT_EQ(again.path, first.path);
}

TEST_F(RunFolders, AnotherExperimentDoesNot) {
  EXPECT_NE(choose("seed = 1\n").path, choose("seed = 2\n").path);
}

TEST_F(RunFolders, NamesThatGiveOneFileNameStayApart) {
  const std::string start(60, 'a');
  for (const auto& [name, other] : std::vector<std::pair<std::string, std::string>>{
           {"基线", "改进"}, {"lr 1", "lr-1"}, {start + "1", start + "2"}}) {
    const RunIdentity identity{.name = name, .settings = "name = " + name + "\n"};
    const fs::path folder = choose_run_folder(root_, identity, Begin::afresh).path;
    EXPECT_EQ(runs_of(name, root_), std::vector{folder});
    EXPECT_TRUE(runs_of(other, root_).empty()) << other;
  }
}

TEST_F(RunFolders, AnIdentityWithoutAnySettingIsDamaged) {
  const fs::path folder = stop("seed = 1\n");
  std::ofstream(folder / "experiment") << "notes of somebody\n";
  EXPECT_THROW(defaults_of(folder), base::Error);
}

TEST_F(RunFolders, KeepsTheDefaultsWithWhichItBegan) {
  const base::SettingTexts defaults = {{"sgd.momentum", "0"}, {"start_from", ""}};
  const RunIdentity identity{.name = "run", .settings = "seed = 1\n", .defaults = defaults};
  const RunFolder folder = choose_run_folder(root_, identity, Begin::afresh);
  EXPECT_EQ(defaults_of(folder.path), defaults);
  EXPECT_TRUE(same_run(folder.path, {.name = "run", .settings = "seed = 1\n"}));
}

TEST_F(RunFolders, OneOfVersion1HasTodaysKeysAndTheDefaultsOfItsTime) {
  const RunFolder folder = choose("seed = 1\n");
  std::ofstream(folder.path / "experiment") << "strategy = local_sgd\nallreduce = ring\n";
  EXPECT_EQ(setting_of(folder.path, "method"), "local_sgd");
  EXPECT_EQ(setting_of(folder.path, "allreduce"), "ring");
  EXPECT_EQ(setting_of(folder.path, "load_balancing"), "fixed");
  EXPECT_EQ(defaults_of(folder.path).at("device"), "cpu");
}

TEST_F(RunFolders, OneThatCameToItsEndBeginsAnew) {
  const RunFolder first = choose("seed = 1\n");
  OwnNote(notes_in(first.path), 0).ended();
  const RunFolder second = choose("seed = 1\n");
  EXPECT_NE(second.path, first.path);
  EXPECT_EQ(second.remark,
            "training again: this experiment has been trained before, its weights are in " +
                first.path.string());
}

TEST_F(RunFolders, OneThatStoppedGoesOn) {
  const RunFolder first = choose("seed = 1\n");
  OwnNote(notes_in(first.path), 0).stopped("after step 3");
  EXPECT_EQ(choose("seed = 1\n").path, first.path);
}

TEST_F(RunFolders, OneThatCouldNotBeginIsRemoved) {
  const RunFolder first = choose("seed = 1\n");
  OwnNote(notes_in(first.path), 0).stopped("no memory");
  ASSERT_TRUE(RunLock::take(first.path));
  remove_if_nothing_began(first.path);
  EXPECT_FALSE(fs::exists(first.path));
  EXPECT_FALSE(choose("seed = 1\n").begun_before);
}

TEST_F(RunFolders, OneWithACheckpointIsKept) {
  const RunFolder first = choose("seed = 1\n");
  std::ofstream(first.path / "3.ckpt") << "weights";
  remove_if_nothing_began(first.path);
  EXPECT_TRUE(fs::exists(first.path / "3.ckpt"));
  EXPECT_TRUE(choose("seed = 1\n").begun_before);
}

TEST_F(RunFolders, TwoAtOnceGetAFolderEach) {
  const RunFolder first = choose("seed = 1\n");
  const auto lock = RunLock::take(first.path);
  ASSERT_TRUE(lock);
  EXPECT_FALSE(RunLock::take(first.path));
  const RunFolder second = choose("seed = 1\n");
  EXPECT_NE(second.path, first.path);
  EXPECT_EQ(second.remark, "starting from scratch: the same experiment is still training in " +
                               first.path.string());
}

TEST_F(RunFolders, OneThatLeftNoCheckpointIsToldHowToGetSome) {
  const RunFolder first = choose("seed = 1\n");
  EXPECT_EQ(first.remark, "");
  EXPECT_THAT(choose("seed = 1\n").remark, testing::HasSubstr("checkpoint_every_steps"));
  std::ofstream(first.path / "3.ckpt") << "weights";
  EXPECT_EQ(choose("seed = 1\n").remark, "");
}

TEST_F(RunFolders, OneThatWasKilledIsToldWhatIsLeft) {
  const fs::path folder = choose("seed = 1\n").path;
  EXPECT_THAT(killed_text(folder), testing::HasSubstr("there is no checkpoint yet"));
  std::ofstream(folder / "3.ckpt") << "weights";
  EXPECT_THAT(killed_text(folder), testing::EndsWith((folder / "3.ckpt").string()));
}

TEST_F(RunFolders, ALockEndsWithItsHolder) {
  const RunFolder first = choose("seed = 1\n");
  {
    const auto lock = RunLock::take(first.path);
  }
  EXPECT_TRUE(RunLock::take(first.path));
}

TEST_F(RunFolders, AfreshMeansAfresh) {
  const RunFolder first = choose("seed = 1\n");
  EXPECT_NE(choose("seed = 1\n", Begin::afresh).path, first.path);
}

TEST_F(RunFolders, AChangedExperimentIsToldWhatKeepsItFromGoingOn) {
  stop("epochs = 3\nseed = 1\n");
  EXPECT_EQ(choose("epochs = 3\nseed = 2\n", Begin::afresh).remark, "");
  fs::remove_all(root_);
  const fs::path again = stop("epochs = 3\nseed = 1\n");
  EXPECT_EQ(choose("epochs = 3\nseed = 2\n").remark,
            "starting from scratch: the unfinished run in " + again.string() +
                " has seed = 1, this one seed = 2; to resume it, stop this "
                "one and start again with --set seed=1");
  fs::remove_all(root_);
  stop("seed = 1\n");
  EXPECT_THAT(choose("seed = 1\nsteps = 2\n").remark,
              testing::EndsWith("start again without `steps`"));
  fs::remove_all(root_);
  stop("images.ground_truth = \n");
  EXPECT_THAT(choose("images.ground_truth = val.txt\n").remark,
              testing::HasSubstr("has no `images.ground_truth`, this one images.ground_truth = "
                                 "val.txt; to resume it, stop this one and start again without "
                                 "`images.ground_truth`"));
  fs::remove_all(root_);
  stop("global_batch_size = 8\n");
  EXPECT_THAT(choose("global_batch_size = 16\n").remark,
              testing::EndsWith("without `local_batch_size`, with --set global_batch_size=8"));
}

TEST_F(RunFolders, AllThatKeepsAnExperimentFromGoingOnIsTold) {
  const fs::path first = stop(
      "epochs = 3\nlearning_rate = 0.1\nseed = 1\nset.folder = my files\nmethod = "
      "synchronous\n");
  const std::string other =
      "epochs = 4\nlearning_rate = 0.2\nlocal_sgd.period = 8\nseed = 2\nset.folder = "
      "files\nmethod = local_sgd\n";
  const std::string said =
      "the unfinished run in " + first.string() +
      " differs in 5 settings; to resume it, stop this one and start again with --set epochs=3 "
      "--set learning_rate=0.1 --set method=synchronous --set seed=1 --set 'set.folder=my files'";
  EXPECT_EQ(choose(other).remark, "starting from scratch: " + said);
  // That start left nothing to go on from: the advice stays.
  EXPECT_EQ(choose("steps = 1\n" + other).remark.find(first.string()) != std::string::npos, true);
}

TEST_F(RunFolders, ARunWithAnUnreadableIdentityDoesNotBeginAnew) {
  const fs::path file = stop("seed = 1\n") / "experiment";
  for (const auto& [text, flaw] : {std::pair("version = 3\nseed = 1\n", "has version 3"),
                                   {"version = 2\nseed = ", "is damaged"},
                                   {"", "is damaged"}}) {
    std::ofstream(file) << text;
    EXPECT_THAT(
        [&] { choose("seed = 1\n"); },
        testing::ThrowsMessage<base::Error>(testing::HasSubstr(file.string() + ": " + flaw)));
  }
  std::ofstream(file) << "version = 2\r\nseed = 1\r\n";
  EXPECT_EQ(choose("seed = 1\n").path, file.parent_path());
}

TEST_F(RunFolders, NothingIsSaidOfRunsThatEndedRunOnOrHaveAnotherName) {
  const RunFolder ended = choose("seed = 1\n");
  OwnNote(notes_in(ended.path), 0).ended();
  EXPECT_EQ(choose("seed = 2\n", Begin::resume_if_possible).remark, "");
  fs::remove_all(root_);
  const RunFolder under_way = choose("seed = 1\n");
  const auto lock = RunLock::take(under_way.path);
  EXPECT_EQ(choose("seed = 2\n").remark, "");
  fs::remove_all(root_);
  stop("seed = 1\n");
  EXPECT_EQ(
      choose_run_folder(root_, {.name = "my", .settings = "seed = 2\n"}, Begin::resume_if_possible)
          .remark,
      "");
}

TEST_F(RunFolders, AFinishedRunKeepsItsFinalAndBestWeightsAndFilesOfOthers) {
  const fs::path interrupted = root_ / "1", last = root_ / "2", foreign = root_ / "3";
  for (const fs::path& attempt : {interrupted, last})
    make_run_folder(attempt, {.name = "x", .settings = "seed = 1\n"});
  fs::create_directory(foreign);
  const std::vector<fs::path> kept = {last / "10.ckpt",   last / "10.rank1.ckpt",
                                      last / "best.ckpt", last / "9.mine.ckpt",
                                      foreign / "1.ckpt", foreign / "2.ckpt"};
  const std::vector<fs::path> gone = {last / "9.ckpt", last / "9.rank1.ckpt",
                                      interrupted / "20.rescue0.ckpt"};
  for (const auto& files : {kept, gone})
    for (const fs::path& file : files) std::ofstream(file) << "weights";
  keep_only_final_weights(root_);
  for (const fs::path& file : kept) EXPECT_TRUE(fs::exists(file)) << file;
  for (const fs::path& file : gone) EXPECT_FALSE(fs::exists(file)) << file;
  EXPECT_FALSE(fs::exists(interrupted));
}

TEST_F(RunFolders, NamesAreSafeForEveryFileSystem) {
  const std::string name = choose("").path.filename().string();
  EXPECT_NE(name.find("-my-run--"), std::string::npos) << name;
}

TEST_F(RunFolders, AFolderThatCannotBeMadeIsNamed) {
  try {
    choose_run_folder("/proc/nothing", {.name = "x", .settings = ""}, Begin::afresh);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::environment);
    EXPECT_NE(std::string(error.what()).find("/proc/nothing"), std::string::npos);
  }
}

}  // namespace run_folder_test
}  // namespace parajoule::launch

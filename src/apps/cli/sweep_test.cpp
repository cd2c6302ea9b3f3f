// `parajoule sweep` itself, with a stand-in for parajoule-train beside it.

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <sstream>
#include <thread>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "apps/cli/sweep_rest.h"
#include "metering/store/folder.h"
#include "metering/store/reader.h"
#include "metering/testing/test_record.h"
#include "runs/study/runs.h"
#include "where/PARAJOULE_WITH_FAKE.h"

namespace parajoule::cli {
namespace sweep_test {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using store::TemporaryFolder;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

const std::string grid = R"(
experiment = "x.toml"
repeats = 2
[axes]
ranks = [1, 2]
local_batch_size = [32, 64]
)";

/// A study in a folder of its own.
class Study {
 public:
  explicit Study(const std::string& text = grid) {
    write("x.toml", "epochs = 1\n");
    write("small.toml", text);
  }

  void write(const std::string& name, const std::string& text) const {
    std::ofstream(folder_.path() / name) << text;
  }

  pid_t start(const std::map<std::string, std::string>& variables = {}) const {
    const pid_t process = fork();
    if (process != 0) return process;
    if (chdir(folder_.path().c_str()) != 0) _exit(99);
    dup2(open("output", O_WRONLY | O_CREAT | O_TRUNC, 0644), STDOUT_FILENO);
    dup2(STDOUT_FILENO, STDERR_FILENO);
    setenv("FAKE", "record", 1);
    for (const auto& [name, value] : variables) setenv(name.c_str(), value.c_str(), 1);
    execl(PARAJOULE_WITH_FAKE, PARAJOULE_WITH_FAKE, "sweep", "small.toml", nullptr);
    _exit(98);
  }

  int run(const std::map<std::string, std::string>& variables = {}) const {
    return status_of(start(variables));
  }

  static int status_of(pid_t process) {
    int status = 0;
    waitpid(process, &status, 0);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1000 + WTERMSIG(status);
  }

  std::string output() const {
    std::ostringstream text;
    text << std::ifstream(folder_.path() / "output").rdbuf();
    return text.str();
  }

  std::vector<study::Run> runs() const {
    return study::runs_in(folder_.path() / "studies" / "small");
  }

  /// What each record of a run that came to its end says it is of.
  std::vector<std::string> done() const {
    std::vector<std::string> names;
    for (const study::Run& run : runs())
      for (const fs::path& file : store::records_in(run.folder)) {
        const store::Reader record(file);
        if (record.standing() != store::Standing::done) continue;
        std::string name;
        for (const char* key : {"study", "study.regime", "study.point", "study.repeat"})
          name += record.setting(key).value_or("-") + " | ";
        names.push_back(name + record.setting("seed").value_or("-"));
      }
    std::ranges::sort(names);
    return names;
  }

  /// Of its report.
  std::vector<fs::path> records() const {
    return study::records_of(folder_.path() / "studies" / "small");
  }

  void wait_for_a_run() const {
    for (int i = 0; i < 10000 && runs().empty(); ++i) std::this_thread::sleep_for(5ms);
  }

  const fs::path& folder() const { return folder_.path(); }

 private:
  TemporaryFolder folder_;
};

TEST(Sweep, RunsEveryPointAsOftenAsAskedAndNoneAgain) {
  const Study study;
  EXPECT_EQ(study.run(), 0) << study.output();
  const auto done = study.done();
  ASSERT_EQ(done.size(), 8u);
  EXPECT_EQ(done[0], "small | small | ranks 1, local_batch_size 32 | 1 | -");
  EXPECT_THAT(study.output(), HasSubstr("8/8"));
  EXPECT_THAT(study.output(), HasSubstr("1.000 Wh measured"));
  EXPECT_EQ(study.run(), 0);
  EXPECT_THAT(study.output(), HasSubstr("8 runs in studies/small, 8 done"));
  EXPECT_THAT(study.output(), Not(HasSubstr("8/8")));
  EXPECT_EQ(study.done(), done);
}

TEST(Sweep, SaysWhatIsImpossibleAndRunsTheRest) {
  const Study study("experiment = \"x.toml\"\n[axes]\nranks = [1, 3]\n");
  EXPECT_EQ(study.run(), 0);
  EXPECT_THAT(study.output(), HasSubstr("cannot be run: ranks 3: --set: ranks = 3: too many"));
  EXPECT_EQ(study.done().size(), 1u);
}

TEST(Sweep, RunsAnewWhatWasChangedAndSaysSo) {
  const Study study("experiment = \"x.toml\"\n[set]\nsteps = 300\n[axes]\nranks = [1, 2]\n");
  EXPECT_EQ(study.run(), 0);
  const auto before = study.records();
  study.write("small.toml",
              "experiment = \"x.toml\"\n[set]\nsteps = 400\n[axes]\nranks = [1, 2]\n");
  EXPECT_EQ(study.run(), 0);
  EXPECT_THAT(study.output(),
              HasSubstr("2 earlier runs had steps = 300, but the study now has steps "));
  EXPECT_EQ(study.done().size(), 4u);
  // Its report has the new ones alone.
  const auto after = study.records();
  EXPECT_EQ(after.size(), 2u);
  for (const fs::path& record : after) EXPECT_THAT(before, Not(Contains(record)));
}

TEST(Sweep, KeepsRepeatsOfOneSeedApartFromOtherSeeds) {
  const Study study("experiment = \"x.toml\"\nrepeats = 2\nseeds = [5, 6]\n");
  EXPECT_EQ(study.run(), 0);
  EXPECT_THAT(study.done(), ElementsAre("small | small | as the experiment says | 1 | 5",
                                        "small | small | as the experiment says | 1 | 6",
                                        "small | small | as the experiment says | 2 | 5",
                                        "small | small | as the experiment says | 2 | 6"));
}

TEST(Sweep, MetersTheIdleMachineBeforeEachRun) {
  const Study study("experiment = \"x.toml\"\nidle_seconds = 0.05\n");
  EXPECT_EQ(study.run(), 0) << study.output();
  ASSERT_EQ(study.records().size(), 1u);
  const store::Reader record(study.records().front());
  EXPECT_GE(std::stod(record.setting("study.idle_seconds").value_or("0")), 0.05);
  EXPECT_TRUE(record.setting("study.idle_watts.measured") ||
              record.setting("study.idle_watts.modelled"));
}

TEST(Sweep, IsRefusedInOneLineWhileAnotherOneIsUnderWay) {
  const Study study;
  const pid_t first = study.start({{"FAKE_MILLISECONDS", "100000"}});
  study.wait_for_a_run();
  EXPECT_EQ(study.run(), 2);
  const std::string output = study.output();
  EXPECT_THAT(output, HasSubstr("another sweep of this study is running"));
  EXPECT_EQ(std::ranges::count(output, '\n'), 1);
  kill(first, SIGTERM);
  EXPECT_EQ(Study::status_of(first), 75);
}

TEST(Sweep, GoesOnAfterARunThatFailedAndTriesItAgainLater) {
  const Study study("experiment = \"x.toml\"\n[axes]\nranks = [1, 2]\n");
  EXPECT_EQ(study.run({{"FAKE", "fail"}, {"FAKE_RANK", "0"}}), 2);
  EXPECT_THAT(study.output(), HasSubstr("failed with status 2: parajoule: "));
  EXPECT_THAT(study.output(), HasSubstr("pictures/a.jpg is cut short"));
  EXPECT_THAT(study.output(), HasSubstr("2/2"));
  EXPECT_EQ(study.run(), 0);
  EXPECT_EQ(study.done().size(), 2u);
}

TEST(Sweep, StopsWhenItIsAskedToAndGoesOn) {
  const Study study;
  const pid_t process = study.start({{"FAKE_MILLISECONDS", "100000"}});
  study.wait_for_a_run();
  kill(process, SIGTERM);
  EXPECT_EQ(Study::status_of(process), 75) << study.output();
  EXPECT_THAT(study.output(), HasSubstr("stopped; start the same command again to continue"));
  EXPECT_EQ(study.run(), 0) << study.output();
  EXPECT_EQ(study.done().size(), 8u);
}

/// Slurm as a sweep sees it: a job runs at once, in the foreground; `queue` is what waits.
class Cluster : public Study {
 public:
  explicit Cluster(const std::string& slurm)
      : Study("experiment = \"x.toml\"\n[axes]\nranks = [1, 2]\n[slurm]\n" + slurm) {
    add("sbatch", R"(for script; do :; done
echo "$script" >> submitted
numbers=$(sed -n 's/^#SBATCH --array=\([0-9,]*\).*/\1/p' "$script" | tr , ' ')
for number in ${numbers:-none}; do SLURM_ARRAY_TASK_ID=$number bash "$script" >> jobs 2>&1; done
echo 17)");
    add("srun", R"(while [ "${1#-}" != "$1" ]; do shift; done; exec "$@")");
    add("squeue", "cat queue 2>/dev/null || :");
  }

  int run() const {
    return Study::run({{"PATH", (folder() / "bin").string() + ":" + std::getenv("PATH")}});
  }

 private:
  void add(const std::string& name, const std::string& text) const {
    fs::create_directory(folder() / "bin");
    write("bin/" + name, "#!/bin/bash\n" + text + "\n");
    fs::permissions(folder() / "bin" / name, fs::perms::owner_all);
  }
};

TEST(SweepOnACluster, SubmitsAJobForEachRunThatIsNeitherDoneNorWaiting) {
  const Cluster cluster("ranks_per_node = 2");
  const fs::path runs = cluster.folder() / "studies" / "small" / "runs";
  ASSERT_EQ(cluster.run(), 0) << cluster.output();
  EXPECT_THAT(cluster.output(), HasSubstr("job 17: 1 run of 2 ranks"));
  EXPECT_THAT(cluster.output(), HasSubstr("2 runs submitted, 0 already in the queue"));
  EXPECT_EQ(cluster.records().size(), 2u);
  fs::remove(cluster.records().front());
  cluster.write("queue", "N/A|" + (runs / "0001").string() + "\n");
  ASSERT_EQ(cluster.run(), 0);
  EXPECT_THAT(cluster.output(), HasSubstr("0 runs submitted, 1 already in the queue"));
  cluster.write("queue", "");
  ASSERT_EQ(cluster.run(), 0);
  EXPECT_THAT(cluster.output(), HasSubstr("1 run submitted, 0 already in the queue"));
  EXPECT_EQ(cluster.done().size(), 2u);
}

TEST(SweepOnACluster, SubmitsRunsOfOneSizeAsAnArray) {
  const Cluster cluster("array = true");
  ASSERT_EQ(cluster.run(), 0) << cluster.output();
  EXPECT_THAT(cluster.output(), HasSubstr("studies/small/array-of-2-ranks"));
  EXPECT_EQ(cluster.done().size(), 2u);
}

TEST(Rest, EndsWhenTheMachineIsCoolOrAtItsLongest) {
  launch::Signals signals;
  study::Study study{.name = "s", .folder = {}, .experiment = {}};
  study.cool_down = base::Seconds(3600);
  study.cool_to_celsius = 50;
  std::vector<double> temperatures = {40, 80, 90};
  const auto next = [&]() -> std::optional<double> {
    const double celsius = temperatures.back();
    temperatures.pop_back();
    return celsius;
  };
  EXPECT_EQ(rest(study, next, signals, base::Seconds(0.001)), Rested::enough);
  EXPECT_TRUE(temperatures.empty());
  study.cool_down = base::Seconds(0.01);
  EXPECT_EQ(rest(study, [] { return 80; }, signals, base::Seconds(0.001)), Rested::still_warm);
  raise(SIGTERM);
  study.cool_to_celsius.reset();
  study.cool_down = base::Seconds(3600);
  EXPECT_EQ(rest(study, [] { return 80; }, signals), Rested::interrupted);
}

/// As often as KILLS says, at moments that nobody chose.
TEST(SweepStress, KilledAnywhereEndsWithTheRecordsOfOneThatNeverWas) {
  const std::map<std::string, std::string> pace = {{"FAKE_MILLISECONDS", "20"}};
  const Study whole, killed;
  const auto begin = std::chrono::steady_clock::now();
  ASSERT_EQ(whole.run(pace), 0) << whole.output();
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begin;
  const char* kills = std::getenv("KILLS");
  const unsigned seed = std::random_device()();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  for (int i = 0; i < (kills ? std::atoi(kills) : 2); ++i) {
    const pid_t process = killed.start(pace);
    std::this_thread::sleep_for(took * std::uniform_real_distribution(0., 1.)(random));
    kill(process, SIGKILL);
    Study::status_of(process);
  }
  EXPECT_EQ(killed.run(pace), 0) << killed.output();
  EXPECT_EQ(killed.done(), whole.done());
}

}  // namespace sweep_test
}  // namespace parajoule::cli

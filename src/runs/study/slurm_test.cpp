#include "runs/study/slurm.h"

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::study {
namespace slurm_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

Job job(int number, std::int64_t ranks) {
  return {.study = "small",
          .start_in = "/home/a",
          .folder = fmt::format("/home/a/studies/small/runs/{:04}", number),
          .ranks = ranks,
          .train = "parajoule train x.toml"};
}

TEST(JobScript, LetsAnElasticRunSurviveATaskAndANode) {
  Job elastic = job(7, 4);
  elastic.elastic = true;
  EXPECT_THAT(
      job_script({}, elastic),
      HasSubstr("#SBATCH --no-kill\n\nsrun --no-kill --kill-on-bad-exit=0 parajoule train"));
  EXPECT_THAT(array_script({}, {elastic}), HasSubstr("#SBATCH --no-kill\n"));
  EXPECT_NE(part_of(elastic, 1001), part_of(job(8, 4), 1001));
}

TEST(JobStep, TakesOnlyTheNodesThatItNeeds) {
  EXPECT_THAT(step_words({.ranks_per_node = 4, .cores_per_rank = 3, .mpi = "none"}, 4),
              ElementsAre("srun", "--cpus-per-task=3", "--mpi=none", "--nodes=1", "--ntasks=4",
                          "--ntasks-per-node=4"));
}

TEST(JobScript, AsksForWhatTheStudySays) {
  const Slurm slurm{.partition = "accelerated",
                    .exclude = "n[01-03],n07",
                    .minutes = 90,
                    .ranks_per_node = 4,
                    .cores_per_rank = 19,
                    .mpi = "pmix",
                    .options = "--account=abc --constraint=x",
                    .setup = "module load mpi"};
  EXPECT_EQ(job_script(slurm, job(7, 6)), R"(#!/bin/bash
#SBATCH --job-name=small-0007
#SBATCH --comment=/home/a/studies/small/runs/0007
#SBATCH --chdir=/home/a
#SBATCH --output=/home/a/studies/small/runs/0007/output
#SBATCH --open-mode=append
#SBATCH --nodes=2 --ntasks=6 --ntasks-per-node=4
#SBATCH --cpus-per-task=19
#SBATCH --exclusive
#SBATCH --partition=accelerated
#SBATCH --exclude='n[01-03],n07'
#SBATCH --time=90
#SBATCH --account=abc --constraint=x

module load mpi
srun --cpus-per-task=19 --mpi=pmix parajoule train x.toml
)");
}

TEST(JobScript, AsksForAGpuForEachRankOfANode) {
  Slurm slurm{.ranks_per_node = 4, .gpus = true};
  EXPECT_THAT(job_script(slurm, job(1, 2)), HasSubstr("--ntasks-per-node=2 --gres=gpu:2\n"));
  EXPECT_THAT(array_script(slurm, {job(1, 256)}), HasSubstr("--ntasks-per-node=4 --gres=gpu:4\n"));
  slurm.gpu_type = "a100";
  EXPECT_EQ(step_words(slurm, 1).back(), "--gres=gpu:a100:1");
  EXPECT_THAT(job_script({.gpus = false}, job(1, 2)), Not(HasSubstr("gpu")));
}

TEST(JobScript, AsksForNoGpuForAServer) {
  const auto script = [](std::int64_t ranks, std::int64_t servers, bool gpus = true) {
    Job with_servers = job(1, ranks);
    with_servers.servers = servers;
    EXPECT_NE(part_of(with_servers, 1001), part_of(job(1, ranks), 1001));
    return job_script({.ranks_per_node = 5, .gpus = gpus}, with_servers);
  };
  EXPECT_THAT(script(5, 1), HasSubstr("--nodes=1 --ntasks=5 --ntasks-per-node=5 --gres=gpu:4\n"));
  EXPECT_THAT(script(10, 2), HasSubstr("--ntasks-per-node=5 --distribution=cyclic --gres=gpu:4\n"));
  EXPECT_THAT(script(6, 1), HasSubstr("--distribution=cyclic --gres=gpu:3\n"));
  EXPECT_THAT(script(10, 2, false), Not(HasSubstr("distribution")));
}

TEST(JobScript, HasTimeForItsShareOfTheWork) {
  const Slurm slurm{.minutes = 10, .rank_minutes = 100};
  Job half = job(1, 4);
  half.data_fraction = 0.5;
  EXPECT_THAT(job_script(slurm, half), HasSubstr("--time=23\n"));
  EXPECT_THAT(array_script(slurm, {half, job(2, 4)}), HasSubstr("--time=35\n"));
}

TEST(JobScript, LeavesTheRanksToACommandThatStartsThemItself) {
  Job starts = job(1, 4);
  starts.starts_ranks = true;
  const std::string script = job_script({.ranks_per_node = 2, .setup = "module load mpi"}, starts);
  EXPECT_THAT(script, HasSubstr("--nodes=2 --ntasks=4"));
  EXPECT_THAT(script, testing::EndsWith("\nmodule load mpi\nexec parajoule train x.toml\n"));
}

TEST(JobScript, OfARunThatResumesIsToldBeforeItsTimeIsOver) {
  Job resumes = job(1, 1);
  resumes.resume = true;
  const std::string script = job_script({.stop_seconds = 300}, resumes);
  EXPECT_THAT(script, HasSubstr("#SBATCH --signal=USR1@300 --requeue\n"));
  EXPECT_THAT(script, HasSubstr("scontrol requeue"));
  EXPECT_THAT(job_script({}, job(1, 1)), Not(HasSubstr("requeue")));
}

TEST(JobScript, MetersIdlenessOncePerNode) {
  Job idles = job(1, 8);
  idles.idle = "parajoule measure -- sleep 5";
  EXPECT_THAT(job_script({.ranks_per_node = 4}, idles),
              HasSubstr("\nsrun --ntasks-per-node=1 --ntasks=\"$SLURM_JOB_NUM_NODES\" parajoule "
                        "measure -- sleep 5\nsrun parajoule train"));
}

TEST(ArrayScript, RunsEachJobByItsNumber) {
  const std::string script = array_script({.at_once = 2}, {job(3, 1), job(12, 1)});
  EXPECT_THAT(script, HasSubstr("#SBATCH --array=3,12%2\n"));
  EXPECT_THAT(script, HasSubstr("#SBATCH --output=/home/a/studies/small/runs/%4a/output\n"));
  EXPECT_THAT(script, HasSubstr("exec bash /home/a/studies/small/runs/\"$(printf %04d "
                                "\"$SLURM_ARRAY_TASK_ID\")\"/job\n"));
}

TEST(Queue, NamesTheRunsByTheirFolders) {
  EXPECT_THAT(queued_in("N/A|/a/runs/0007\n12|/a/runs\nN/A|(null)\n3|/a/runs+1001\n"),
              ElementsAre("(null)", "/a/runs/0007", "/a/runs/0012", "/a/runs/1004"));
}

TEST(ArrayScript, StaysBelowTheLargestNumberOfATask) {
  EXPECT_EQ(part_of(job(1000, 4), 1001), (ArrayPart{4, 0}));
  EXPECT_EQ(part_of(job(1001, 4), 1001), (ArrayPart{4, 1001}));
  EXPECT_EQ(part_of(job(2500, 1), 1001), (ArrayPart{1, 2002}));
  const std::string script = array_script({}, {job(1001, 1), job(1500, 1)}, 1001);
  EXPECT_THAT(script, HasSubstr("#SBATCH --array=0,499\n"));
  EXPECT_THAT(script, HasSubstr("#SBATCH --comment=/home/a/studies/small/runs+1001\n"));
  EXPECT_THAT(script, HasSubstr("$((SLURM_ARRAY_TASK_ID + 1001))"));
}

TEST(ArrayScript, TakesTheLimitOfTheCluster) {
  EXPECT_EQ(max_array_size_in("MaxArraySize            = 500\nMaxDBDMsgs = 2\n"), 500);
  EXPECT_EQ(max_array_size_in(""), 1001);
  EXPECT_EQ(max_array_size_in("MaxArraySize = \nMaxDBDMsgs = 2\n"), 1001);
}

TEST(JobScript, TakesPmixIfTheClusterHasIt) {
  EXPECT_EQ(mpi_in("MPI plugin types are...\n\tnone\n\tcray_shasta\n\tpmi2\n\tpmix\n"
                   "specific pmix plugin versions available: pmix_v4\n"),
            "pmix");
  EXPECT_EQ(mpi_in("srun: MPI types are...\nsrun: none\nsrun: pmix_v2\nsrun: pmix_v3\n"),
            "pmix_v3");
  EXPECT_EQ(mpi_in("MPI plugin types are...\n\tnone\n\tpmi2\n"), "");
  EXPECT_EQ(mpi_in(""), "");
}

/// What `scontrol` was told by the script of a run that was stopped with a checkpoint.
std::string requeued(const std::string& variables) {
  std::string folder = std::filesystem::temp_directory_path() / "slurm-test-XXXXXX";
  EXPECT_NE(mkdtemp(folder.data()), nullptr);
  const std::filesystem::path bin = folder;
  const auto program = [&](const char* name, const char* text) {
    std::ofstream(bin / name) << "#!/bin/bash\n" << text << '\n';
    std::filesystem::permissions(bin / name, std::filesystem::perms::owner_all);
  };
  program("srun", "exit 75");
  program("scontrol", "echo \"$@\"");
  Job resumes = job(1, 1);
  resumes.resume = true;
  std::ofstream(bin / "job") << job_script({}, resumes);
  const std::string command = "env -u SLURM_ARRAY_JOB_ID -u SLURM_ARRAY_TASK_ID PATH=" + folder +
                              ":$PATH " + variables + " bash " + folder + "/job";
  std::string output;
  FILE* const pipe = popen(command.c_str(), "r");
  for (int letter; (letter = fgetc(pipe)) != EOF;) output += char(letter);
  pclose(pipe);
  std::filesystem::remove_all(bin);
  return output;
}

// The first task of an array has the array's own number as SLURM_JOB_ID: with that, all of them
// would begin again.
TEST(JobScript, OfAnArrayRequeuesItsOwnTaskAlone) {
  EXPECT_EQ(requeued("SLURM_JOB_ID=17 SLURM_ARRAY_JOB_ID=17 SLURM_ARRAY_TASK_ID=3"),
            "requeue 17_3\n");
  EXPECT_EQ(requeued("SLURM_JOB_ID=17"), "requeue 17\n");
}

}  // namespace slurm_test
}  // namespace parajoule::study

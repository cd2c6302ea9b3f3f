#include "metering/measure/job.h"

#include <algorithm>
#include <fstream>
#include <map>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "metering/measure/slurm_energy.h"
#include "metering/testing/test_record.h"

namespace parajoule::measure {
namespace job_test {

using testing::ElementsAre;
using testing::Eq;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Optional;

Environment made_up(std::map<std::string, std::string, std::less<>> variables) {
  return [variables = std::move(variables)](std::string_view name) -> std::optional<std::string> {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  };
}

TEST(Job, APersonsCommandIsNoTask) {
  EXPECT_FALSE(task_in(made_up({})));
  // A batch script, and a step of one task.
  EXPECT_FALSE(task_in(made_up({{"SLURM_JOB_ID", "1"}, {"SLURM_PROCID", "0"}})));
  EXPECT_FALSE(task_in(made_up({{"SLURM_JOB_ID", "1"},
                                {"SLURM_STEP_ID", "0"},
                                {"SLURM_PROCID", "0"},
                                {"SLURM_STEP_NUM_TASKS", "1"}})));
  EXPECT_FALSE(task_in(made_up({{"OMPI_COMM_WORLD_RANK", "0"}, {"OMPI_COMM_WORLD_SIZE", "1"}})));
}

std::map<std::string, std::string, std::less<>> srun_task(std::string rank, std::string node) {
  return {{"SLURM_JOB_ID", "17"},           {"SLURM_STEP_ID", "3"},
          {"SLURM_PROCID", rank},           {"SLURM_STEP_NUM_TASKS", "5"},
          {"SLURM_STEP_NUM_NODES", "3"},    {"SLURM_STEP_TASKS_PER_NODE", "2(x2),1"},
          {"SLURM_NODEID", std::move(node)}};
}

TEST(Job, SrunTellsWhichTasksShareANode) {
  const auto task = task_in(made_up(srun_task("4", "2")));
  ASSERT_TRUE(task);
  EXPECT_EQ(task->rank, 4);
  EXPECT_EQ(task->ranks, 5);
  EXPECT_EQ(task->on_node, 1);
  EXPECT_EQ(task->nodes, 3);
  const auto other = task_in(made_up(srun_task("0", "0")));
  EXPECT_EQ(other->job, task->job);
  EXPECT_EQ(other->on_node, 2);
}

TEST(Job, StepsOfOneJobAreApart) {
  auto later = srun_task("4", "2");
  later["SLURM_STEP_ID"] = "4";
  EXPECT_NE(task_in(made_up(later))->job, task_in(made_up(srun_task("4", "2")))->job);
}

TEST(Job, MpirunsTasksHaveItsJob) {
  const auto task = task_in(made_up({{"OMPI_COMM_WORLD_RANK", "3"},
                                     {"OMPI_COMM_WORLD_SIZE", "4"},
                                     {"OMPI_COMM_WORLD_LOCAL_SIZE", "2"},
                                     {"PMIX_NAMESPACE", "2345"}}));
  ASSERT_TRUE(task);
  EXPECT_THAT(task->job, HasSubstr("2345"));
  EXPECT_EQ(task->rank, 3);
  EXPECT_EQ(task->on_node, 2);
}

TEST(Job, MpichsTasksHaveItsJob) {
  const auto task =
      task_in(made_up({{"PMI_RANK", "1"}, {"PMI_SIZE", "4"}, {"MPI_LOCALNRANKS", "4"}}));
  ASSERT_TRUE(task);
  EXPECT_EQ(task->ranks, 4);
  EXPECT_EQ(task->on_node, 4);
}

/// A folder of processes as the kernel shows them.
void write_process(const std::filesystem::path& proc, pid_t process, pid_t parent,
                   const std::string& command) {
  std::filesystem::create_directories(proc / std::to_string(process));
  std::ofstream(proc / std::to_string(process) / "stat")
      << process << " (a (b) c) S " << parent << " 1 1 0";
  std::string words = command;
  std::ranges::replace(words, ' ', '\0');
  std::ofstream(proc / std::to_string(process) / "cmdline") << words << '\0';
}

/// In a Slurm job hydra starts a proxy a node by srun: two here, with two ranks each.
TEST(Job, MpichsTasksInASlurmJobAreThoseOfPmi) {
  const auto task = task_in(made_up({{"PMI_RANK", "1"},
                                     {"PMI_SIZE", "4"},
                                     {"MPI_LOCALNRANKS", "2"},
                                     {"SLURM_JOB_ID", "17"},
                                     {"SLURM_STEP_ID", "0"},
                                     {"SLURM_PROCID", "0"},
                                     {"SLURM_STEP_NUM_TASKS", "2"}}));
  ASSERT_TRUE(task);
  EXPECT_EQ(task->rank, 1);
  EXPECT_EQ(task->ranks, 4);
  EXPECT_EQ(task->on_node, 2);
  EXPECT_EQ(task->job, "mpiexec-slurm-17.0");  // the parents differ from node to node
}

TEST(Job, MpichsNodesFindEachOtherByThePortOfMpiexec) {
  const store::TemporaryFolder folder;
  const auto environment = made_up({{"PMI_RANK", "2"}, {"PMI_SIZE", "4"}});
  // A script around the command is between the proxy and us.
  write_process(folder.path(), getppid(), 4711, "/bin/sh -c parajoule");
  write_process(folder.path(), 4711, 4000,
                "/usr/bin/hydra_pmi_proxy --control-port n1:42847 --rmk user --proxy-id 1");
  EXPECT_EQ(task_in(environment, folder.path())->job, "mpiexec-n1:42847");
  write_process(folder.path(), 4711, 1, "/usr/bin/other --control-port n1:42847");
  EXPECT_EQ(task_in(environment, folder.path())->job, fmt::format("mpiexec-{}", getppid()));
  auto cray = made_up({{"PMI_RANK", "2"}, {"PMI_SIZE", "4"}, {"PALS_APID", "8f1c"}});
  EXPECT_EQ(task_in(cray, folder.path())->job, "mpiexec-8f1c");
}

TEST(Job, SlurmsOwnPmiLeavesTheStepToSlurm) {
  auto step = srun_task("4", "2");
  step["PMI_RANK"] = "4";
  step["PMI_SIZE"] = "5";
  const auto task = task_in(made_up(step));
  EXPECT_EQ(task->job, "slurm-17.3");
  EXPECT_EQ(task->nodes, 3);
}

TEST(Job, TasksOfNodesAreReadAsSlurmWritesThem) {
  EXPECT_THAT(tasks_of_nodes("2(x3),1"), ElementsAre(2, 2, 2, 1));
  EXPECT_THAT(tasks_of_nodes("16"), ElementsAre(16));
  for (const char* bad : {"", "x", "2(x", "2(x3", "(x3)", "2(x-1)", "-2", "2(x99999999)", "2(xa)"})
    EXPECT_THAT(tasks_of_nodes(bad), IsEmpty()) << bad;
}

TEST(Job, SlurmsWordsAreKept) {
  EXPECT_THAT(slurm_settings(made_up({{"SLURM_JOB_ACCOUNT", "physics"}})), IsEmpty());
  const auto settings = slurm_settings(
      made_up({{"SLURM_JOB_ID", "17"}, {"SLURM_JOB_ACCOUNT", "physics"}, {"SLURM_STEP_ID", "3"}}));
  EXPECT_THAT(settings,
              ElementsAre(store::Setting{"slurm.job_id", "17", "SLURM_JOB_ID"},
                          store::Setting{"slurm.step_id", "3", "SLURM_STEP_ID"},
                          store::Setting{"slurm.account", "physics", "SLURM_JOB_ACCOUNT"}));
}

TEST(Job, NodesAndGpusOfTheJobAreKept) {
  const auto settings = slurm_settings(made_up({{"SLURM_JOB_ID", "17"},
                                                {"SLURM_JOB_NODELIST", "n[01-03,17]"},
                                                {"SLURM_JOB_NUM_NODES", "4"},
                                                {"SLURM_GPUS_ON_NODE", "2"},
                                                {"SLURM_JOB_GPUS", "0,3"}}));
  EXPECT_THAT(settings,
              ElementsAre(store::Setting{"slurm.job_id", "17", "SLURM_JOB_ID"},
                          store::Setting{"slurm.nodes", "n[01-03,17]", "SLURM_JOB_NODELIST"},
                          store::Setting{"slurm.number_of_nodes", "4", "SLURM_JOB_NUM_NODES"},
                          store::Setting{"slurm.gpus_on_node", "2", "SLURM_GPUS_ON_NODE"},
                          store::Setting{"slurm.gpus", "0,3", "SLURM_JOB_GPUS"}));
}

/// For a machine on which a shell may take its time to start.
constexpr std::chrono::milliseconds long_enough = std::chrono::minutes(1);

/// Programs that stand in for Slurm's.
class SlurmTells : public testing::Test {
 protected:
  std::string program(const std::string& name, const std::string& script) const {
    const std::filesystem::path file = folder_.path() / name;
    std::filesystem::remove(file);
    std::ofstream(file) << "#!/bin/sh\n" << script;
    std::filesystem::permissions(file, std::filesystem::perms::owner_all);
    return file;
  }
  /// By sacct alone.
  std::optional<double> answering(const std::string& script,
                                  std::chrono::milliseconds patience = long_enough) const {
    const auto told = slurm_energy(
        "17", "3",
        {.sstat = "/no/such/sstat", .sacct = program("sacct", script), .patience = patience});
    return told ? std::optional(told->energy.value) : std::nullopt;
  }

 private:
  store::TemporaryFolder folder_;
};

TEST_F(SlurmTells, TheEnergyOfTheStep) {
  EXPECT_THAT(answering("test \"$4\" = 17.3 && echo 4321\n"), Optional(Eq(4321)));
}

/// Until the step has ended sacct has an empty field.
TEST_F(SlurmTells, TheEnergyOfARunningStepBySstat) {
  const SlurmPrograms both = {
      .sstat =
          program("sstat", "test \"$4\" = 17.3 && test \"$6\" = ConsumedEnergyRaw && echo 77\n"),
      .sacct = program("sacct", "echo\n"),
      .patience = long_enough};
  const auto told = slurm_energy("17", "3", both);
  ASSERT_TRUE(told);
  EXPECT_EQ(told->energy.value, 77);
  EXPECT_EQ(told->program, "sstat");
}

TEST_F(SlurmTells, NoNumberWhereNothingCounts) {
  for (const char* script : {"echo 0\n", "echo\n", "exit 1\n", "echo sacct: error: no >&2\n",
                             "echo 18446744073709551614\n", "echo N/A\n", "kill -9 $$\n"})
    EXPECT_EQ(answering(script), std::nullopt) << script;
  EXPECT_FALSE(slurm_energy("17", "3", {"/no/such/sstat", "/no/such/sacct"}));
}

TEST_F(SlurmTells, AndIsNotWaitedForEndlessly) {
  EXPECT_EQ(answering("exec sleep 100\n", std::chrono::milliseconds(20)), std::nullopt);
}

}  // namespace job_test
}  // namespace parajoule::measure

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"

namespace parajoule::importers::untangle_test {

using testing::HasSubstr;
using testing::Pair;

TEST(Untangle, FollowsTheColumnsOfEachGpuLog) {
  const OldFile file = read_text(
      "+ nvidia-smi --query-gpu=timestamp,index,power.draw,temperature.gpu --format=csv\n"
      "timestamp, index, power.draw [W], temperature.gpu\n"
      "2025/11/30 10:00:00.000, 0, 200.00, 60\n"
      "2025/11/30 10:00:01.000, 0, 200.00, 60\n"
      "timestamp, index, temperature.gpu, power.draw [W]\n"
      "2025/11/30 10:00:02.000, 0, 60, 200.00\n"
      "interrupted\n"
      "2025/11/30 10:00:03.000, 0, 60, 200.00\n"
      "2025/11/30 10:00:04.000, 0, 60, 2");
  EXPECT_DOUBLE_EQ(theirs_of(file.runs.at(0)), 600);
  EXPECT_THAT(file.bad, testing::UnorderedElementsAre(testing::Field(&BadLine::line, 7U),
                                                      testing::Field(&BadLine::line, 9U)));
}

TEST(Untangle, FollowsTheColumnsOfEachListOfJobs) {
  const OldFile file = read_text(
      "JobID|ElapsedRaw|ConsumedEnergyRaw\n1|100|9000\n"
      "JobID|ConsumedEnergy|Elapsed\n2|5K|00:01:00\n");
  EXPECT_THAT(values_of(file.runs.at(0), 0).back(), Pair(100, 9000));
  EXPECT_THAT(values_of(file.runs.at(1), 0).back(), Pair(60, 5000));
}

TEST(Untangle, FollowsTheColumnsOfEachVersionOfCodeCarbon) {
  const OldFile file = read_text(
      "project_name,run_id,duration,emissions,energy_consumed\nold,a,10,0.1,0.5\n"
      "project_name,run_id,experiment_id,duration,emissions,gpu_energy,energy_consumed\n"
      "\"new, big\",b,x,20,0.1,0.25,0.25\n");
  EXPECT_EQ(theirs_of(file.runs.at(0)), 1.8e6);
  EXPECT_EQ(file.runs.at(1).name, "new, big");
  EXPECT_THAT(values_of(file.runs.at(1), 0).back(), Pair(20, 9e5));
}

OldFile two_tasks(const std::string& key, const std::string& value) {
  const std::string head = key + ", timestamp, power.draw [W]\n";
  std::string text = " 0: " + head + "10: " + head;
  for (const char* second : {"0", "1", "2"})
    for (const char* task : {" 0: ", "10: "})
      text += task + value + ", 2025/11/30 10:00:0" + second + ".000, 100.00 W\n";
  return read_text(text);
}

TEST(Untangle, TakesTasksOfSrunAsNodesUnlessGpusHaveNames) {
  const OldFile by_index = two_tasks("index", "0");
  EXPECT_DOUBLE_EQ(theirs_of(by_index.runs.at(0)), 400);
  EXPECT_EQ(by_index.runs.at(0).nodes.size(), 2U);
  EXPECT_THAT(by_index.bad.at(0).what, HasSubstr("each of the 2 tasks of srun"));
  EXPECT_DOUBLE_EQ(theirs_of(two_tasks("uuid", "GPU-1").runs.at(0)), 200);
}

TEST(Untangle, KeepsListsOfSlurmTogetherBetweenCommas) {
  const OldFile file = read_text(
      "JobID,NodeList,AllocTRES,ElapsedRaw,ConsumedEnergyRaw\n"
      "1,n[1,3-4,9],cpu=8,gres/gpu=16,node=4,100,9000\n");
  EXPECT_THAT(values_of(file.runs.at(0), 0).back(), Pair(100, 9000));
  EXPECT_EQ(setting_of(file.runs.at(0), "slurm.node_list"), "n[1,3-4,9]");
  EXPECT_EQ(setting_of(file.runs.at(0), "devices"), "16");
}

}  // namespace parajoule::importers::untangle_test

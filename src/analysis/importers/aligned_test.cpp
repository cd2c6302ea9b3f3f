#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"

namespace parajoule::importers {
namespace aligned_test {

using testing::HasSubstr;

constexpr const char* jobs =
    "$ sacct\n"
    "   JobID JobName      State  Elapsed   AllocTRES ConsumedEnergy \n"
    "-------- ------- ---------- -------- ----------- -------------- \n"
    "4711      my job CANCELLED+ 01:00:00 gres/gpu=1+          1.80M \n"
    "4711.ba+   batch  CANCELLED 01:00:00                      1.80M \n"
    "4712_100   array  COMPLETED 00:10:00  gres/gpu=2           360K \n"
    "4712_10+  extern  COMPLETED 00:10:00                       360K \n";

TEST(Aligned, ReadsSacctWithoutItsCutCells) {
  const OldFile file = read_text(std::string(jobs) + "done\n");
  ASSERT_EQ(file.runs.size(), 2U);
  EXPECT_EQ(file.runs[0].name, "my job");
  EXPECT_EQ(file.runs[0].state, store::State::stopped);
  EXPECT_THAT(values_of(file.runs[0], 0).back(), testing::Pair(3600, 1.8e6));
  EXPECT_THAT(values_of(file.runs[1], 0).back(), testing::Pair(600, 3.6e5));
  EXPECT_EQ(setting_of(file.runs[0], "devices"), "");
  EXPECT_EQ(setting_of(file.runs[1], "devices"), "2");
  ASSERT_EQ(file.bad.size(), 2U);
  EXPECT_EQ(file.bad[0].line, 8U);
  EXPECT_THAT(file.bad[1].what, HasSubstr("AllocTRES is ignored"));
}

TEST(Aligned, RefusesANumberThatMayBeOfAJobOrOfAStep) {
  EXPECT_THAT(refusal_of(std::string(jobs) + "4712_10+   array  COMPLETED 00:10:00\n"),
              HasSubstr("cuts job numbers"));
}

TEST(Aligned, ReadsDmon) {
  const OldFile file = read_text(
      "#Date      Time      gpu  pwr gtemp\n"
      "#YYYYMMDD  HH:MM:SS  Idx    W     C\n"
      " 20250304  23:59:59    0  100    60\n"
      " 20250304  23:59:59    1   50     -\n"
      " 20250305  00:00:01    0  200    60\n"
      " 20250305  00:00:01    1   50     -\n"
      " 20250305  00:00:03    0    -    60\n"
      " 20250305  00:00:03    1   5");
  EXPECT_DOUBLE_EQ(theirs_of(file.runs.at(0)), 400);
  EXPECT_EQ(gaps_of(file.runs.at(0), 0).size(), 1U);
  EXPECT_EQ(file.bad.at(0).line, 8U);
}

TEST(NearMiss, NamesTheMissingColumn) {
  for (const std::string field : {"utilization.gpu [%]", "temperature.gpu", "power.limit [W]"})
    EXPECT_THAT(refusal_of("timestamp, index, " + field + "\n2025/03/04 10:00:00.000, 0, 80\n"),
                HasSubstr("has no column power.draw; run nvidia-smi"));
  EXPECT_THAT(refusal_of("# gpu sm mem\n# Idx % %\n0 80 60\n"), HasSubstr("no column pwr"));
  EXPECT_THAT(refusal_of("project_name,duration,emissions\na,1,2\n"),
              HasSubstr("no column energy_consumed"));
  EXPECT_THAT(refusal_of("timestamp,name\n1,a\n"), HasSubstr("unknown format"));
}

TEST(NearMiss, NamesTheRemedy) {
  EXPECT_THAT(refusal_of("# gpu pwr gtemp\n0 100 60\n"), HasSubstr("dmon -o DT"));
  EXPECT_THAT(refusal_of("2025/03/04 10:00:00.000, 0, 99.00 W\n"), HasSubstr("with noheader"));
  EXPECT_THAT(refusal_of("5|00:10:00|9000\n"), HasSubstr("with --noheader"));
  EXPECT_THAT(refusal_of("JobID|Elapsed\n5|00:10:00\n"), HasSubstr("without a column of energy"));
  EXPECT_THAT(refusal_of("hostname,device_group,sensor,value\n"), HasSubstr("import the HDF5"));
  EXPECT_THAT(refusal_of(R"({"metadata": {"creation_dt": ""}})"), HasSubstr("import the HDF5"));
  EXPECT_THAT(refusal_of(R"({"meta": {"slurm": {}}, "jobs": []})"), HasSubstr("run sacct -DP"));
}

}  // namespace aligned_test
}  // namespace parajoule::importers

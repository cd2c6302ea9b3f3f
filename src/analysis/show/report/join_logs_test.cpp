#include "analysis/show/report/join_logs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::report {
namespace report_join_test {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;
using testing::SizeIs;

constexpr double noon = 1764504000;

double mean_of(const std::optional<Measured>& number) { return number ? number->mean : 0; }

/// An hour from noon on: a job on a node with four GPUs that takes 2 kWh, and logs of the GPUs.
struct Afternoon {
  Logs logs;
  std::vector<Point> rows;

  void add(const std::string& run, const Log& log, double energy, int devices) {
    logs[run] = log;
    if (!log.failed.empty()) return;
    Point row{.series = log.name, .label = "measured", .devices = devices};
    row.energy_kwh = Measured{.mean = energy};
    row.kinds[log.whole_nodes ? "platform" : "gpu"] = energy;
    row.behind = {run};
    rows.push_back(row);
  }
  void add_job(const std::string& number, const std::string& failed = "") {
    add("job " + number,
        {.begin = noon,
         .end = noon + 3600,
         .whole_nodes = true,
         .name = "resnet",
         .job = number,
         .failed = failed},
        2, 4);
  }
  void add_gpus(const std::string& name, double energy = 1.5, int devices = 4, double late = 5) {
    add(name, {.begin = noon + late, .end = noon + 3590, .name = name}, energy, devices);
  }
};

TEST(JoinedLogs, OfAJobAreOneRowWithTheGpusAsAPartOfTheNode) {
  Afternoon day;
  day.add_gpus("smi");
  day.add_job("17");
  join_logs(day.logs, day.rows);
  ASSERT_THAT(day.rows, SizeIs(1));
  EXPECT_EQ(day.rows[0].series, "resnet");
  EXPECT_EQ(mean_of(day.rows[0].energy_kwh), 2);
  EXPECT_THAT(day.rows[0].kinds, ElementsAre(Pair("gpu", 1.5), Pair("other", 0.5)));
  EXPECT_THAT(day.rows[0].behind, ElementsAre("job 17", "smi"));
}

TEST(JoinedLogs, OfEachNodeAddUp) {
  Afternoon day;
  day.add_job("17");
  for (const char* node : {"node1", "node2"}) day.add_gpus(node, 0.75, 2);
  join_logs(day.logs, day.rows);
  ASSERT_THAT(day.rows, SizeIs(1));
  EXPECT_EQ(day.rows[0].kinds.at("gpu"), 1.5);
}

TEST(JoinedLogs, AreNotThoseOfOtherTimesOrOfMoreThanTheJobHad) {
  Afternoon day;
  day.add_job("17");
  day.add_gpus("half the time", 1.5, 4, 1800);
  day.add_gpus("more GPUs", 1.5, 8);
  day.add_gpus("more energy", 3);
  join_logs(day.logs, day.rows);
  EXPECT_THAT(day.rows, SizeIs(4));
}

TEST(JoinedLogs, OfJobsAtOneTimeAreToldApartByTheJobsNumberAlone) {
  Afternoon day;
  day.add_job("8812345");
  day.add_job("8812399");
  day.add_gpus("smi");
  EXPECT_THAT(join_logs(day.logs, day.rows).ambiguous, ElementsAre("smi"));
  EXPECT_THAT(day.rows, SizeIs(3));
  day.add_gpus("gpu-8812399");
  join_logs(day.logs, day.rows);
  ASSERT_THAT(day.rows, SizeIs(3));
  EXPECT_THAT(day.rows[0].kinds, SizeIs(1));
  EXPECT_EQ(day.rows[1].kinds.at("gpu"), 1.5);
}

TEST(JoinedLogs, OfAJobThatFailedAreNoRunsEither) {
  Afternoon day;
  day.add_job("17", "failed");
  day.add_gpus("smi");
  EXPECT_THAT(join_logs(day.logs, day.rows).of_failed, ElementsAre("smi"));
  EXPECT_THAT(day.rows, IsEmpty());
}

TEST(JoinedLogs, LeaveARunOfOursAsItIsWithTheEnergyOfItsNodes) {
  Afternoon day;
  day.add_job("17");
  day.add("run", {.begin = noon, .end = noon + 3600, .imported = false, .name = "a", .job = "17"},
          1.7, 4);
  join_logs(day.logs, day.rows);
  ASSERT_THAT(day.rows, SizeIs(1));
  EXPECT_EQ(day.rows[0].series, "a");
  EXPECT_EQ(mean_of(day.rows[0].energy_kwh), 1.7);
  EXPECT_EQ(mean_of(day.rows[0].whole_kwh), 2);
}

}  // namespace report_join_test
}  // namespace parajoule::report

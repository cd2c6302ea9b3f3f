#include "analysis/show/summary/attempts.h"

#include <cmath>
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/summary/trained_weights.h"
#include "metering/store/folder.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::summary {
namespace attempts_test {

using base::Seconds;
using testing::ElementsAre;
using testing::HasSubstr;

/// A start of a training in which a package drew 100 W for 10 s; gives its id.
std::string add_start(const store::TemporaryFolder& folder, const std::string& before,
                      const std::filesystem::path& run_folder = {}) {
  store::Record record(store::options_in(folder));
  const store::Example example;
  if (!before.empty()) record.add(store::Setting{"continues", before, "found"});
  record.add(store::Setting{"run_folder", run_folder.string(), "found"});
  record.add(example.node);
  store::Source package = example.package;
  package.bias_relative = 0.05;
  record.add(package);
  for (int at = 0; at <= 10; ++at)
    record.add(std::vector<store::Reading>{
        {.source = 0, .seconds = Seconds(at), .value = 1000 + 100.0 * at}});
  record.finish(store::State::stopped);
  return record.id();
}

run::Run job_of(const store::TemporaryFolder& folder, const std::string& id) {
  return run::load_job(store::find_record(folder.path(), id));
}

TEST(WholeTraining, AddsUpAllStartsOfATraining) {
  const store::TemporaryFolder folder;
  const std::string first = add_start(folder, "");
  const std::string second = add_start(folder, first);
  const std::string third = add_start(folder, second);
  const run::Job job = job_of(folder, third).job;
  std::vector<std::string> ids;
  for (const auto& start : job.records) ids.push_back(start.id);
  EXPECT_THAT(ids, ElementsAre(first, second, third));
  EXPECT_EQ(job.usage().wall, Seconds(30));
  ASSERT_TRUE(job.usage().totals.measured);
  EXPECT_NEAR(job.usage().totals.measured->energy().value, 3000, 1e-6);
  // The same sensor each time: its bias adds up, its resolution does not.
  const auto one = job.records[0].usage.totals.measured->uncertainty();
  const auto all = job.usage().totals.measured->uncertainty();
  EXPECT_NEAR(all.bias.value, 3 * one.bias.value, 1e-9);
  EXPECT_NEAR(all.resolution.value, std::sqrt(3) * one.resolution.value, 1e-9);
  EXPECT_FALSE(job.usage().totals.modelled);
}

TEST(WholeTraining, IsNothingMoreForASingleStart) {
  const store::TemporaryFolder folder;
  EXPECT_EQ(starts_table(job_of(folder, add_start(folder, "")).job, terminal::Look::plain), "");
}

TEST(WholeTraining, NamesTheRecordThatIsMissing) {
  const store::TemporaryFolder folder;
  const std::string last = add_start(folder, "deadbeef");
  const run::Job job = job_of(folder, last).job;
  EXPECT_EQ(job.missing, "deadbeef");
  EXPECT_EQ(job.records.size(), 1u);
  EXPECT_THAT(starts_table(job, terminal::Look::plain),
              HasSubstr("not included: the record deadbeef"));
}

TEST(WholeTraining, EndsWhereRecordsGoInACircle) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  record.add(store::Setting{"continues", record.id(), "found"});
  record.finish(store::State::stopped);
  const run::Job job = job_of(folder, record.id()).job;
  EXPECT_EQ(job.records.size(), 1u);
}

TEST(TrainedWeights, AreInTheCheckpointWithTheHighestNumber) {
  const store::TemporaryFolder folder;
  const store::TemporaryFolder run;
  for (const char* name : {"9.ckpt", "10.ckpt", "10.rank1.ckpt", "11.ckpt.broken", "12.ckpt.part"})
    std::ofstream(run.path() / name) << "x";
  const auto lines = checkpoint_of(job_of(folder, add_start(folder, "", run.path())));
  ASSERT_FALSE(lines.empty());
  EXPECT_EQ(lines.front(), (run.path() / "10.ckpt").string());
}

TEST(TrainedWeights, TheBestOnesAreNamedBesideTheLast) {
  const store::TemporaryFolder folder;
  const store::TemporaryFolder run;
  for (const char* name : {"9.ckpt", "best.ckpt"}) std::ofstream(run.path() / name) << "x";
  const auto lines = checkpoint_of(job_of(folder, add_start(folder, "", run.path())));
  ASSERT_EQ(lines.size(), 3u);
  EXPECT_TRUE(lines[1].starts_with((run.path() / "best.ckpt").string()));
}

TEST(TrainedWeights, AreNotSpokenOfWhereThereAreNone) {
  const store::TemporaryFolder folder;
  EXPECT_TRUE(checkpoint_of(job_of(folder, add_start(folder, "", "/nowhere/at/all"))).empty());
}

}  // namespace attempts_test
}  // namespace parajoule::summary

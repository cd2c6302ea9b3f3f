#include <fmt/format.h>
#include <gmock/gmock.h>

#include "analysis/run/diagnose.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::loader_remedy_test {

using testing::HasSubstr;
using testing::StartsWith;

/// Two GPUs compute for 1 s in a step. Rank 1 waits for data, and rank 0 for rank 1.
struct GpuRun {
  int cores = 3, threads = 2;
  std::string origin = "cores and ranks";
  double load = 7.5, wait = 3;
  int steps = 9, settling = 0;
  std::string device = "cuda";

  void add_steps(store::Record& record, int rank) const {
    base::Seconds now{0};
    const auto spend = [&](const char* phase, double seconds) {
      record.add(store::Phase{rank, phase, now, now + base::Seconds(seconds)});
      now += base::Seconds(seconds);
    };
    for (int step = 0; step < steps; ++step) {
      spend(rank == 1 ? "data_wait" : "exposed_communication", wait);
      spend("forward", step < std::max(1, settling) ? 30 : 0.25);
      spend("backward", 0.5);
      spend("update", 0.25);
      record.add(store::Step{rank, step, now, 8, 1, 0, {}});
    }
    spend("evaluation", 500);
  }

  std::filesystem::path write(const store::TemporaryFolder& folder) const {
    store::Record record(store::options_in(folder));
    const auto put = [&](const char* key, const auto& value) {
      record.add(store::Setting{key, fmt::to_string(value), "found"});
    };
    record.add(store::Setting{"loader_threads", fmt::to_string(threads), origin});
    put("device_used", device);
    put("settling_steps", settling);
    put("rank.1.cores", cores);
    put("rank.1.loader_threads", threads);
    if (load > 0) put("rank.1.loader_seconds_per_batch", load);
    for (const int rank : {0, 1}) add_steps(record, rank);
    record.finish(store::State::done);
    return record.path();
  }
};

std::string advice(const GpuRun& run) {
  const store::TemporaryFolder folder;
  const store::Reader record(run.write(folder));
  for (const Finding& finding : diagnose(load_run(record)))
    if (finding.cause == "data_wait") return finding.remedy;
  return "";
}

TEST(LoaderAdvice, CountsTheCoresThatKeepUpWithSteadySteps) {
  for (const int settling : {0, 3})
    EXPECT_EQ(advice({.settling = settling}), "give each rank about 9 cores instead of 3");
}

TEST(LoaderAdvice, NamesWhatIsLacking) {
  EXPECT_THAT(advice({.origin = "file"}), HasSubstr("of 3, and leave out loader_threads"));
  EXPECT_THAT(advice({.threads = 16, .origin = "file"}), testing::EndsWith("9 cores instead of 3"));
  EXPECT_THAT(advice({.cores = 8, .threads = 7}), testing::EndsWith("9 cores instead of 8"));
  EXPECT_THAT(advice({.cores = 9, .origin = "file"}), StartsWith("set loader_threads to about 8"));
  EXPECT_THAT(advice({.cores = 9, .threads = 8}), HasSubstr("faster storage"));
  EXPECT_THAT(advice({.cores = 1, .threads = 1, .load = 0.01}), HasSubstr("faster storage"));
}

TEST(LoaderAdvice, CountsNoCoresWithoutAGpuThatIsKnownToStarve) {
  EXPECT_EQ(advice({.wait = 0.04}), "");
  const auto general = StartsWith("load the data of rank 1 faster");
  EXPECT_THAT(advice({.device = "cpu"}), general);
  EXPECT_THAT(advice({.load = 0}), general);
  EXPECT_THAT(advice({.steps = 4}), general);
  for (const int steps : {0, 1}) EXPECT_EQ(advice({.steps = steps}), "");
}

}  // namespace parajoule::run::loader_remedy_test

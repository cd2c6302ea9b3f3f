#include "analysis/show/summary/endings.h"

#include <gmock/gmock.h>

#include "analysis/show/summary/run_text.h"
#include "analysis/testing/made_up_job.h"
#include "metering/testing/test_record.h"

namespace parajoule::summary::endings_test {

using testing::HasSubstr;

constexpr auto plain = terminal::Look::plain;

TEST(LoaderAdvice, IsInTheEndingAndTheSummary) {
  const store::TemporaryFolder folder;
  const auto file = run::write_job(
      folder.path(), {.cause = "data_wait",
                      .culprit = 1,
                      .kind = store::Kind::run,
                      .settings = {{"device_used", "cuda", "found"},
                                   {"rank.1.cores", "3", "found"},
                                   {"rank.1.loader_threads", "2", "found"},
                                   {"rank.1.loader_seconds_per_batch", "1.5", "found"}}});
  EXPECT_THAT(terminal::ending_text(train_ending(file), plain, 80), HasSubstr("about 9 cores"));
  EXPECT_THAT(run_text(file, plain, 100), HasSubstr("about 9 cores"));
}

TEST(MeasureEnding, HasFifteenLinesAndOneForEachRowOnGpus) {
  const store::TemporaryFolder folder;
  run::Run run = run::load_run(
      store::Reader(run::write_job(folder.path(), {.cause = "idle_gpus",
                                                   .further_severities = {{{"hot_gpu", 1}, 0.5}},
                                                   .has_neighbour = true})));
  for (int i = 0; i < 20; ++i)
    run.notes.push_back(
        {.seconds = {}, .severity = store::Severity::warning, .text = std::to_string(i)});
  const std::string text = terminal::ending_text(measure_ending(run, "details"), plain, 80);
  EXPECT_EQ(std::ranges::count(text, '\n'), 15 + 4) << text;
  for (const char* row :
       {"\nGPUs", "\nslowed", "\nidle GPUs", "\nothers' GPUs", "\nadvice", "\nwarning"})
    EXPECT_THAT(text, HasSubstr(row));
}

}  // namespace parajoule::summary::endings_test

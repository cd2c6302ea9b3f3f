#include "runs/experiment/course.h"

#include <gmock/gmock.h>

#include "base/error.h"
#include "runs/experiment/read.h"

namespace parajoule::experiment::course_test {

void check(const std::string& keys) {
  check_course(
      resolve(wishes_in("method = 'post_local_sgd'\n" + keys, "x.toml"), {}, vocabulary()));
}

TEST(Course, PostLocalSgdAsksForItsSwitchIfTheRateNeverDecays) {
  for (const char* keys : {"schedule = 'constant'", "schedule = 'step'\nepochs = 30",
                           "schedule = 'plateau'\nepochs = 7", "cosine.warmup_epochs = 1"})
    EXPECT_THAT([&] { check(keys); }, testing::ThrowsMessage<base::Error>(
                                          testing::HasSubstr("set post_local_sgd.from_epoch")))
        << keys;
}

TEST(Course, PostLocalSgdTakesADecayOrAnEpochForItsSwitch) {
  for (const char* keys : {"", "schedule = 'step'\nepochs = 31", "schedule = 'plateau'\nepochs = 8",
                           "schedule = 'constant'\npost_local_sgd.from_epoch = 0",
                           "schedule = 'constant'\npost_local_sgd.first_decay = false"})
    EXPECT_NO_THROW(check(keys)) << keys;
}

}  // namespace parajoule::experiment::course_test

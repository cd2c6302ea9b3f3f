#include "parallel/schedule/csv.h"

#include <gmock/gmock.h>

#include "base/error.h"

namespace parajoule::schedule {
namespace csv_test {

TEST(ScheduleFile, ReadsWhatPeopleAndPyTorchWrite) {
  for (const char* text :
       {"0F0,,,0B0\n,1F0,1B0,", "My order\r\n\r\n\"0f0\";\"0b0\"\r\n;;\r\n1F0\t1B0\r\n# 2F0",
        "0UNSHARD,0F0,0SEND_F0,0RECV_B0,0B0,0REDUCE_GRAD\n1F0\u00a01B0"}) {
    const Schedule read = schedule_in(text, "x.csv");
    ASSERT_EQ(read.ranks(), 2);
    EXPECT_EQ(csv_of(read.rows()[0]) + ' ' + csv_of(read.rows()[1]), "0F0,0B0 1F0,1B0");
  }
}

TEST(ScheduleFile, IsRefusedWithTheActionNamed) {
  const auto expect = [](const char* text, const char* message) {
    EXPECT_THAT([&] { schedule_in(text, "x.csv"); },
                testing::ThrowsMessage<base::Error>(testing::HasSubstr(message)));
  };
  expect("", "x.csv: the schedule has no action");
  expect("0F0,0B0\n1F0,1X0", "x.csv: line 2: '1X0' is not an action");
  expect("0F0,0F1,0B0", "0B1 is missing");
  expect("1F0,1B0", "0F0 is missing");
  expect("0F0,0I0", "0W0 is missing");
  expect("0F0,0F0,0B0", "0F0 repeats");
  expect("0F0,0B0,0W0", "0W0 repeats a part of 0B0");
  expect("0F0\n0B0", "0B0 is on rank 1, but its stage is on rank 0");
  expect("0F0,0B0\n1B0,1F0", "1B0 waits for 1F0");
  expect("0F0,0B0,0F1,0B1\n1F0,1F1,1B0,1B1", "0B0 waits for 1B0, but rank 1 never gets past 1F1");
  expect("999999999F999999999", "too large");
}

}  // namespace csv_test
}  // namespace parajoule::schedule

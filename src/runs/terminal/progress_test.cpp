#include "runs/terminal/progress.h"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::terminal::progress_test {

/// What a pass over one megabyte in each second shows.
std::string shown_in(int seconds, std::optional<std::size_t> columns) {
  std::string shown;
  base::Seconds now{100};
  const auto write = [&](std::string_view text) { return !(shown += text).empty(); };
  {
    Progress progress({write, {}, [&] { return columns; }, [&] { return now; }}, "reading",
                      seconds * std::int64_t(1'000'000));
    for (int i = 0; i < seconds; ++i) {
      now += base::Seconds(1);
      progress.add(1'000'000);
    }
  }
  return shown;
}

TEST(Progress, APipeGetsFewWholeLines) {
  EXPECT_EQ(shown_in(4, {}), "");
  EXPECT_EQ(shown_in(8, {}), "parajoule: reading: 62 % of 8 MB, 1 MB/s, 3.0 s left\n");
  EXPECT_THAT(std::ranges::count(shown_in(36'000, {}), '\n'),
              testing::AllOf(testing::Gt(50), testing::Lt(100)));
}

TEST(Progress, ATerminalGetsOneLineThatFitsAndIsErased) {
  EXPECT_EQ(shown_in(3, 15), "\r\033[Kreading: 33 %…\r\033[Kreading: 66 %…\r\033[K");
}

TEST(Progress, CountsRunsToo) {
  std::string shown;
  base::Seconds now{0};
  const auto write = [&](std::string_view text) { return !(shown += text).empty(); };
  Progress progress({write, {}, [] { return std::nullopt; }, [&] { return now; }}, "importing",
                    8000, Progress::Unit::runs);
  now += base::Seconds(6);
  progress.advance_to(6000);
  EXPECT_EQ(shown, "parajoule: importing: 75 % of 8000 runs, 1000 runs/s, 2.0 s left\n");
}

}  // namespace parajoule::terminal::progress_test

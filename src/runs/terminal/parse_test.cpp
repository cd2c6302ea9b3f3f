#include "runs/terminal/parse.h"

#include <gtest/gtest.h>

namespace parajoule::terminal {
namespace parse_test {

double seconds(std::string_view text, DurationUnits units) {
  return parse_duration(text, units).value_or(base::Seconds(-1)).count();
}

TEST(ParseDuration, DependsOnTheCallersUnits) {
  struct Case {
    const char* text;
    double wait, run;  // -1: refused
  };
  const Case cases[] = {{"10", 10, -1},
                        {"9ms", 0.009, -1},
                        {"86400000 MS", 86400, -1},
                        {"2m", 120, 120},
                        {"2 Min ", 120, 120},
                        {"0s", 0, 0},
                        {"1min30s", 90, 90},
                        {"1h .5min", -1, 3630},
                        {"1.5 d", -1, 129600},
                        {"1-02:03:04", -1, 93784},
                        {"1min30", -1, -1},
                        {"", -1, -1},
                        {"-1s", -1, -1},
                        {"nan s", -1, -1},
                        {"1e6s", -1, -1},
                        {"1 month", -1, -1}};
  for (const auto& [text, wait, run] : cases) {
    EXPECT_EQ(seconds(text, DurationUnits::milliseconds_to_minutes), wait) << text;
    EXPECT_EQ(seconds(text, DurationUnits::seconds_to_days), run) << text;
  }
}

}  // namespace parse_test
}  // namespace parajoule::terminal

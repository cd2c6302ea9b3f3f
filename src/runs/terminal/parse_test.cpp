#include "runs/terminal/parse.h"

#include <gtest/gtest.h>

namespace parajoule::terminal {
namespace parse_test {

double seconds(std::string_view text, BareNumber bare) {
  return parse_duration(text, bare).value_or(base::Seconds(-1)).count();
}

TEST(ParseDuration, KnowsAllUnitsForEveryCaller) {
  const std::pair<const char*, double> cases[] = {
      {"9ms", 0.009}, {"86400000 MS", 86400}, {"2m", 120},        {"2 Min ", 120},
      {"0s", 0},      {"1min30s", 90},        {"1h .5min", 3630}, {"1.5 d", 129600},
      {"1,5h", 5400}, {"1-02:03:04", 93784},  {"1e6s", 1e6}};
  for (const BareNumber bare : {BareNumber::refused, BareNumber::seconds}) {
    for (const auto& [text, expected] : cases) EXPECT_EQ(seconds(text, bare), expected) << text;
    for (const char* text :
         {"1min30", "", "-1s", "nan s", "1e99s", "1 month", "1,500s", "1h,30min"})
      EXPECT_EQ(seconds(text, bare), -1) << text;
  }
  EXPECT_EQ(seconds("10", BareNumber::seconds), 10);
  EXPECT_EQ(seconds("10", BareNumber::refused), -1);
}

}  // namespace parse_test
}  // namespace parajoule::terminal

#include "runs/terminal/ending.h"

#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::terminal {
namespace ending_test {

using testing::HasSubstr;

/// Counts the lines that a terminal shows, which breaks those that are too long.
std::size_t height(const std::string& text, std::size_t columns) {
  std::size_t count = 0;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) count += (columns_of(line) - 1) / columns + 1;
  return count;
}

TEST(Ending, LeavesOutEmptyRowsAndWrapsLongOnes) {
  const Ending ending{.title = "title",
                      .answer = {{"result", "one two three four five six"}, {"speed", ""}},
                      .extras = {{"more", "x"}},
                      .warnings = {"careful"},
                      .unmetered = "fans",
                      .details = "show it"};
  EXPECT_EQ(ending_text(ending, Look::plain, 30),
            "title ────────────────────────\n"
            "result       one two three\n"
            "             four five six\n"
            "more         x\n"
            "warning      careful\n"
            "not metered  fans\n"
            "details      show it\n");
}

TEST(Ending, LeavesOutExtrasBeforeItCutsOffAReason) {
  const Ending ending{.title = "title",
                      .answer = {{"advice", "do this and that, because of it"}},
                      .extras = {20, {"extra", "one two three four"}},
                      .warnings = {"it is wrong, because of that"},
                      .details = "show it"};
  const std::string text = ending_text(ending, Look::plain, 30);
  EXPECT_THAT(text, testing::Not(HasSubstr("…")));
  EXPECT_THAT(text, HasSubstr(" four\nwarning "));
  EXPECT_LE(height(text, 30), 15U);
}

TEST(Ending, KeepsAnswerWarningsAndCommandWithinFifteenLines) {
  std::string words = "first\n";
  for (int i = 0; i < 100; ++i) words += " 漢字";
  for (const std::size_t length : {20U, 190U, 600U}) {
    const Ending ending{.title = "title",
                        .answer = {6, {"answer", words}},
                        .extras = {20, {"extra", words}},
                        .warnings = {50, words},
                        .unmetered = words,
                        .details = std::string(length, 'x')};
    for (const std::size_t columns : {80U, 100U}) {
      const std::string text = ending_text(ending, Look::plain, columns);
      EXPECT_THAT(text, HasSubstr("more: see the details\n"));
      EXPECT_THAT(text, testing::EndsWith(ending.details + "\n"));
      if (length == 600) continue;  // only the command itself can be too long
      EXPECT_EQ(height(text, columns), 15U) << text;
      EXPECT_THAT(text, HasSubstr("warning      47 more"));
      EXPECT_THAT(text, testing::ContainsRegex("(answer +first[^\n]*\n){6}"));
    }
  }
}

}  // namespace ending_test
}  // namespace parajoule::terminal

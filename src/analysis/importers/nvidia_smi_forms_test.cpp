#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"

namespace parajoule::importers::nvidia_smi_forms_test {

using testing::HasSubstr;

/// `report` once a second, with the time in place of `{}`.
std::string repeated(const std::string& report, int times) {
  std::string text;
  for (int i = 0; i < times; ++i)
    text += fmt::format(fmt::runtime(report), fmt::format("Mon Nov  3 10:00:{:02} 2025", i));
  return text;
}

constexpr const char* table =
    "{}       \n"
    "| NVIDIA-SMI 535.1    Driver Version: 535.1              |\n"
    "| Fan  Temp  Perf   Pwr:Usage/Cap |       Memory-Usage |\n"
    "|   0  Tesla T4                On | 00000000:00:04.0   |\n"
    "| N/A   40C    P0      60W /  70W |  900MiB / 15360MiB |\n"
    "|                                 |                N/A |\n"
    "|   1  Tesla T4                On | 00000000:00:05.0   |\n"
    "| 30%   40C    P8       9W /  70W |    0MiB / 15360MiB |\n"
    "|    0   N/A  N/A     4711    C   python        900MiB |\n";

TEST(NvidiaSmiForms, ReadsTheTablesOfALoop) {
  const OldRun run = read_text(repeated(table, 11)).runs.at(0);
  EXPECT_DOUBLE_EQ(theirs_of(run, 0), 600);
  EXPECT_DOUBLE_EQ(theirs_of(run), 690);
  EXPECT_EQ(run.started_utc, "2025-11-03T10:00:00.000Z");
  EXPECT_THAT(refusal_of(repeated(table, 2)), HasSubstr("fewer than ten reports"));
}

TEST(NvidiaSmiForms, ReadsThePowerOfTheBoardInReports) {
  const std::string text = repeated(
      "==============NVSMI LOG==============\n"
      "Timestamp    : {}\n"
      "GPU 00000000:31:00.0\n"
      "    Power Readings\n"
      "        Power Draw               : 100.00 W\n"
      "GPU 00000000:32:00.0\n"
      "    GPU Memory Power Readings\n"
      "        Average Power Draw       : 7.00 W\n"
      "    GPU Power Readings\n"
      "        Average Power Draw       : N/A\n"
      "        Instantaneous Power Draw : 50.00 W\n"
      "    Module Power Readings\n"
      "        Average Power Draw       : 900.00 W\n",
      11);
  EXPECT_DOUBLE_EQ(theirs_of(read_text(text).runs.at(0)), 1500);
}

/// Two GPUs for 3 s: 100 W, then 10 W more each second. `rest` has that power in place of `{0}`.
std::string without_header(const std::string& rest) {
  std::string text;
  for (int i = 0; i < 8; ++i)
    text += fmt::format("2025/11/30 10:00:0{}.000, {}, 61, ", i / 2, i % 2) +
            fmt::format(fmt::runtime(rest), 100 + i / 2 * 10) + "\n";
  return text;
}

TEST(NvidiaSmiForms, FindsThePowerInALogWithoutHeader) {
  const OldFile file =
      read_text(without_header("300.00 W, {0}.00 W") + "2025/11/30 10:00:04.000, 0, 61, 300 W, 1");
  EXPECT_DOUBLE_EQ(theirs_of(file.runs.at(0)), 690);
  EXPECT_EQ(setting_of(file.runs.at(0), "devices"), "2");
  EXPECT_THAT(file.bad.at(0).what, HasSubstr("timestamp, index, column 3, column 4, power.draw"));
  EXPECT_EQ(file.bad.at(1).line, 9U);
  for (const char* unclear : {"{0}.00", "300.00 W", "{0}.00 W, {0}.50 W"})
    EXPECT_THAT(refusal_of(without_header(unclear)), HasSubstr("with noheader")) << unclear;
}

}  // namespace parajoule::importers::nvidia_smi_forms_test

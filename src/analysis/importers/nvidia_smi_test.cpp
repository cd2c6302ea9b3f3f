#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/readers.h"
#include "analysis/importers/rounds.h"
#include "analysis/testing/made_up_file.h"
#include "base/seed.h"
#include "metering/energy/account.h"

namespace parajoule::importers {
namespace nvidia_smi_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;
using testing::SizeIs;

constexpr const char* with_units =
    "timestamp, index, power.draw [W], utilization.gpu [%], memory.used [MiB]\n"
    "2025/11/30 10:11:12.000, 0, 100.00 W, 50 %, 10 MiB\n"
    "2025/11/30 10:11:13.000, 0, 200.00 W, 60 %, 10 MiB\n"
    "2025/11/30 10:11:15.000, 0, 300.00 W, 70 %, 10 MiB\n";
constexpr const char* without_units =
    "timestamp, index, power.draw, utilization.gpu, memory.used\n"
    "2025/11/30 10:11:12.000, 0, 100.00, 50, 10\n"
    "2025/11/30 10:11:13.000, 0, 200.00, 60, 10\n"
    "2025/11/30 10:11:15.000, 0, 300.00, 70, 10\n";

TEST(NvidiaSmi, ReadsBothStylesOfHead) {
  for (const char* text : {with_units, without_units}) {
    const OldFile file = read_text(text);
    ASSERT_THAT(file.runs, SizeIs(1));
    const OldRun& run = file.runs[0];
    EXPECT_THAT(file.bad, SizeIs(0));
    EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 100), Pair(1, 200), Pair(3, 300)));
    EXPECT_DOUBLE_EQ(values_of(run, 1)[1].second, 0.6);
    EXPECT_EQ(values_of(run, 2)[0].second, 10 * 1024 * 1024);
    EXPECT_EQ(theirs_of(run, 0), 150 + 500);  // (100+200)/2 * 1 s + (200+300)/2 * 2 s
    EXPECT_EQ(theirs_of(run), 650);
    EXPECT_EQ(run.started_utc, "2025-11-30T10:11:12.000Z");
  }
}

/// `cat node1.csv node2.csv`: two nodes with a GPU each, of 100 and 200 W for a minute.
TEST(NvidiaSmi, TakesALogOfTheSameTimeBehindAnotherForThatOfAnotherNode) {
  std::string both;
  for (const int watts : {100, 200}) {
    both += "timestamp, index, power.draw [W]\n";
    for (int at = 0; at < 60; ++at)
      both += fmt::format("2025/11/30 10:11:{:02}.000, 0, {}.00 W\n", at, watts);
  }
  const OldRun run = read_text(both).runs.at(0);
  EXPECT_EQ(setting_of(run, "devices"), "2");
  EXPECT_THAT(run.nodes, SizeIs(2));
  EXPECT_EQ(run.sources.at(1).node, 1);
  EXPECT_NEAR(values_of(run, 1).back().first, 59, 1e-6);
  EXPECT_NEAR(theirs_of(run), 59 * 300, 1e-6);
}

TEST(NvidiaSmi, DoesNotCountAGpuThatNeverTellsItsPower) {
  const OldRun run =
      read_text(
          "timestamp, index, power.draw [W]\n"
          "2025/11/30 10:11:12.000, 0, 100.00 W\n2025/11/30 10:11:12.000, 1, [N/A]\n"
          "2025/11/30 10:11:13.000, 0, 100.00 W\n2025/11/30 10:11:13.000, 1, [N/A]\n")
          .runs.at(0);
  EXPECT_EQ(setting_of(run, "devices"), "1");
  EXPECT_THAT(setting_of(run, "import.doubt"), HasSubstr("no power of GPU 1"));
}

TEST(NvidiaSmi, TakesTheZoneOfTheClock) {
  EXPECT_EQ(read_text(with_units, "a.csv", 3600).runs[0].started_utc, "2025-11-30T09:11:12.000Z");
  for (const char* zoned : {"2025-11-30 10:11:12+01:00", "1764493872"})
    EXPECT_EQ(read_text(fmt::format("timestamp, index, power.draw [W]\n{}, 0, 100.00 W\n", zoned),
                        "a.csv", 3600)
                  .runs[0]
                  .started_utc,
              "2025-11-30T09:11:12.000Z")
        << zoned;
}

TEST(NvidiaSmi, HasAGapWhereThereIsNoNumber) {
  const OldFile file = read_text(
      "timestamp, uuid, power.draw [W]\n"
      "2025/11/30 10:11:12.000, GPU-a, 100.00 W\n"
      "2025/11/30 10:11:13.000, GPU-a, [N/A]\n"
      "2025/11/30 10:11:14.000, GPU-a, [Unknown Error]\n"
      "2025/11/30 10:11:15.000, GPU-a, 10O.00 W\n"
      "2025/11/30 10:11:16.000, GPU-a, 200.00 W\n"
      "2025/11/30 10:11:17.000, GPU-a\n"
      "yesterday, GPU-a, 200.00 W\n"
      "2025/11/30 10:1");
  const OldRun& run = file.runs[0];
  EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 100), Pair(4, 200)));
  EXPECT_THAT(gaps_of(run, 0), ElementsAre("failed: nvidia-smi says [N/A]",
                                           "failed: nvidia-smi says [Unknown Error]",
                                           "failed: '10O.00 W' is no number of power.draw"));
  ASSERT_THAT(file.bad, SizeIs(4));
  EXPECT_EQ(file.bad[0].line, 5u);
  EXPECT_EQ(file.bad[1].line, 7u);
  EXPECT_EQ(file.bad[1].what, "2 fields instead of 3");
  EXPECT_EQ(file.bad[2].what, "'yesterday' is not a time");
  EXPECT_EQ(file.bad[3].line, 9u);
}

TEST(NvidiaSmi, ALineOfAnotherCenturyIsBad) {
  const OldFile file = read_text(
      "timestamp, index, power.draw [W]\n"
      "1973/11/30 10:11:12.000, 0, 100.00 W\n"
      "2025/11/30 10:11:12.000, 0, 100.00 W\n"
      "1973/11/30 10:11:13.000, 0, 100.00 W\n"
      "2255/11/30 10:11:12.000, 0, 100.00 W\n");
  EXPECT_THAT(values_of(file.runs[0], 0), ElementsAre(Pair(0, 100), Pair(1, 100)));
  ASSERT_THAT(file.bad, SizeIs(2));
  EXPECT_THAT(file.bad[0].what, HasSubstr("is years away"));
}

TEST(NvidiaSmi, GoesOnWhereTheClockWentBack) {
  const OldFile file = read_text(
      "timestamp, index, power.draw [W]\n"
      "2025/10/26 02:59:58.000, 0, 100.00 W\n"
      "2025/10/26 02:59:59.000, 0, 100.00 W\n"
      "2025/10/26 02:00:00.500, 0, 100.00 W\n"  // winter time
      "2025/10/26 02:00:01.500, 0, 100.00 W\n");
  const OldRun& run = file.runs[0];
  EXPECT_THAT(values_of(run, 0),
              ElementsAre(Pair(0, 100), Pair(1, 100), Pair(2, 100), Pair(3, 100)));
  EXPECT_EQ(theirs_of(run), 300);
  ASSERT_THAT(run.notes, SizeIs(1));
  EXPECT_THAT(run.notes[0].text, HasSubstr("went back by 3598.500 s at line 4"));
}

TEST(NvidiaSmi, HasAGapWhereTheClockLeapt) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (int i = 0; i < 4; ++i)
    text += fmt::format("2025/11/30 {:02}:00:{:02}.000, 0, 100.00 W\n", i < 2 ? 10 : 11, i);
  const OldRun run = read_text(text).runs[0];
  EXPECT_THAT(gaps_of(run, 0), ElementsAre(HasSubstr("late: nothing was read for 3601.000 s")));
  EXPECT_THAT(values_of(run, 0), SizeIs(4));
}

/// Ten readings a second with [N/A] among them and a clock that goes back, against a sum of whole
/// numbers: hundredths of a watt times milliseconds.
TEST(NvidiaSmi, IsATrapezoidByBothDefinitions) {
  std::string text = "timestamp, power.draw [W]\n";
  std::int64_t doubled = 0, before = 0, last = 0;
  const int lines = 20'000;
  for (int i = 0; i < lines; ++i) {
    const bool none = i % 97 == 96;
    const std::int64_t power = 5'000 + (std::int64_t(i) * 7919) % 30'000;
    const int shown = i * 100 - (i < lines / 2 ? 0 : 1'000'000);  // behind the first line again
    const int at = shown + 2'000'000;
    text += fmt::format("2025/11/30 {:02}:{:02}:{:02}.{:03}, {}\n", 10 + at / 3'600'000,
                        at / 60'000 % 60, at / 1000 % 60, at % 1000,
                        none ? "[N/A]" : fmt::format("{}.{:02} W", power / 100, power % 100));
    if (none) continue;
    if (i > 0) doubled += (power + before) * (i * 100 - last);
    before = power;
    last = i * 100;
  }
  const OldFile file = read_text(text);
  const OldRun& run = file.runs[0];
  const double exact = double(doubled) / 2 / 100 / 1000;
  EXPECT_NEAR(theirs_of(run) / exact, 1, 1e-9);
  energy::Series series{.description = {.device = "GPU 0",
                                        .device_kind = "gpu",
                                        .quantity = energy::Quantity::power,
                                        .unit = "watts",
                                        .label = energy::Label::measured,
                                        .covers = "GPU 0"},
                        .rows = {}};
  for (const auto& [at, value] : values_of(run, 0))
    series.rows.push_back({0, base::Seconds(at), value});
  const energy::Span span{series.rows.front().at, series.rows.back().at};
  EXPECT_NEAR(energy::account(series, span).energy->value / exact, 1, 1e-9);
}

TEST(NvidiaSmi, TellsGpusApartAndWhatIsKnownOfTheirSensors) {
  const OldFile file = read_text(
      "timestamp, index, name, uuid, power.draw.average [W], power.draw.instant [W], pstate\n"
      "2025/11/30 10:11:12.000, 0, NVIDIA H100 PCIe, GPU-a, 100.00 W, 101.00 W, P0\n"
      "2025/11/30 10:11:12.001, 1, NVIDIA Made Up 9, GPU-b, 50.00 W, 51.00 W, P0\n"
      "2025/11/30 10:11:13.000, 0, NVIDIA H100 PCIe, GPU-a, 100.00 W, 101.00 W, P0\n"
      "timestamp, index, name, uuid, power.draw.average [W], power.draw.instant [W], pstate\n"
      "2025/11/30 10:11:13.001, 1, NVIDIA Made Up 9, GPU-b, 50.00 W, 51.00 W, P0\n");
  const OldRun& run = file.runs[0];
  ASSERT_THAT(run.sources, SizeIs(4));
  EXPECT_EQ(run.sources[0].covers,
            "GPU 0 NVIDIA H100 PCIe (GPU-a), power.draw.average of nvidia-smi");
  EXPECT_EQ(run.sources[0].window, base::Seconds(1));
  EXPECT_EQ(run.sources[1].window, base::Seconds(0.025));  // as the SC24 paper has it
  EXPECT_FALSE(run.sources[2].window);
  EXPECT_EQ(setting_of(run, "devices"), "2");
  EXPECT_EQ(theirs_of(run), 150);  // of one power each
  EXPECT_THAT(file.bad, SizeIs(0));
  EXPECT_THAT(run.notes[0].text, HasSubstr("ignored columns: pstate"));
}

/// Four GPUs at 400 W each for 10 s, read 4 ms after each other once a second: 16 kJ.
std::string four_gpus(const std::string& column, const std::vector<std::string>& cells) {
  std::string text = "timestamp, " + column + ", power.draw [W]\n";
  for (int at = 0; at <= 10; ++at)
    for (int gpu = 0; gpu < 4; ++gpu)
      text += fmt::format("2025/11/30 10:11:{}.{:03}, {}, 400.00 W\n", 12 + at, 4 * gpu,
                          cells[std::size_t(gpu) % cells.size()]);
  return text;
}

TEST(NvidiaSmi, TellsGpusApartByWhateverTheFileHas) {
  const std::pair<std::string, std::vector<std::string>> columns[] = {
      {"serial", {"1320420", "1320421", "1320422", "1320423"}},
      {"serial", {"[N/A]"}},  // boards for desktops have none
      {"name", {"NVIDIA A100-SXM4-40GB"}}};
  for (const auto& [column, cells] : columns) {
    const OldRun run = read_text(four_gpus(column, cells)).runs[0];
    EXPECT_EQ(setting_of(run, "devices"), "4") << column;
    EXPECT_NEAR(theirs_of(run), 16'000, 1e-6) << column;
    const bool told = cells.size() == 4;
    ASSERT_THAT(run.notes, SizeIs(told ? 0 : 1)) << column;
    if (!told) {
      EXPECT_THAT(run.notes[0].text, HasSubstr("taken as those of 4 GPU(s)"));
    }
  }
}

/// The second of two GPUs at 100 W is gone after 60 of 120 s.
TEST(NvidiaSmi, SaysThatAGpuWasLost) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (int at = 0; at <= 120; ++at)
    for (int gpu = 0; gpu < (at <= 60 ? 2 : 1); ++gpu)
      text += fmt::format("2025/11/30 10:{:02}:{:02}.000, {}, 100.00 W\n", at / 60, at % 60, gpu);
  const OldRun run = read_text(text).runs[0];
  EXPECT_NEAR(theirs_of(run, 1), 6000, 1e-6);
  EXPECT_THAT(gaps_of(run, 0), SizeIs(0));
  EXPECT_THAT(gaps_of(run, 1),
              ElementsAre("failed: no power of it in the last 60.000 s of the log"));
  ASSERT_THAT(run.notes, SizeIs(1));
  EXPECT_THAT(run.notes[0].text, HasSubstr("GPU 1: no power of it in the last 60.000 s"));
}

TEST(NvidiaSmi, HasABiasWithoutTheNameOfTheGpu) {
  EXPECT_GT(read_text(with_units).runs[0].sources[0].bias_relative.value_or(0), 0);
}

TEST(NvidiaSmi, HasNoGapsWhereItWasReadLessOften) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (const int at : {0, 1, 2, 3, 4, 5, 6, 66, 126, 186, 187, 188, 189, 190, 400, 401})
    text += fmt::format("2025/11/30 10:{:02}:{:02}.000, 0, 100.00 W\n", at / 60, at % 60);
  const OldRun run = read_text(text).runs.at(0);
  EXPECT_THAT(gaps_of(run, 0), ElementsAre(HasSubstr("for 210.000 s before line 16")));
  EXPECT_TRUE(std::ranges::is_sorted(run.readings, {}, &store::Reading::seconds));
}

TEST(NvidiaSmi, LeavesOutAPowerThatIsCutOff) {
  const auto beginning_with_31 = [](const char* others) {
    std::string text = "timestamp, power.draw [W]\n";
    for (int at = 10; at < 30; ++at)
      text += fmt::format("2025/11/30 10:11:{}.000, {}\n", at, at == 10 ? "31" : others);
    return read_text(text);
  };
  for (const char* others : {"312.40", "312.40 W"}) {
    const OldFile file = beginning_with_31(others);
    EXPECT_THAT(values_of(file.runs.at(0), 0), SizeIs(19));
    EXPECT_THAT(file.bad, ElementsAre(testing::Field(&BadLine::line, 2U)));
  }
  for (const char* of_a_spreadsheet : {"312.4", "312.45", "310"})
    EXPECT_THAT(beginning_with_31(of_a_spreadsheet).bad, SizeIs(0));
}

TEST(NvidiaSmi, SaysWhatIsMissing) {
  EXPECT_THAT(refusal_of("index, power.draw [W]\n0, 1 W\n"),
              HasSubstr("old.csv, line 1: has no column 'timestamp'"));
  EXPECT_THAT(refusal_of("timestamp, power.draw.max [W]\n"), HasSubstr("no column 'power.draw'"));
  EXPECT_THAT(refusal_of("timestamp, power.draw [W]\n1, 2\n"),
              HasSubstr("no readable line; line 2: '1' is not a time"));
}

TEST(NvidiaSmi, FollowsSummerTimeInAZoneThatIsNamed) {
  const auto in_berlin = [](std::initializer_list<const char*> times) {
    std::string log = "timestamp, index, power.draw [W]\n";
    for (const char* time : times) log += fmt::format("2026/{}.000, 0, 100.00 W\n", time);
    return read(log, "log.csv", 0, {.notation = {.zone = "Europe/Berlin"}}).file.runs.at(0);
  };
  const OldRun autumn = in_berlin({"10/25 02:59:57", "10/25 02:59:59", "10/25 02:00:00"});
  EXPECT_EQ(autumn.started_utc, "2026-10-25T00:59:57.000Z");
  EXPECT_NEAR(theirs_of(autumn), 300, 1e-6);
  const OldRun spring = in_berlin({"03/29 01:59:58", "03/29 01:59:59", "03/29 03:00:00"});
  EXPECT_EQ(spring.started_utc, "2026-03-29T00:59:58.000Z");
  EXPECT_NEAR(theirs_of(spring), 200, 1e-6);
  EXPECT_THROW(in_berlin({"03/29 01:59:59", "03/29 02:00:00"}), base::Error);
}

/// Two nodes with two GPUs each, of 200 and 300 W, that write into one file for 30 s: 30 kJ. `cell`
/// is a pattern for the node's and the GPU's number.
OldRun two_nodes(const std::string& column, const std::string& cell) {
  std::string text = "timestamp, index, " + column + ", power.draw [W]\n";
  for (int at = 0; at <= 30; ++at)
    for (int i = 0; i < 4; ++i)
      text += fmt::format("2025/11/30 10:11:{:02}.{:03}, {}, {}, {}.00 W\n", at, i / 2 * 370 + i,
                          i % 2, fmt::format(fmt::runtime(cell), i / 2, i % 2), 200 + i / 2 * 100);
  return read_text(text).runs.at(0);
}

TEST(NvidiaSmi, TellsNodesApartThatWriteIntoOneFile) {
  for (const OldRun& run : {two_nodes("hostname", "n{0}"), two_nodes("uuid", "GPU-{0}{1}")}) {
    EXPECT_NEAR(theirs_of(run), 30'000, 1e-6);
    EXPECT_THAT(run.nodes, SizeIs(2));
    ASSERT_THAT(run.sources, SizeIs(4));
    for (const store::Source& source : run.sources) EXPECT_EQ(source.node, source.source / 2);
    EXPECT_THAT(run.notes, SizeIs(0));
  }
  EXPECT_THROW(two_nodes("pstate", "P0"), base::Error);
}

TEST(NvidiaSmiNames, HaveNoUnitOrZoneThatIsIgnored) {
  const std::string rows = "\n2026/01/01 10:00:00.000, 100\n2026/01/01 10:00:01.000, 100\n";
  EXPECT_EQ(read_text("timestamp [UTC], power.draw [W]" + rows).runs.size(), 1u);
  for (const char* head : {"timestamp, power.draw [mW]", "timestamp [UTC+1], power.draw [W]"})
    EXPECT_THROW(read_text(head + rows), base::Error) << head;
}

TEST(Rounds, ShowHowManyProgramsWroteALog) {
  base::Stream random{1};
  const auto writers = [&](const std::vector<double>& phases, double jitter) {
    std::vector<std::int64_t> moments;
    for (int at = 0; at < 40; ++at)
      for (const double phase : phases)
        moments.push_back(std::int64_t(1e9 * (at + phase + random.uniform(0, jitter))));
    return writers_of(moments);
  };
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(writers({0}, 0.9), 1u);
    EXPECT_EQ(writers({0, 0.01}, 0.005), 2u);
    EXPECT_EQ(writers({0, 0.02, 0.05, 0.3}, 0.005), 4u);
  }
}

TEST(Rounds, RegularPausesDoNotMakeSeveralProgramsOfOne) {
  for (const int every : {8, 32, 60})
    for (const std::int64_t pause : {500'000'000L, 2'930'000'000L, 90'000'000'000L}) {
      std::vector<std::int64_t> moments = {0};
      for (int line = 1; line < 1200; ++line)
        moments.push_back(moments.back() + 1'003'000'000 + (line % every == 0 ? pause : 0));
      EXPECT_EQ(writers_of(moments), 1u) << every << " " << pause;
    }
}

TEST(Rounds, WholeSecondsDoNotMakeSeveralProgramsOfOne) {
  const auto writers = [](double period) {
    std::vector<std::int64_t> moments(600);
    for (std::size_t i = 0; i < moments.size(); ++i)
      moments[i] = std::int64_t(double(i) * period) * 1'000'000'000;
    return writers_of(moments);
  };
  for (const double period : {1.0, 1.03, 1.25, 1.5, 5.1}) EXPECT_EQ(writers(period), 1u) << period;
  EXPECT_EQ(writers(0.5), 2u);
}

TEST(NvidiaSmi, AGpuWithoutPowerDoesNotLengthenTheRun) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (int at = 10; at <= 40; ++at)
    text +=
        fmt::format("2025/11/30 10:11:{0}.000, 0, [N/A]\n2025/11/30 10:11:{0}.004, 1, 9 W\n", at);
  EXPECT_NEAR(read_text(text).runs.at(0).readings.back().seconds.count(), 30.004, 1e-9);
}

TEST(NvidiaSmi, ReadsTheColumnNamesOfScripts) {
  std::string rows;
  for (const int second : {0, 0, 1, 2, 2, 3})
    rows += fmt::format("2025-11-30 10:00:0{0},2,100\n2025-11-30 10:00:0{0},3,200\n", second);
  for (const std::string head : {"timestamp,gpu,power.draw\n", "timestamp,GPU_ID,Power_W\n"})
    EXPECT_NEAR(theirs_of(read_text(head + rows).runs.at(0)), 900, 1e-6) << head;
  EXPECT_EQ(read(std::string_view("timestamp,outlet,power_w\n" + rows), "x", 0).format->name,
            "log");
}

TEST(NvidiaSmi, DoesNotTakeALoadForTheNumberOfAGpu) {
  std::string text = "timestamp,gpu,power.draw\n";
  for (int second = 0; second < 6; ++second)
    text += fmt::format("2025-11-30 10:00:0{},{},100\n", second, second < 3 ? 0 : 99);
  EXPECT_EQ(setting_of(read_text(text).runs.at(0), "devices"), "1");
}

TEST(NvidiaSmi, RefusesCopiesOfOneLogButNotTheLogsOfTwoNodes) {
  const auto log_of = [](int first, int end, int least_watts) {
    std::string text = "timestamp, index, power.draw [W]\n";
    for (int i = first; i < end; ++i)
      text += fmt::format("2025/11/30 {:02}:{:02}:{:02}.250, 0, {}.00 W\n", i / 3600, i / 60 % 60,
                          i % 60, least_watts + (i % 7));
    return text;
  };
  for (const auto& [lines, again_from] :
       {std::pair(60, 0), std::pair(60, 40), std::pair(70'000, 69'000)})
    EXPECT_THAT([&] { read_text(log_of(0, lines, 100) + log_of(again_from, lines + 9, 100)); },
                testing::ThrowsMessage<base::Error>(HasSubstr("would count twice")))
        << again_from;
  EXPECT_THAT(read_text(log_of(0, 60, 100) + log_of(0, 60, 101)).runs[0].nodes, SizeIs(2));
}

TEST(NvidiaSmi, TakesSteadyGpusAfterTheClockWentBack) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (int i = 0; i < 120; ++i)
    text += fmt::format(
        "2025/11/30 10:00:{0:02}.250, 0, 60.00 W\n"
        "2025/11/30 10:00:{0:02}.251, 1, 250.00 W\n",
        i % 60);
  EXPECT_NEAR(theirs_of(read_text(text).runs[0]), 119 * 310, 1e-6);
}

TEST(NvidiaSmi, RefusesALogThatRunsBackwards) {
  std::string text = "timestamp, index, power.draw [W]\n";
  for (int second = 59; second >= 0; --second)
    text += fmt::format("2025/11/30 10:00:{:02}.000, 0, 100 W\n", second);
  EXPECT_THAT([&] { read_text(text); },
              testing::ThrowsMessage<base::Error>(HasSubstr("59 lines are earlier")));
}

}  // namespace nvidia_smi_test
}  // namespace parajoule::importers

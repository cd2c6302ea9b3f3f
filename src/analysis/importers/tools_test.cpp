// The readers of short files: Zeus, MLPerf, published runs.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"

namespace parajoule::importers {
namespace tools_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;
using testing::SizeIs;

TEST(Zeus, AddsUpWindowsAndThoseWithinOthersOnce) {
  const OldFile file = read_text(
      "start_time,window_name,elapsed_time,gpu0_energy,gpu2_energy\n"
      "1764497473.5,step, one,1.0,30.0,3.0\n"  // within the next one; its name has a comma
      "1764497472.0,epoch,10.0,1000.0,100.0\n"
      "1764497492.0,epoch,5.0,500.0,50.0\n"
      "1764497500.0,broken,x,500.0,50.0\n");
  const OldRun& run = file.runs[0];
  EXPECT_THAT(values_of(run, 0),
              ElementsAre(Pair(0, 0), Pair(10, 1000), Pair(20, 1000), Pair(25, 1500)));
  EXPECT_THAT(gaps_of(run, 1), ElementsAre(HasSubstr("reset: between two windows")));
  EXPECT_EQ(theirs_of(run, 0), 1500);
  EXPECT_EQ(theirs_of(run), 1650);
  EXPECT_EQ(run.sources[1].device, "GPU 2");
  ASSERT_THAT(run.phases, SizeIs(3));
  EXPECT_EQ(run.phases[1].name, "step,one");
  EXPECT_EQ(run.phases[1].rank, 1);
  EXPECT_EQ(run.started_utc, "2025-11-30T10:11:12.000Z");
  ASSERT_THAT(file.bad, SizeIs(1));
  EXPECT_EQ(file.bad[0].line, 5u);
  EXPECT_EQ(file.bad[0].what, "'x' is not a duration");
}

TEST(Zeus, TakesADateThatASpreadsheetHasMadeOfTheSeconds) {
  const OldFile file = read_text(
      "start_time,window_name,elapsed_time,gpu0_energy\n30.11.2025 10:11:12,epoch,10.0,1000.0\n",
      "log.csv", 3600);
  EXPECT_EQ(file.runs.at(0).started_utc, "2025-11-30T09:11:12.000Z");
}

/// Zeus lets windows overlap (docs/measure/index.md): what two of them took together is between
/// 1000 and 2000 J, but each of them took 1000 J in 10 s.
TEST(Zeus, HasARunForEachOfWindowsThatOverlap) {
  const OldFile file = read_text(
      "start_time,window_name,elapsed_time,gpu0_energy\n"
      "1764497472.0,a,10.0,1000.0\n1764497477.0,b,10.0,1000.0\n1764497478.0,step,1.0,90.0\n",
      "log.csv");
  ASSERT_THAT(file.runs, SizeIs(2));
  EXPECT_EQ(file.runs[0].name, "log a");
  EXPECT_EQ(file.runs[1].name, "log b");
  EXPECT_EQ(file.runs[1].started_utc, "2025-11-30T10:11:17.000Z");
  for (const OldRun& run : file.runs) {
    EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 0), Pair(10, 1000)));
    EXPECT_EQ(theirs_of(run), 1000);
    EXPECT_THAT(run.notes.back().text, HasSubstr("windows of this log overlap"));
  }
}

/// Windows are logged when they end, so the inner one comes first; the next one begins at once.
TEST(Zeus, TakesTheLongerOfWindowsThatBeginTogetherForTheOuterOne) {
  const OldFile file = read_text(
      "start_time,window_name,elapsed_time,gpu0_energy\n"
      "1764497472.0,step,1.0,90.0\n1764497472.0,epoch,10.0002,1000.0\n"
      "1764497482.0,epoch,10.0,1000.0\n");
  ASSERT_THAT(file.runs, SizeIs(1));
  EXPECT_THAT(gaps_of(file.runs[0], 0), SizeIs(0));
  EXPECT_EQ(theirs_of(file.runs[0]), 2000);
}

TEST(Zeus, KnowsNothingBetweenWindowsThatCountedNothing) {
  const OldFile file = read_text(
      "start_time,window_name,elapsed_time,gpu0_energy\n"
      "1764497472.0,short,0.05,0.0\n1764497492.0,epoch,5.0,500.0\n");
  EXPECT_THAT(gaps_of(file.runs[0], 0), ElementsAre(HasSubstr("reset: between two windows")));
}

TEST(Zeus, WarnsOfTimeBetweenWindows) {
  const auto doubt = [](const std::string& second_start) {
    return setting_of(read_text("start_time,window_name,elapsed_time,gpu0_energy\n"
                                "1764497401.0,step,1.0,90\n1764497400.0,epoch,10.0,1000\n" +
                                second_start + ",epoch,10.0,1000\n")
                          .runs.at(0),
                      "import.doubt");
  };
  EXPECT_THAT(doubt("1764497415.0"), HasSubstr("cover only 20.0 s of its 25.0 s"));
  EXPECT_EQ(doubt("1764497410.1"), "");
}

TEST(MlPerf, CountsTrainingAsItsSummarizerDoes) {
  const OldFile file = read_text(
      ":::MLLOG {\"time_ms\": 1764497472000, \"key\": \"power_reading\", \"value\": 9}\n"
      "0: :::MLLOG {\"time_ms\": 1764497473000, \"key\": \"power_measurement_start\"}\n"
      ":::MLLOG {\"time_ms\": 1764497473000, \"key\": \"conversion_eff\", \"value\": 0.5}\n"
      ":::MLLOG {\"time_ms\": 1764497474000, \"key\": \"power_reading\", \"value\": 100}\n"
      ":::MLLOG {\"time_ms\": 1764497476000, \"key\": \"power_reading\", \"value\": {\"value\": "
      "200}}\n"
      ":::MLLOG {\"time_ms\": 1764497477000, \"key\": \"power_reading\", \"value\": \"x\"}\n"
      ":::MLLOG {\"time_ms\": 17644974\n"
      ":::MLLOG {\"time_ms\": 1764497478000, \"key\": \"power_reading\", \"value\": 300}\n"
      ":::MLLOG {\"time_ms\": 1764497478000, \"key\": \"power_measurement_stop\"}\n");
  const OldRun& run = file.runs[0];
  EXPECT_EQ(theirs_of(run), 0.5 * (100 * 1 + 200 * 2 + 300 * 2));
  EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(1, 100), Pair(3, 200), Pair(5, 300)));
  EXPECT_THAT(gaps_of(run, 0), ElementsAre("failed: line 6 has no power"));
  EXPECT_THAT(run.notes[0].text, HasSubstr("1 readings before power_measurement_start"));
  ASSERT_THAT(file.bad, SizeIs(2));
  EXPECT_EQ(file.bad[1].line, 7u);
}

/// 100 W every other second from 1002 to 1100 s, between lines of a start and a stop at these
/// times.
OldRun measured_between(int start, int stop) {
  const auto event = [](const std::string& key, int second) {
    return ":::MLLOG {\"key\": \"power_" + key +
           "\", \"value\": 100, \"time_ms\": " + std::to_string(1000 * second) + "}\n";
  };
  std::string text = event("measurement_start", start);
  for (int second = 1002; second <= 1100; second += 2) text += event("reading", second);
  return read_text(text + event("measurement_stop", stop) + event("reading", 1102)).runs.at(0);
}

TEST(MlPerf, GoesByTheLinesOfAStartAndAStopWhoseTimesEncloseNothing) {
  for (const auto& [start, stop] : {std::pair(1000, 1000), {1000, 0}, {1100, 1100}, {5, 9}}) {
    const OldRun run = measured_between(start, stop);
    EXPECT_THAT(values_of(run, 0), SizeIs(50)) << start;
    EXPECT_THAT(run.notes.at(0).text, HasSubstr("those between the two lines are used"));
    EXPECT_EQ(setting_of(run, "import.doubt"), "");
  }
  EXPECT_EQ(theirs_of(measured_between(1000, 1000)), 10'000);
}

TEST(MlPerf, SaysThatTheReadingsCoverAPartOfTheMeasurement) {
  EXPECT_EQ(setting_of(measured_between(1000, 1101), "import.doubt"), "");
  EXPECT_THAT(setting_of(measured_between(1000, 1200), "import.doubt"),
              HasSubstr("cover only 100.0 s of the 200.0 s"));
  EXPECT_THAT(setting_of(measured_between(920, 920), "import.doubt"),
              HasSubstr("cover only 98.0 s of the 180.0 s"));
  EXPECT_THAT(measured_between(1000, 1010).notes.at(0).text, HasSubstr("only 5 of the 50"));
}

TEST(MlPerf, SaysThatTimesOccurTwice) {
  const auto doubt = [](const std::vector<std::pair<int, int>>& stretches) {
    std::string text;
    for (const auto& [first, last] : stretches)
      for (int second = first; second <= last; ++second)
        text += ":::MLLOG {\"key\": \"power_reading\", \"value\": 100, \"time_ms\": " +
                std::to_string(1000 * second) + "}\n";
    return setting_of(read_text(text).runs.at(0), "import.doubt");
  };
  EXPECT_THAT(doubt({{0, 100}, {50, 150}}), HasSubstr("line 102, and 50.0 s occur again"));
  EXPECT_THAT(doubt({{0, 100}, {0, 100}}), HasSubstr("100.0 s occur again"));
  EXPECT_EQ(doubt({{101, 200}, {0, 100}}), "");
  EXPECT_EQ(doubt({{0, 99}, {101, 101}, {100, 100}, {102, 200}}), "");
}

/// How a run ended is in the metadata of run_stop (mlcommons/logging,
/// mlperf_logging/compliance_checker/README.md).
TEST(MlPerf, CountsARunThatWasAbortedAsFailed) {
  const auto run_with = [](const std::string& end) {
    const auto event = [](const std::string& key, int at, const std::string& more) {
      return ":::MLLOG {\"key\": \"" + key + "\", \"time_ms\": " + std::to_string(at) + more +
             "}\n";
    };
    return read_text(event("run_start", 0, "") + event("power_reading", 0, ", \"value\": 100") +
                         event("power_reading", 1000, ", \"value\": 100") + end,
                     "result_0.txt")
        .runs.at(0);
  };
  const std::string stop = ":::MLLOG {\"key\": \"run_stop\", \"time_ms\": 1000, \"value\": null, ";
  EXPECT_EQ(run_with(stop + "\"metadata\": {\"status\": \"success\"}}\n").state,
            store::State::done);
  const OldRun aborted = run_with(stop + "\"metadata\": {\"status\": \"aborted\"}}\n");
  EXPECT_EQ(aborted.state, store::State::failed);
  EXPECT_THAT(aborted.why, HasSubstr("aborted"));
  EXPECT_EQ(run_with("").state, store::State::failed);  // killed
}

TEST(MlPerf, HasARunForEachMarkOfTheAnalyzer) {
  const OldFile file = read_text(
      "Time,11-30-2025 10:11:12.000,Watts,100.0,Volts,230,Amps,1,PF,0.9,Mark,a_ranging\n"
      "Time,11-30-2025 10:11:13.000,Watts,200.0,Volts,230,Amps,1,PF,0.9,Mark,a_ranging\n"
      "Time,11-30-2025 10:12:12.000,Watts,10.0,Volts,230,Amps,1,PF,0.9,Mark,a_testing\n"
      "Time,11-30-2025 10:12:13.000,Watts,20.0,Volts,230,Amps,1,PF,0.9,Mark,a_testing\n"
      "Time,11-30-2025 10:12:16.000,Watts,60.0,Volts,230,Amps,1,PF,0.9,Mark,a_testing\n"
      "Time,11-30-2025 10:12:17.000,Watts,ERR,Volts,230,Amps,1,PF,0.9,Mark,a_testing\n"
      "Time,yesterday\n");
  ASSERT_THAT(file.runs, SizeIs(2));
  EXPECT_EQ(file.runs[1].name, "a_testing");
  EXPECT_EQ(theirs_of(file.runs[1]), 30 * 5);  // the mean of three, to the last line
  EXPECT_THAT(values_of(file.runs[1], 0), SizeIs(3));
  EXPECT_THAT(file.bad, SizeIs(2));
}

constexpr double kilowatt_hour = 3.6e6;

TEST(Published, HasARunForEachRowWithWhatIsKnownOfIt) {
  const OldFile file = read_text(
      "series,gpus,local_batch_size,global_batch_size,dataset_samples,energy_kwh,energy_kwh_std,"
      "device_hours,epochs,repeats,top1_error_percent,hardware,devices_per_node,bias_relative\n"
      "a,4,256,1024,1000,2.0,0.4,8,10,5,27.5,A100,4,0.057\n"
      "a,8,256,2048,1000,,,8,10,1,,A100,4,\n"
      "a,none,256,2048,1000,1,,8,10,1,,A100,4,\n");
  ASSERT_THAT(file.runs, SizeIs(2));
  const OldRun& run = file.runs[0];
  EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 0), Pair(7200, 2 * kilowatt_hour)));
  EXPECT_EQ(setting_of(run, "devices"), "4");
  EXPECT_EQ(setting_of(run, "samples"), "10000");
  // the sample's of five from the population's: times the root of 5/4
  EXPECT_NEAR(std::stod(setting_of(run, "energy_kwh_sample_std")), 0.447213595499958, 1e-14);
  EXPECT_EQ(run.sources[0].bias_relative, 0.057);
  EXPECT_DOUBLE_EQ(run.epochs[0].numerator, 0.275);
  EXPECT_THAT(gaps_of(file.runs[1], 0), SizeIs(2));
  EXPECT_GE(file.bad.size(), 2u);
}

TEST(Formats, AreFoundByWhatIsInTheFile) {
  EXPECT_EQ(format_of("hello\nworld\n"), nullptr);
  EXPECT_EQ(format_of(""), nullptr);
  const std::string emissions = "timestamp,duration,emissions,energy_consumed\n";
  EXPECT_EQ(format_of(emissions)->name, "codecarbon");
  EXPECT_EQ(format_of("\x89HDF\r\n\x1a\n....")->name, "perun");
  EXPECT_EQ(format_of("\xEF\xBB\xBF" + emissions)->name, "codecarbon");
}

TEST(Zeus, KeepsTheLogsOfMonitorsApartUnlessOneContinuesTheOther) {
  const std::string names = "start_time,window_name,elapsed_time,";
  const std::string first = names + "gpu0_energy\n1764497472.0,train,10.0,1000.0\n" + names;
  for (const char* gpu : {"gpu0_energy", "gpu1_energy"}) {
    const OldFile file = read_text(first + gpu + "\n1764497472.1,train,9.0,900.0\n");
    EXPECT_THAT(file.bad, SizeIs(0));
    EXPECT_EQ(theirs_of(file.runs.at(0)), 1000);
    EXPECT_EQ(theirs_of(file.runs.at(1)), 900);
    EXPECT_THAT(setting_of(file.runs[0], "import.doubt"), HasSubstr("2 monitors"));
  }
  EXPECT_EQ(theirs_of(read_text(first + "gpu0_energy\n1764497492.0,b,9.0,900.0\n").runs[0]), 1900);
}

TEST(Zeus, FindsItsColumnsByName) {
  const std::string names = "gpu0_energy,Remarks,elapsed_time,window_name,start_time,\n";
  const OldRun run = read_text(names + "1000.0,good,10.0,train,1.7644974725E+09,\n").runs.at(0);
  EXPECT_THAT(values_of(run, 0), ElementsAre(Pair(0, 0), Pair(10, 1000)));
  EXPECT_EQ(run.started_utc, "2025-11-30T10:11:12.500Z");
  EXPECT_THAT(refusal_of(names + "1000.0,,10.0,train,1.7645E+09,\n"), HasSubstr("is not a time"));
}

TEST(Mlperf, ReadsTheAnalyzersLogAsASpreadsheetSavesIt) {
  const OldFile file = read_text(
      "Rack 3\n"
      "\"Time\";\"11-30-2025 10:11:12.000\";\"Watts\";\"100.0\"\n"
      "Time\t11-30-2025 10:11:13.000\tWatts\t200.0\n");
  EXPECT_EQ(theirs_of(file.runs.at(0)), 150);
}

}  // namespace tools_test
}  // namespace parajoule::importers

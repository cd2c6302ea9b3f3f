#include "base/tables/time_series.h"

#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "base/tables/intervals.h"

namespace parajoule::tables {
namespace time_series_test {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::int64_t second = 1'000'000'000;
constexpr std::int64_t start = 1'764'496'800 * second;  // 2025-11-30 10:00 UTC

double seconds_of(std::int64_t time) { return double(time - start) / 1e9; }

struct Table {
  std::vector<TimeSeries> series;
  std::vector<double> seconds, ends, values;  ///< a missing value is -1
  SeriesSummary summary;
};

Table read(const std::string& text, const Notation& notation = {},
           Subject subject = Subject::meter) {
  Table table;
  table.summary = read_time_series({.text = text,
                                    .place = "x.csv",
                                    .subject = subject,
                                    .notation = notation,
                                    .needs_dates = false},
                                   [&](const TimeSeries& series, const Sample& sample) {
                                     if (series.number == table.series.size())
                                       table.series.push_back(series);
                                     table.seconds.push_back(seconds_of(sample.time));
                                     if (sample.end) table.ends.push_back(seconds_of(*sample.end));
                                     table.values.push_back(sample.value.value_or(-1));
                                   });
  return table;
}

std::string refusal(const std::string& text, const Notation& notation = {}) {
  try {
    read(text, notation);
  } catch (const base::Error& error) {
    return error.what();
  }
  return "none";
}

/// A table with a row for each value, a minute apart.
std::string minutes(const std::string& head, const std::vector<double>& values) {
  std::string text = head + "\n";
  for (std::size_t i = 0; i < values.size(); ++i)
    text += fmt::format("2025-11-30T10:{:02}:00Z,{}\n", i, values[i]);
  return text;
}

TEST(TimeSeries, FindsTheUnitInATitle) {
  const std::pair<const char*, double> powers[] = {
      {"power_draw_W", 2},  {"Power (W)", 2},       {"PkgWatt", 2},      {"P/W", 2},
      {"powerW", 2},        {"Leistung [kW]", 2e3}, {"power_mw", 2e-3},  {"VDD_IN (mW)", 2e-3},
      {"power_uW", 2e-6},   {"Load (MW)", 2e6},     {"kilo watts", 2e3}, {"Power (K W)", 2e3},
      {"Power （kW）", 2e3}};
  for (const auto& [title, watts] : powers)
    EXPECT_THAT(read(minutes(fmt::format("time,{}", title), {2})).values, ElementsAre(watts))
        << title;
  const std::pair<const char*, double> energies[] = {
      {"energy_uj", 2e-6}, {"Watt Hours", 7200}, {"totalkWh", 7.2e6}, {"kWh.first", 7.2e6}};
  for (const auto& [title, joules] : energies)
    EXPECT_THAT(
        read(minutes(fmt::format("time,{}", title), {2}), {.columns = "kind=counter"}).values,
        ElementsAre(joules))
        << title;
  for (const char* title : {"power", "POWER_MW", "J/token", "tokens per watt", "Price (EUR/kWh)"})
    EXPECT_THAT(refusal(minutes(fmt::format("time,{}", title), {2})), HasSubstr("--columns unit="))
        << title;
}

TEST(TimeSeries, ReadsTheFormsOfScriptsAndExports) {
  for (const char* text :
       {"Date,Time,Voltage,Power (W)\n2025-11-30,10:00:01,230,62\n2025-11-30,10:00:02,230,63\n",
        "timestamp watts\n2025-11-30 10:00:01 62\n2025-11-30 10:00:02   63\n",
        "# time,watts\n1764496801,62\n1764496802,63\n", "1764496801,62 W\n1764496802,0.063 kW\n",
        "Model,WT310\nExported,2025-12-01\n\nTime;P\nUTC;kW\n30.11.2025 10:00:01;0,062\n30.11.2025 "
        "10:00:02;0,063\n",
        "when,watts\nSun Nov 30 11:00:01 CET 2025,62\nSun Nov 30 02:00:02 AM PST 2025,63\n",
        "ts,max_power_w,power_w\n20251130_100001,99,62\n2025-11-30_10-00-02,99,63\n",
        "time,usage,units\n1764496801000,62,W\n1764496802000,63000,mW\n",
        "time,watts\n2025-11-30 10:00:02,63\n2025-11-30 10:00:01,62\n",
        "time,watts\n1764496801,62\ntime,watts\n1764496802,63\n",
        "time,watts\n２０２５-11-30 10:00:01,６２\n2025-11-30 10:00:02,６３．０\n"}) {
    SCOPED_TRACE(text);
    const Table table = read(text);
    EXPECT_THAT(table.seconds, ElementsAre(1, 2));
    EXPECT_THAT(table.values, ElementsAre(62, 63));
    EXPECT_EQ(table.summary.skipped_count, 0);
  }
}

TEST(TimeSeries, TellsAMissingValueFromAnUnreadableOne) {
  const Table table =
      read("time,watts\n1764496801,unavailable\n1764496802,٦٢\n1764496803,62 V\n1764496804,–\n");
  EXPECT_THAT(table.values, ElementsAre(-1, -1, -1, -1));
  ASSERT_EQ(table.summary.skipped_count, 2);
  EXPECT_EQ(table.summary.skipped[0].line, 3);
}

TEST(TimeSeries, TakesTimesWithoutADate) {
  const auto distance = [](const Table& table) {
    return table.seconds.at(2) - table.seconds.at(0);
  };
  EXPECT_EQ(distance(read("time,watts\n23:59:59,1\n00:00:00,1\n00:00:01,1\n")), 2);
  EXPECT_EQ(distance(read("elapsed_ms,watts\n0,1\n500,1\n1000,1\n")), 1);
  const std::string uptime = "time,watts\n45991.25,1\n45992.25,1\n45993.25,1\n";
  EXPECT_THAT(refusal(uptime), HasSubstr("--columns time-unit=s"));
  EXPECT_EQ(distance(read(uptime, {.columns = "time-unit=s"})), 2);
  EXPECT_FALSE(read(uptime, {.columns = "time-unit=s"}).summary.is_dated);
}

TEST(TimeSeries, AsksWhichColumnIsMeant) {
  const std::string text =
      "Time_Of_Day_Seconds\tCPU\tPkgWatt\tRAMWatt\n1764496801.5\t-\t40.5\t5\n1764496801."
      "5\t0\t20\t2\n";
  EXPECT_THAT(refusal(text),
              HasSubstr("could be meant: 'PkgWatt', 'RAMWatt'; name the values with --columns"));
  EXPECT_THAT(read(text, {.columns = "value=PkgWatt,value=4,CPU=-"}).values, ElementsAre(45.5));
  EXPECT_THAT(read("# columns: value=RAMWatt\n" + text).values, ElementsAre(5, 2));
  const std::pair<const char*, const char*> wrong[] = {
      {"value=GFXWatt", "has no column 'GFXWatt', but 'Time"},
      {"value=3,CPU=7", "no row has '7' in the column 'CPU'"},
      {"value=3,kind=counter", "does not fit the unit"},
      {"times=middle", "must be start, end or change"}};
  for (const auto& [columns, why] : wrong)
    EXPECT_THAT(refusal(text, {.columns = columns}), HasSubstr(why));
}

TEST(TimeSeries, KeepsDevicesApart) {
  const Table table = read(
      "entity_id,state,last_changed\nsensor.a,5,2025-11-30T10:00:01.000Z\nsensor.a,6,2025-11-30T10:"
      "00:09.000Z\n"
      "sensor.b,7,2025-11-30T10:00:02.000Z\n",
      {.columns = "unit=W"});
  ASSERT_EQ(table.series.size(), 2);
  EXPECT_EQ(table.series[1].name(), "sensor.b");
  EXPECT_EQ(table.series[1].role, TimeRole::change);
}

TEST(TimeSeries, FindsDevicesThatTakeTurns) {
  const auto devices = [](const std::string& title, const std::vector<int>& cells) {
    std::string text = "time," + title + ",power_W\n";
    for (std::size_t i = 0; i < cells.size(); ++i)
      text += fmt::format("2025-11-30T10:00:{:02}Z,{},100\n", i, cells[i]);
    return read(text).series.size();
  };
  EXPECT_EQ(devices("gpu", {0, 1, 0, 1, 0}), 2);
  EXPECT_EQ(devices("index", {0, 1, 2, 0, 1, 2}), 3);
  EXPECT_EQ(devices("index", {0, 1, 2, 3, 4, 5}), 1);
  EXPECT_EQ(devices("gpu", {0, 99, 100, 100, 99, 0}), 1);
}

TEST(TimeSeries, TellsACounterFromEnergiesOfIntervalsOrAsks) {
  const auto kind = [](const char* head, const std::vector<double>& values) {
    return read(minutes(head, values)).series.at(0).kind;
  };
  EXPECT_EQ(kind("time,Wh", {1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 1}), ValueKind::counter);
  EXPECT_EQ(kind("time,Wh", {9, 9.5, 9, 8, 9, 8.5}), ValueKind::interval_energy);
  EXPECT_EQ(kind("start,Wh", {9, 9, 9}), ValueKind::interval_energy);
  EXPECT_EQ(kind("time,joules", {1, 2}), ValueKind::counter);
  for (const std::string& text : {minutes("time,Wh", {1, 2, 3}), minutes("time,joules", {9, 9, 9}),
                                  minutes("time,joules", {9, 9.5, 9, 8, 9, 8.5}),
                                  minutes("time,Wh", {1, 101, 2, 102, 3, 103}),
                                  minutes("time,Wh", {0, 1, 2, 0, 1, 2, 0, 1, 2, 0})})
    EXPECT_THAT(refusal(text), HasSubstr("kind=counter or --columns kind=interval")) << text;
}

TEST(TimeSeries, TakesTheEndOfEachRow) {
  for (const char* text : {"Start,End,Wh\n2025-11-30T10:00Z,2025-11-30T10:15Z,1\n",
                           "Period,Wh\n30.11.2025 10:00 - 10:15,1\n",
                           "Period,Wh\n2025-11-30T10:00Z/2025-11-30T10:15Z,1\n",
                           "Date,Hours,Wh\n2025-11-30,10:00-10:15,1\n",
                           "Name,A\n\nTYPE,DATE,START TIME,END TIME,USAGE,UNITS\nElectric "
                           "usage,2025-11-30,10:00,10:14,1,Wh\n"}) {
    SCOPED_TRACE(text);
    const Table table = read(text);
    EXPECT_THAT(table.seconds, ElementsAre(0));
    EXPECT_THAT(table.ends, ElementsAre(900));
    EXPECT_THAT(table.values, ElementsAre(3600));
  }
}

TEST(TimeSeries, TakesADateAndAWholeHour) {
  const std::string rows = "2025-11-30,11,5\n2025-11-30,24,6\n";
  EXPECT_THAT(refusal("Date,Hour,Wh\n" + rows), HasSubstr("may count hours from 0 or from 1"));
  const Table table = read("Date,Hour Ending,Wh\n" + rows, {.columns = "kind=interval"});
  EXPECT_THAT(table.seconds, ElementsAre(3600, 14 * 3600));
  EXPECT_EQ(table.series.at(0).role, TimeRole::end);
  EXPECT_THAT(read("Date;Hours;SE3 (EUR/MWh)\n30-11-2025;10 - 11;5\n", {}, Subject::price).seconds,
              ElementsAre(0));
}

TEST(TimeSeries, AsksForTheZoneWhereClocksChange) {
  for (const char* rows : {"2025-10-26 02:59:50,1\n2025-10-26 02:59:55,1\n2025-10-26 "
                           "02:00:00,1\n2025-10-26 02:00:05,1\n",
                           "2025-03-30 01:59:50,1\n2025-03-30 01:59:55,1\n2025-03-30 "
                           "03:00:00,1\n2025-03-30 03:00:05,1\n"}) {
    const std::string text = std::string("time,watts\n") + rows;
    EXPECT_THAT(refusal(text), HasSubstr("line 4: clocks seem to change"));
    const Table table = read(text, {.zone = "Europe/Berlin"});
    EXPECT_EQ(table.seconds.back() - table.seconds.front(), 15);
  }
}

TEST(TimeSeries, ReadsALongFileBackwardsInParts) {
  constexpr int rows = 40'000;
  std::string text = "time,watts\n";
  for (int i = rows; i > 0; --i) text += fmt::format("{},{}\n", start / second + i, i);
  std::size_t longest_part = 0;
  int count = 0, misplaced = 0;
  read_time_series(
      {.text = text,
       .place = "x.csv",
       .subject = Subject::meter,
       .notation = {},
       .release =
           [&](std::string_view part) { longest_part = std::max(longest_part, part.size()); }},
      [&](const TimeSeries&, const Sample& sample) {
        ++count;
        misplaced += sample.value != count || int(sample.line) != rows + 2 - count ? 1 : 0;
      });
  EXPECT_EQ(count, rows);
  EXPECT_EQ(misplaced, 0);
  EXPECT_GT(longest_part, 0);
  EXPECT_LT(longest_part, text.size() / 2);
}

TEST(TimeSeries, ReadsFullWidthDigits) {
  EXPECT_THAT(read("time,watts\n1764496800,１２．５\n1764496801,2\n").values, ElementsAre(12.5, 2));
}

TEST(TimeSeries, RefusesAColumnThatIsNamedTwice) {
  EXPECT_THAT(refusal(minutes("time,watts", {1, 2}), {.columns = "value=watts,value=2"}),
              HasSubstr("names 'watts' twice"));
}

/// Rows for the seconds of each block, whose value is their second unless `watts` is given.
std::string blocks(const std::vector<std::pair<int, int>>& spans, std::optional<int> watts = {}) {
  std::string text;
  for (const auto& [first, last] : spans)
    for (int at = first, step = first < last ? 1 : -1; at != last + step; at += step)
      text += fmt::format("{},{}\n", start / second + at, watts.value_or(at));
  return text;
}

TEST(TimeSeries, SortsExportsThatWereJoinedInAnyOrder) {
  for (const Subject subject : {Subject::meter, Subject::price})
    for (const std::string& rows :
         {blocks({{20, 29}, {0, 9}, {30, 39}, {10, 19}}), blocks({{9, 0}, {39, 20}, {19, 10}})}) {
      const std::string head = subject == Subject::meter ? "time,watts\n" : "time,EUR/kWh\n";
      const Table table = read(head + rows, {}, subject);
      EXPECT_THAT(table.seconds, testing::ElementsAreArray(std::views::iota(0, 40) |
                                                           std::ranges::to<std::vector>()));
      EXPECT_EQ(table.values, table.seconds);
      EXPECT_FALSE(table.summary.disorder.has_overlaps());
    }
}

TEST(TimeSeries, KeepsTheEndsOfSortedRows) {
  for (const auto& order : {std::vector{3, 4, 5, 0, 1, 2}, std::vector{2, 1, 0, 5, 4, 3}}) {
    std::string text = "start,end,power_W\n";
    for (const int minute : order)
      text += fmt::format("2025-11-30T10:0{0}:00Z,2025-11-30T10:0{0}:1{0}Z,5\n", minute);
    EXPECT_THAT(read(text).ends, ElementsAre(10, 71, 132, 193, 254, 315)) << text;
  }
}

TEST(TimeSeries, FindsTheOrderInANotationThatOnlyTheLastRowShows) {
  // With the day first, the first three rows would go back in time.
  const Table table = read(
      "time;power_W\n01/05/2025 10:00:00;1\n02/04/2025 10:00:00;2\n03/03/2025 10:00:00;3\n"
      "04/13/2025 10:00:00;4\n",
      {.zone = "UTC"});
  EXPECT_THAT(table.values, ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(table.summary.disorder.early_samples, 0);
}

TEST(TimeSeries, TellsRepeatedRowsFromOtherValuesForTheSameTime) {
  const std::string head = "time,watts\n" + blocks({{0, 30}});
  EXPECT_FALSE(read(head + blocks({{10, 20}})).summary.disorder.has_overlaps());
  const Table table = read(head + "soon,1\n" + blocks({{10, 20}}, 500));
  EXPECT_TRUE(table.summary.disorder.has_overlaps());
  EXPECT_EQ(table.summary.disorder.first_line, 34);
  EXPECT_EQ(table.summary.skipped_count, 1);
}

TEST(TimeSeries, TakesIntervalsOfTheClockToStartAtTheirTimes) {
  const Notation of_intervals{.columns = "kind=interval"};
  EXPECT_EQ(read(minutes("time,kWh", {1, 2}), of_intervals).series.at(0).role, TimeRole::start);
  EXPECT_EQ(read("time,J\n" + blocks({{0, 5}}), of_intervals).series.at(0).role, TimeRole::end);
}

std::vector<std::int64_t> lengths(TimeRole role, const std::vector<std::int64_t>& times) {
  std::vector<std::int64_t> found;
  Intervals intervals(
      role, [&](const Interval& interval) { found.push_back(interval.end - interval.begin); });
  for (const std::int64_t time : times)
    intervals.add({.line = 0, .time = time, .end = {}, .value = 1});
  intervals.finish();
  return found;
}

TEST(Intervals, FollowAChangeOfLengthButBridgeNoMissingRow) {
  EXPECT_THAT(lengths(TimeRole::start, {0, 60, 120, 135, 150}), ElementsAre(60, 60, 15, 15, 15));
  EXPECT_THAT(lengths(TimeRole::start, {0, 15, 30, 90, 150, 210}),
              ElementsAre(15, 15, 60, 60, 60, 60));
  EXPECT_THAT(lengths(TimeRole::end, {0, 60, 120, 135, 150}), ElementsAre(60, 60, 60, 15, 15));
  EXPECT_THAT(lengths(TimeRole::start, {0, 120, 180, 300, 420, 480, 540}), testing::Each(60));
  EXPECT_THAT(lengths(TimeRole::change, {0, 7, 23, 31}), ElementsAre(7, 16, 8));
}

}  // namespace time_series_test
}  // namespace parajoule::tables

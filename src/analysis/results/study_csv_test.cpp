#include "analysis/results/study_csv.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::results {
namespace study_csv_test {

using testing::ElementsAre;
using testing::HasSubstr;

const std::string head =
    "series,gpus,local_batch_size,dataset_samples,epochs,energy_kwh,device_hours,repeats\n";

FromCsv read(const std::string& text) { return read_csv(text, "x.csv"); }

TEST(StudyCsv, ReadsQuotesAndLineEndsOfAllKinds) {
  const auto found =
      read("\xEF\xBB\xBFseries,\"gpus\",device_hours\r\n\"a, \"\"b\"\"\",4,1.50\r\n\r\n");
  ASSERT_EQ(found.rows.size(), 1u);
  EXPECT_EQ(found.rows[0].series, "a, \"b\"");
  EXPECT_EQ(found.rows[0].devices, 4);
  EXPECT_DOUBLE_EQ(found.rows[0].device_hours->half_unit, 0.005);
  EXPECT_THAT(found.missing, ElementsAre("x.csv line 2: no energy_kwh"));
}

TEST(StudyCsv, TellsWhatItCannotUseAndGoesOn) {
  const auto found = read(head +
                          "a,4,256,1000,10,1.2,nan,5\n"
                          "a,8,256,1000,10,-3,2.0,5\n"
                          "a,0,256,1000,10,1,0,5\n"
                          "a,2,x,1000,10,1,3,5,9\n"
                          "a,2\n");
  EXPECT_EQ(found.rows.size(), 4u);
  EXPECT_THAT(found.missing,
              ElementsAre("x.csv line 2: device_hours 'nan' is not a number",
                          "x.csv line 2: no device_hours",
                          "x.csv line 3: energy_kwh is -3: ignored, because it must be above 0",
                          "x.csv line 4: gpus is 0: ignored, because it must be above 0",
                          "x.csv line 4: device_hours is 0: ignored, because it must be above 0",
                          "x.csv line 4: the number of devices is missing",
                          "x.csv line 5: skipped, because it has 9 fields instead of 8",
                          "x.csv line 6: no energy_kwh", "x.csv line 6: no device_hours"));
  EXPECT_FALSE(found.rows[0].device_hours);
  EXPECT_FALSE(found.rows[1].energy_kwh);
}

TEST(StudyCsv, ReadsWhatSpreadsheetsWriteWhereNumbersHaveCommas) {
  for (const char* text : {"series;gpus;device_hours;energy_kwh\r\na;4;1,50;\"2,5\"\r\n",
                           "series\tgpus\tdevice_hours\tenergy_kwh\na\t4\t1.50\t2.5\n"}) {
    const auto found = read(text);
    ASSERT_EQ(found.rows.size(), 1u);
    EXPECT_EQ(found.rows[0].device_hours->mean, 1.5);
    EXPECT_DOUBLE_EQ(found.rows[0].device_hours->half_unit, 0.005);
    EXPECT_EQ(found.rows[0].energy_kwh->mean, 2.5);
  }
}

TEST(StudyCsv, AsksWhetherAPointBetweenSemicolonsIsThatOfThousands) {
  EXPECT_THAT([] { read("series;gpus;energy_kwh;device_hours\na;4;2.512;8.125\n"); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("may be 2512 or 2.512")));
  const auto found = read("series;gpus;energy_kwh;device_hours\na;4;2.512;8.12\n");
  EXPECT_EQ(found.rows.at(0).energy_kwh->mean, 2.512);
}

TEST(StudyCsv, TellsNumbersThatNoRunCanHave) {
  const auto found = read(head +
                          "a,1e300,256,1000,10,1,2,1\n"
                          "a,4.5,256,1000,10,1,2,1\n"
                          "a,4,256,1000,10,1e308,1e-320,1e12\n");
  for (const Point& row : found.rows) EXPECT_EQ(row.repeats, 1);
  EXPECT_EQ(found.rows[0].devices, 0);
  EXPECT_EQ(found.rows[1].devices, 0);
  EXPECT_FALSE(found.rows[2].energy_kwh);
  EXPECT_FALSE(found.rows[2].device_hours);
  EXPECT_THAT(
      found.missing,
      testing::IsSupersetOf(
          {"x.csv line 2: gpus '1e300' is not a possible value",
           "x.csv line 3: gpus is 4.5: ignored, because it must be a whole number up to 1000000000",
           "x.csv line 4: energy_kwh '1e308' is not a possible value"}));
}

TEST(StudyCsv, TellsAnErrorThatIsNoPercentage) {
  const auto found = read(
      "series,gpus,device_hours,energy_kwh,top1_error_percent\na,1,1,1,101\na,1,1,1,-1\na,1,1,1,"
      "0\n");
  EXPECT_THAT(
      found.missing,
      ElementsAre(
          "x.csv line 2: top1_error_percent is 101: ignored, because it must be from 0 to 100",
          "x.csv line 3: top1_error_percent is -1: ignored, because it must be from 0 to 100"));
  EXPECT_FALSE(found.rows[1].error);
  EXPECT_TRUE(found.rows[2].error);
}

TEST(StudyCsv, TellsAColumnThatStandsTwiceAndATableWithoutRows) {
  EXPECT_THAT(
      read("series,gpus,device_hours,device_hours,energy_kwh\na,1,1,2,1\n").missing,
      ElementsAre("x.csv line 1: the column 'device_hours' is there twice; the first one is used"));
  EXPECT_THAT(read(head).missing, ElementsAre("x.csv: has column names but no rows"));
}

TEST(StudyCsv, TellsAQuoteThatNeverEnds) {
  const auto found =
      read(head + "a,4,256,1000,10,1,2,1\n\"a,4,256,1000,10,1,2,1\na,8,1,1,1,1,1,1\n");
  EXPECT_EQ(found.rows.size(), 2u);
  EXPECT_THAT(found.missing,
              ElementsAre("x.csv line 3: left out, because a quote in it is never closed"));
}

TEST(StudyCsv, RefusesWhatIsNoTableOfRuns) {
  for (const char* text : {"", "a,b\n1,2\n", "series,device_hours\na,1\n"}) try {
      read(text);
      ADD_FAILURE() << text;
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::input);
      EXPECT_THAT(error.what(), HasSubstr("'x.csv' is not a CSV file of runs"));
    }
  EXPECT_THROW(read_csv(std::filesystem::path("/nowhere/x.csv")), base::Error);
}

TEST(StudyCsv, TakesTheSamplesDeviationUnderItsOwnName) {
  const auto found =
      read("series,devices,device_hours,device_hours_sample_std,repeats\na,1,2,0.5,4\n");
  EXPECT_DOUBLE_EQ(*found.rows[0].device_hours->deviation, 0.5);
}

TEST(StudyCsv, RowsOfSingleRunsBecomeRepeats) {
  const auto points = grouped(read(head + "a,4,256,1000,10,1.0,2.0,1\n"
                                          "b,4,256,1000,10,9.0,2.0,1\n"
                                          "a,4,256,1000,10,1.2,2.2,\n"
                                          "a,8,256,1000,10,5,5,1\n")
                                  .rows);
  ASSERT_EQ(points.size(), 3u);
  EXPECT_EQ(points[0].repeats, 2);
  EXPECT_DOUBLE_EQ(points[0].energy_kwh->mean, 1.1);
  EXPECT_NEAR(*points[0].energy_kwh->deviation, 0.1 * std::sqrt(2.0), 1e-12);
  EXPECT_THAT(points[0].behind, ElementsAre("x.csv line 2", "x.csv line 4"));
  EXPECT_TRUE(points[1].preliminary());
}

}  // namespace study_csv_test
}  // namespace parajoule::results

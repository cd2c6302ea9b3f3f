#include "analysis/hardware/tariff.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_run.h"
#include "base/error.h"

namespace parajoule::hardware {
namespace tariff_test {

using testing::HasSubstr;

Moment utc(const std::string& time) { return moment_in("--start", time + "Z"); }

// The forms in which the two services export their tables.
constexpr const char* electricity_maps =
    "Datetime (UTC),Country,Zone name,Zone id,Carbon intensity gCO₂eq/kWh (direct),Carbon "
    "intensity "
    "gCO₂eq/kWh (Life cycle),Carbon-free energy percentage (CFE%)\n"
    "2026-01-01 00:00:00,Germany,Germany,DE,300.5,350,55\n"
    "2026-01-01 01:00:00,Germany,Germany,DE,200,250,60\n"
    "2026-01-01 02:00:00,Germany,Germany,DE,100,150,70\n";

constexpr const char* entsoe =
    "\"MTU (CET/CEST)\",\"Area\",\"Sequence\",\"Day-ahead Price (EUR/MWh)\"\n"
    "\"25/10/2026 01:00:00 - 25/10/2026 02:00:00\",\"BZN|DE-LU\",\"Sequence 1\",\"80\"\n"
    "\"25/10/2026 01:00:00 - 25/10/2026 02:00:00\",\"BZN|DE-LU\",\"Sequence 2\",\"999\"\n"
    "\"25/10/2026 02:00:00 - 25/10/2026 03:00:00\",\"BZN|DE-LU\",\"Sequence 1\",\"60\"\n"
    "\"25/10/2026 02:00:00 - 25/10/2026 03:00:00\",\"BZN|DE-LU\",\"Sequence 1\",\"-40\"\n"
    "\"25/10/2026 03:00:00 - 25/10/2026 04:00:00\",\"BZN|DE-LU\",\"Sequence 1\",\"20.5\"\n"
    "\"25/10/2026 04:00:00 - 25/10/2026 05:00:00\",\"BZN|DE-LU\",\"Sequence 1\",\"n/e\"\n";

TEST(Tariff, NamesTheFirstGapThatIsNotOver) {
  const Tariff price =
      Tariff::in_table(Tariff::Of::price,
                       "time,Price [EUR/MWh]\n2026-01-01T00:00Z,80\n2026-01-01T01:00Z,70\n"
                       "2026-01-01T02:00Z,NaN\n2026-01-01T03:00Z,60\n",
                       "prices.csv");
  const std::string whole = "covers 2026-01-01 00:00 UTC to 2026-01-01 04:00 UTC";
  EXPECT_EQ(price.coverage_text(utc("2026-01-01T02:30")),
            whole + " with a gap from 2026-01-01 02:00 UTC to 2026-01-01 03:00 UTC");
  EXPECT_EQ(price.coverage_text(utc("2026-01-01T03:00")), whole);
}

TEST(Tariff, ReadsElectricityMaps) {
  const Tariff carbon = Tariff::in_table(Tariff::Of::carbon, electricity_maps, "DE.csv");
  EXPECT_EQ(carbon.mean(utc("2026-01-01T00:00"), utc("2026-01-01T01:00")), 350);
  EXPECT_EQ(carbon.mean(utc("2026-01-01T00:30"), utc("2026-01-01T01:30")), 300);
  EXPECT_EQ(carbon.mean(utc("2026-01-01T02:30"), utc("2026-01-01T03:30")), std::nullopt);
}

// Clocks go back on 25 October 2026: 02:00 CEST is 00:00 UTC, and 02:00 CET 01:00 UTC.
TEST(Tariff, ReadsPricesOfEntsoeAcrossTheEndOfSummerTime) {
  const Tariff price = Tariff::in_table(Tariff::Of::price, entsoe, "prices.csv");
  EXPECT_EQ(price.currency(), "EUR");
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-10-24T23:00"), utc("2026-10-25T00:00")), 0.08);
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-10-25T00:00"), utc("2026-10-25T01:00")), 0.06);
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-10-25T01:00"), utc("2026-10-25T02:00")), -0.04);
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-10-25T02:00"), utc("2026-10-25T03:00")), 0.0205);
}

TEST(Tariff, ReadsOlderExportsOfEntsoe) {
  const Tariff price = Tariff::in_table(Tariff::Of::price,
                                        "MTU (CET/CEST),Day-ahead Price [EUR/MWh],Currency\n"
                                        "01.07.2022 00:00 - 01.07.2022 01:00,365.5,EUR\n"
                                        "01.07.2022 01:00 - 01.07.2022 02:00,340,EUR\n",
                                        "prices.csv");
  EXPECT_DOUBLE_EQ(*price.mean(utc("2022-06-30T22:00"), utc("2022-06-30T23:00")), 0.3655);
}

TEST(Tariff, ReadsTimesWithAZoneAlone) {
  const std::string head = "time,price_per_kwh\n";
  const Tariff price = Tariff::in_table(
      Tariff::Of::price, head + "2026-01-01T00:00+01:00,0.3\n2026-01-01T01:00+01:00,0.2\n", "x");
  EXPECT_EQ(price.mean(utc("2025-12-31T23:00"), utc("2026-01-01T00:00")), 0.3);
  try {
    Tariff::in_table(Tariff::Of::price, head + "2026-01-01 00:00,0.3\n2026-01-01 01:00,0.2\n", "x");
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_THAT(error.what(), HasSubstr("has no time zone"));
  }
}

TEST(Tariff, IsANumberOrAFile) {
  for (const char* text : {"0.31", "0,31", "0,310", "0,31 €", "$0.31"})
    EXPECT_EQ(Tariff::told(Tariff::Of::price, text).always(), 0.31) << text;
  for (const char* text : {"-1", "-0,3", "cheap", "1,012"})
    EXPECT_THROW(Tariff::told(Tariff::Of::price, text), base::Error) << text;
  EXPECT_THROW(Tariff::in_table(Tariff::Of::price, electricity_maps, "DE.csv"), base::Error);
}

TEST(Tariff, FindsTheCheapestStartInTime) {
  const Tariff carbon = Tariff::in_table(Tariff::Of::carbon, electricity_maps, "DE.csv");
  const auto start = [&](const char* earliest, const char* end) {
    return cheapest_start(carbon, 3600, utc(earliest), utc(end));
  };
  const auto late = start("2026-01-01T00:30", "2026-01-01T03:00");
  ASSERT_TRUE(late);
  EXPECT_EQ(late->at, utc("2026-01-01T02:00"));
  EXPECT_EQ(late->mean, 150);
  EXPECT_EQ(late->at_once, 300);
  EXPECT_EQ(start("2026-01-01T00:30", "2026-01-01T02:30")->at, utc("2026-01-01T01:30"))
      << "it ends as late as it may";
  EXPECT_EQ(start("2026-01-02T00:00", "2026-01-03T00:00"), std::nullopt);
}

/// Prices of hours from midnight on.
Tariff hourly(const std::vector<double>& prices) {
  std::string text = "time,price_per_kwh\n";
  for (std::size_t hour = 0; hour < prices.size(); ++hour)
    text += fmt::format("2026-01-01T{:02}:00Z,{}\n", hour, prices[hour]);
  return Tariff::in_table(Tariff::Of::price, text, "x");
}

TEST(Tariff, FindsTheCheapestStartOfARunThatTakesNoWholeHours) {
  const Moment midnight = utc("2026-01-01T00:00");
  const auto start = [&](const std::vector<double>& prices) {
    return *cheapest_start(hourly(prices), 1.5 * 3600, midnight, midnight + 4 * 3600);
  };
  // Half an hour at 0.5 and one at 0.4, which it leaves before it gets dear.
  EXPECT_EQ(start({1, 0.5, 0.4, 0.9}).at, utc("2026-01-01T01:30"));
  EXPECT_NEAR(start({1, 0.5, 0.4, 0.9}).mean, (0.5 * 0.5 + 0.4) / 1.5, 1e-12);
  EXPECT_NEAR(start({0.1, -0.2, -0.1, 0.3}).mean, (-0.2 - 0.5 * 0.1) / 1.5, 1e-12);
  EXPECT_EQ(start({0.3, 0.3, 0.3, 0.3}).at, midnight) << "the earliest of equal ones";
}

TEST(Tariff, HasTheMeanOfItsMinutesOverAnySpan) {
  const std::vector<double> prices = {3, -1, 4, 1, 5, 9, 2};
  const Tariff tariff = hourly(prices);
  for (std::size_t begin = 0; begin < 420; begin += 20) {
    double sum = 0;
    for (std::size_t end = begin + 1; end <= 420; ++end) {
      sum += prices[(end - 1) / 60];
      const auto mean = tariff.mean(tariff.first() + 60. * begin, tariff.first() + 60. * end);
      ASSERT_NEAR(mean.value(), sum / double(end - begin), 1e-12) << begin << " " << end;
    }
  }
}

TEST(Tariff, FindsAStartThatEndsWithTheTable) {
  const Moment midnight = utc("2026-01-01T00:00");
  EXPECT_EQ(cheapest_start(hourly({3, 2, 1}), 5400, midnight, midnight + 86400)->at,
            utc("2026-01-01T01:30"));
}

TEST(Tariff, GuessesNeitherDatesNorValues) {
  const auto read = [](const std::string& rows, tables::Notation notation = {}) {
    return Tariff::in_table(Tariff::Of::carbon, "time,grams_per_kwh\n" + rows, "x", notation);
  };
  const std::string either = "01/02/2027 00:00 +00:00,1\n01/02/2027 01:00 +00:00,2\n";
  EXPECT_THROW(read(either), base::Error);
  EXPECT_EQ(read(either, {.dates = tables::DateOrder::month_first}).first(),
            utc("2027-01-02T00:00"));
  const std::string rows = "2027-01-01T00:00Z,1\n2027-01-01T01:00Z,2\n2027-01-01T02:00Z,";
  EXPECT_EQ(read(rows + "n/e\n").last(), utc("2027-01-01T02:00"));
  for (const char* wrong : {"0.1l\n", "-999\n"}) EXPECT_THROW(read(rows + wrong), base::Error);
}

TEST(Tariff, HasGapsWhereHoursAreMissing) {
  std::string text = "time,price_per_kwh\n";
  for (const char* hour : {"00", "01", "02", "05", "06"})
    text += fmt::format("2026-01-01T{}:00Z,0.2\n", hour);
  const Tariff price = Tariff::in_table(Tariff::Of::price, text, "x");
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-01-01T01:00"), utc("2026-01-01T03:00")), 0.2);
  EXPECT_EQ(price.mean(utc("2026-01-01T02:00"), utc("2026-01-01T04:00")), std::nullopt);
  EXPECT_EQ(cheapest_start(price, 7200, utc("2026-01-01T02:00"), utc("2026-01-01T07:00"))->at,
            utc("2026-01-01T05:00"));
}

// Europe's day-ahead market went from hours to quarters of them on 1 October 2025.
TEST(Tariff, ReadsHoursAndQuartersOfOneTable) {
  std::string text = "MTU (CET/CEST),Day-ahead Price (EUR/MWh)\n";
  for (const int hour : {21, 22})
    text += fmt::format("30/09/2025 {}:00:00 - 30/09/2025 {}:00:00,100\n", hour, hour + 1);
  text += "30/09/2025 23:00:00 - 01/10/2025 00:00:00,100\n";
  for (const int minute : {0, 15, 30})
    text += fmt::format("01/10/2025 00:{:02}:00 - 01/10/2025 00:{}:00,{}\n", minute, minute + 15,
                        minute);
  text += "01/10/2025 00:45:00 - 01/10/2025 01:00:00,45\n";
  const Tariff price = Tariff::in_table(Tariff::Of::price, text, "prices.csv");
  EXPECT_DOUBLE_EQ(*price.mean(utc("2025-09-30T19:00"), utc("2025-09-30T22:00")), 0.1);
  EXPECT_DOUBLE_EQ(*price.mean(utc("2025-09-30T22:00"), utc("2025-09-30T23:00")), 0.0225);
  EXPECT_EQ(price.last(), utc("2025-09-30T23:00"));
}

// The second hour that begins at 02:00 is in winter, even if nobody knows the price of the first.
TEST(Tariff, KnowsTheHourThatComesTwiceByTheRowAbove) {
  const Tariff price = Tariff::in_table(Tariff::Of::price,
                                        "MTU (CET/CEST),Day-ahead Price (EUR/MWh)\n"
                                        "25/10/2026 02:00:00 - 25/10/2026 03:00:00,n/e\n"
                                        "25/10/2026 02:00:00 - 25/10/2026 03:00:00,70\n"
                                        "25/10/2026 03:00:00 - 25/10/2026 04:00:00,80\n",
                                        "prices.csv");
  EXPECT_EQ(price.first(), utc("2026-10-25T01:00"));
}

// Clocks go forward on 29 March 2026: 01:00 CET is followed by 03:00 CEST.
TEST(Tariff, ReadsPricesOfEntsoeAcrossTheBeginOfSummerTime) {
  const Tariff price = Tariff::in_table(Tariff::Of::price,
                                        "MTU (CET/CEST),Day-ahead Price (EUR/MWh)\n"
                                        "29/03/2026 00:00:00 - 29/03/2026 01:00:00,10\n"
                                        "29/03/2026 01:00:00 - 29/03/2026 03:00:00,20\n"
                                        "29/03/2026 03:00:00 - 29/03/2026 04:00:00,30\n",
                                        "prices.csv");
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-03-29T00:00"), utc("2026-03-29T01:00")), 0.02);
  EXPECT_DOUBLE_EQ(*price.mean(utc("2026-03-29T01:00"), utc("2026-03-29T02:00")), 0.03);
}

TEST(Tariff, RefusesTwoPricesForOneHour) {
  const auto read = [](const char* second) {
    return Tariff::in_table(Tariff::Of::price,
                            fmt::format("time,price_per_kwh\n2026-01-01T00:00Z,0.3\n"
                                        "2026-01-01T01:00Z,0.2\n2026-01-01T01:00Z,{}\n"
                                        "2026-01-01T02:00Z,0.1\n2026-01-01T03:00Z,0.1\n",
                                        second),
                            "x");
  };
  EXPECT_DOUBLE_EQ(*read("0.2").mean(utc("2026-01-01T01:00"), utc("2026-01-01T02:00")), 0.2);
  EXPECT_THROW(read("0.4"), base::Error);
}

TEST(Tariff, CountsEachHourWithTheEnergyItTook) {
  const store::TemporaryFolder folder;
  const run::Run record = run::load_run(plan::MadeUpRun{}.write(folder.path()));
  // The run waits for 10 s at 50 W, then trains at 100 W until its evaluation.
  const double start = moment_in("--start", record.header.started_utc);
  const auto row = [&](double seconds, double price) {
    return fmt::format("{:.3f},{}\n", start + seconds, price);
  };
  const Tariff price = Tariff::in_table(
      Tariff::Of::price,
      "time,price_per_kwh\n" + row(0, 1) + row(20, 4) + row(40, 4) + row(60, 4) + row(80, 4), "x");
  const double all = 50 * (10 + 8 + 3) + 100 * 55.;
  EXPECT_NEAR(*mean_over(price, record), (1500 * 1 + (all - 1500) * 4) / all, 1e-6);
}

TEST(Tariff, CoversARunThatBeginsAndEndsWithItButForRounding) {
  const store::TemporaryFolder folder;
  const run::Run record = run::load_run(plan::MadeUpRun{}.write(folder.path()));
  const double start = moment_in("--start", record.header.started_utc);
  const auto shifted_by = [&](double seconds) {
    const std::string table =
        fmt::format("time,price_per_kwh\n{:.6f},2\n{:.6f},2\n", start + seconds,
                    start + seconds + plan::MadeUpRun{}.length() / 2);
    return mean_over(Tariff::in_table(Tariff::Of::price, table, "x"), record);
  };
  for (const double sign : {-1, 1}) {
    EXPECT_NEAR(shifted_by(sign * 1e-5).value_or(0), 2, 1e-9);
    EXPECT_FALSE(shifted_by(sign));
  }
}

}  // namespace tariff_test
}  // namespace parajoule::hardware

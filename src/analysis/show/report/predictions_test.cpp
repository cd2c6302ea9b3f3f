// What a page says of runs that were predicted.

#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/study_page.h"

namespace parajoule::report {
namespace predictions_test {

using testing::HasSubstr;
using testing::Not;

/// A run of an hour, or half as long, that took 1 kWh.
PlannedRun planned(const std::string& id, bool time, bool energy) {
  return {.run = {"large", id},
          .minutes = {.value = 60,
                      .low = 55,
                      .high = 70,
                      .measured = time ? 60. : 30.,
                      .difference_percent = time ? 0. : 100.,
                      .held = time},
          .kwh = Predicted{.value = 1.25,
                           .low = energy ? 0.9 : 1.1,
                           .high = 1.5,
                           .measured = 1,
                           .difference_percent = 25,
                           .held = energy}};
}

Pages pages_of(Predictions predictions) {
  Point point{.series = "large", .label = "measured", .devices = 4};
  point.energy_kwh = Measured{.mean = 1};
  point.device_hours = Measured{.mean = 4};
  point.ids = {"aaaaaaaa"};
  return study_pages({.points = {point}, .predictions = std::move(predictions)});
}

std::string shown(Predictions predictions) {
  std::ostringstream out;
  write_markdown(pages_of(std::move(predictions)).shown, out);
  return out.str();
}

TEST(PredictionsSection, SaysHowManyIntervalsHeld) {
  const auto a = planned("aaaaaaaa", true, true), b = planned("b", false, true),
             c = planned("c", true, false);
  EXPECT_THAT(shown({.runs = {a, b, c}}),
              HasSubstr("2 of 3 runs took as long as predicted, and 2 of 3 as much energy."));
  EXPECT_THAT(shown({.runs = {a}}),
              HasSubstr("The run took as long as predicted, and as much energy."));
  EXPECT_THAT(shown({.runs = {b}}),
              HasSubstr("The energy of the run was as predicted, but not its time."));
  PlannedRun without = c;
  without.kwh.reset();
  EXPECT_THAT(shown({.runs = {a, without}}), HasSubstr("2 of 2 runs took as long as predicted, and "
                                                       "1 of 1 as much energy."));
}

TEST(PredictionsSection, HasARowForEachRun) {
  const std::string text =
      shown({.runs = {planned("aaaaaaaa", true, true), planned("b", false, false)}});
  EXPECT_THAT(text,
              HasSubstr("| large | 60.0 (55.0 to 70.0) | 60.0 | 0.0 | 1.25 (0.90 to 1.50) |"));
  EXPECT_THAT(text, HasSubstr("| large (b) | 60.0 (55.0 to 70.0) | 30.0 | +100.0 |"));
  EXPECT_THAT(text, HasSubstr("| none |"));
}

TEST(PredictionsSection, IsThereOnlyIfSomethingWasPredicted) {
  EXPECT_THAT(shown({}), Not(HasSubstr("predict")));
}

TEST(PredictionsSection, GivesProgramsNumbersAlone) {
  const Page kept = pages_of({.runs = {planned("aaaaaaaa", true, true)}}).kept;
  for (const Section& section : kept.sections)
    for (const auto& part : section.parts)
      if (const auto* table = std::get_if<Table>(&part); table && table->id == "predictions") {
        std::ostringstream out;
        write_csv(*table, out);
        EXPECT_EQ(out.str(),
                  "run,predicted_minutes,predicted_minutes_low,predicted_minutes_high,minutes,"
                  "minutes_difference_percent,minutes_interval_held,predicted_kwh,"
                  "predicted_kwh_low,predicted_kwh_high,kwh,kwh_difference_percent,"
                  "kwh_interval_held\n"
                  "large,60,55,70,60,0.0,yes,1.2500,0.90000,1.5000,1,+25.0,yes\n");
        return;
      }
  FAIL() << "there is no such table";
}

TEST(PredictionsSection, HasStepsThatWereRehearsed) {
  const std::string text = shown({.steps = {{.run = {"large", "aaaaaaaa"},
                                             .machine = "two-cores",
                                             .simulated = 0.15,
                                             .measured = 0.2,
                                             .difference_percent = -25}}});
  EXPECT_THAT(text, HasSubstr("| large | two-cores | 0.150 | 0.200 | -25.0 |"));
}

}  // namespace predictions_test
}  // namespace parajoule::report

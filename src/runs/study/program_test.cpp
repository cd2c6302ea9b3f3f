#include "runs/study/program.h"

#include <algorithm>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::study {
namespace program_test {

using testing::ElementsAre;
using testing::IsEmpty;

Settings settings(const std::string& ranks, const std::string& steps = "300") {
  return {{"ranks", {ranks, false}}, {"steps", {steps, false}}, {"seed", {"0", true}}};
}

TEST(Settings, AreComparedByValue) {
  EXPECT_FALSE(difference(settings("1"), settings("1")));
  EXPECT_EQ(difference(settings("1"), settings("2")), (Difference{"ranks", "1", "2"}));
  Settings said = settings("1");
  said["seed"].usual = false;  // written down, but the usual value
  EXPECT_FALSE(difference(said, settings("1")));
}

TEST(Settings, ThatOnlyALaterVersionKnowsMakeNoDifferenceUntilTheyAreUsed) {
  Settings later = settings("1");
  later["data_fraction"] = {"1", true};
  EXPECT_FALSE(difference(settings("1"), later));
  EXPECT_FALSE(difference(later, settings("1")));
  later["data_fraction"] = {"0.5", false};
  EXPECT_EQ(difference(settings("1"), later), (Difference{"data_fraction", "", "0.5"}));
  EXPECT_EQ(difference(later, settings("1")), (Difference{"data_fraction", "0.5", ""}));
}

TEST(Examined, ComesBackAsItWasWritten) {
  const std::vector<Examined> all = {{.settings = settings("2"), .samples = 60'000},
                                     {.settings = settings("3")},
                                     {.refused = "no \"such\" thing"}};
  EXPECT_EQ(examined_in(written(all)), all);
  EXPECT_THROW(examined_in("dying words"), base::Error);
  EXPECT_THROW(examined_in("[{}]"), base::Error);
}

Study study(std::int64_t repeats = 2) {
  return {.name = "s", .folder = {}, .experiment = {}, .repeats = repeats};
}

Point point(const std::string& ranks, const std::string& series) {
  return {.set = {{"ranks", ranks}}, .series = {series}};
}

TEST(Program, RefusesACaseThatDiffersOnlyByAnOptionWithoutEffect) {
  const Examined plain{.settings = {{"compression", {"none", true}}}};
  const Examined low{
      .settings = {{"compression", {"powersgd", false}}, {"powersgd.rank", {"2", false}}}};
  Study cases = study(1);
  cases.cases = {{"forgot", {{"powersgd.rank", "2"}}},
                 {"plain", {}},
                 {"low", {{"compression", "powersgd"}, {"powersgd.rank", "2"}}}};
  const Program made = program(cases, points_of(cases), {plain, plain, low}, {});
  ASSERT_EQ(made.refused.size(), 1U);
  EXPECT_EQ(made.refused[0].of_case, "forgot");
  EXPECT_EQ(made.refused[0].refused, "powersgd.rank has no effect without compression = powersgd");
  EXPECT_EQ(made.runs.size(), 2U);

  // An axis needs to act in only one of the cases.
  cases.cases = {{"plain", {}}, {"low", {{"compression", "powersgd"}}}};
  cases.axes = {{"powersgd.rank", {"2"}}};
  const Program with_axis = program(cases, points_of(cases), {plain, low}, {});
  EXPECT_THAT(with_axis.refused, IsEmpty());
  EXPECT_THAT(with_axis.warnings, IsEmpty());
}

TEST(Program, RunsWhatStandsInTwoRegimesOnceForBoth) {
  const Program made = program(
      study(1), {point("32", "gbs"), point("32", "lbs"), point("1", "lbs")},
      {{.settings = settings("32")}, {.settings = settings("32")}, {.settings = settings("1")}},
      {});
  ASSERT_EQ(made.runs.size(), 2u);
  const auto& both = *std::ranges::find(made.runs, point("32", "").set,
                                        [](const study::Run& run) { return run.point.set; });
  EXPECT_THAT(both.point.series, ElementsAre("gbs", "lbs"));
}

TEST(Program, LeavesOutWhatIsRefusedWithTheReason) {
  Point impossible = point("64", "a");
  impossible.refused = "too much";
  const Program made =
      program(study(), {impossible, point("3", "a"), point("1", "a")},
              {{.settings = settings("64")}, {.refused = "odd"}, {.settings = settings("1")}}, {});
  EXPECT_EQ(made.runs.size(), 2u);
  ASSERT_EQ(made.refused.size(), 2u);
  EXPECT_EQ(made.refused[0].refused, "too much");
  EXPECT_EQ(made.refused[1].refused, "odd");
}

TEST(Program, KnowsWhatIsDoneAndWhatWasChanged) {
  const auto kept = [](const std::string& steps, std::int64_t repeat, const char* folder) {
    return study::Run{.study = "s",
                      .point = point("1", "a"),
                      .settings = settings("1", steps),
                      .repeat = repeat,
                      .folder = folder,
                      .record = "r.db"};
  };
  const Program made = program(study(), {point("1", "a")}, {{.settings = settings("1")}},
                               {kept("300", 2, "1"), kept("200", 1, "2"), kept("200", 2, "3")});
  ASSERT_EQ(made.runs.size(), 2u);
  EXPECT_FALSE(made.runs[0].record);  // the first repeat is to be run
  EXPECT_EQ(made.runs[1].folder, "1");
  EXPECT_TRUE(made.runs[1].record);
  ASSERT_EQ(made.earlier.size(), 1u);
  EXPECT_EQ(made.earlier[0].changed, (Difference{"steps", "200", "300"}));
  EXPECT_EQ(made.earlier[0].runs.size(), 2u);
}

TEST(Program, OfFewerPointsLeavesTheOthers) {
  const Program made =
      program(study(1), {point("1", "a")}, {{.settings = settings("1")}},
              {{.study = "s", .point = point("2", "a"), .settings = settings("2")}});
  ASSERT_EQ(made.earlier.size(), 1u);
  EXPECT_THAT(made.earlier[0].changed.key, IsEmpty());
}

}  // namespace program_test
}  // namespace parajoule::study

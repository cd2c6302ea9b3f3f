#include "analysis/show/report/verdict.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::report::verdict_test {

using enum Verdict;
using testing::FieldsAre;
using Runs = std::vector<CaseRun>;

ClaimResult judged(study::Claim claim, std::map<std::string, Runs> runs) {
  claim.tested = "a";
  claim.than = claim.baseline = "b";
  return judge(claim, [&](const std::string& name, const study::Variation& variation) {
    return runs[name == "a" && !variation.key.empty() ? variation.text() : name];
  });
}

Runs taking(double seconds) { return {{.seconds = seconds}}; }

/// The difference of two such cases has the interval ± 2.776 sqrt(2 / 3) 0.2 = ± 0.453.
Runs ending_at(double error, double seconds = 2) {
  Runs runs;
  for (const double noise : {-0.2, 0.0, 0.2})
    runs.push_back({.errors = {{seconds / 2, 14 + noise}, {seconds, error + noise}}});
  return runs;
}

TEST(Verdict, AFigureAgreesWithinAQuarterOfItsRange) {
  const std::map<double, Verdict> expected = {{0.5, not_reproduced},  {1.005, not_reproduced},
                                              {1.49, direction_only}, {1.51, agrees},
                                              {3.74, agrees},         {3.76, direction_only}};
  for (const auto& [ratio, verdict] : expected)
    EXPECT_EQ(judged({.quantity = "time", .ratio = {2, 3}, .tolerance = 0.25},
                     {{"a", taking(1)}, {"b", taking(ratio)}})
                  .verdict,
              verdict)
        << ratio;
  EXPECT_THAT(judged({.quantity = "time", .is_equality = true, .value = 100, .tolerance = 0.1},
                     {{"a", taking(89)}}),
              FieldsAre(not_reproduced, "-11.0 % time", "differs by more than 10 %"));
}

TEST(Verdict, ErrorsCountWithTheirWholeInterval) {
  const study::Claim equal{.quantity = "error", .is_equality = true, .tolerance = 1},
      lower{.quantity = "error"};
  const auto at = [](const study::Claim& claim, double error) {
    return judged(claim, {{"a", ending_at(error)}, {"b", ending_at(10)}});
  };
  EXPECT_THAT(at(equal, 10.54), FieldsAre(agrees, "error 10.54 against 10.00 % (+0.54 ± 0.45)",
                                          "equal within 1 point"));
  EXPECT_EQ(at(equal, 10.56).verdict, not_reproduced);
  EXPECT_EQ(at(equal, 9.44).verdict, not_reproduced);
  EXPECT_EQ(at(lower, 9.54).verdict, agrees);
  EXPECT_EQ(at(lower, 9.56).verdict, not_reproduced);
}

TEST(Verdict, TheTargetIsOnePointAboveTheBaseline) {
  const study::Claim claim{.quantity = "time_to_target"};
  // They reach 11 % after 1.5 and 7 s.
  EXPECT_THAT(judged(claim, {{"a", ending_at(8)}, {"b", ending_at(10, 8)}}),
              FieldsAre(agrees, "4.67 times as fast to an error of 11.0 %", "the direction holds"));
  EXPECT_THAT(judged(claim, {{"a", ending_at(10.9)}, {"b", ending_at(10, 8)}}),
              FieldsAre(not_reproduced, "", "a missed the target in 1 of 3 runs"));
}

TEST(Verdict, ADivergedRunIsAResult) {
  const Runs diverged(3, {.diverged = true}), sound = ending_at(10);
  study::Claim claim{.quantity = "error"};
  EXPECT_EQ(judged(claim, {{"a", diverged}, {"b", sound}}).verdict, not_reproduced);
  EXPECT_EQ(judged(claim, {{"a", sound}, {"b", diverged}}).verdict, agrees);
  claim.is_equality = true;
  EXPECT_EQ(judged(claim, {{"a", sound}, {"b", diverged}}).verdict, undecided);
}

TEST(Verdict, WhatDoesNotFitHasAMemoryButNoTime) {
  const std::map<std::string, Runs> runs = {
      {"a", {{.seconds = 1, .memory_bytes = 1}}},
      {"b", {{.fits_memory = false, .seconds = 2, .memory_bytes = 9}}}};
  EXPECT_THAT(judged({.quantity = "time"}, runs),
              FieldsAre(no_result, "", "b does not fit into a device's memory"));
  EXPECT_EQ(judged({.quantity = "memory"}, runs).verdict, agrees);
}

TEST(Verdict, ControlsAndAssumptionsCanLeaveItUndecided) {
  const study::Claim claim{.quantity = "time", .control = "c", .assumed = {"x"}};
  const auto with = [&](const std::string& name, const Runs& changed) {
    std::map<std::string, Runs> runs = {{"a", taking(1)},
                                        {"b", taking(2)},
                                        {"c", taking(3)},
                                        {"x halved", taking(1)},
                                        {"x doubled", taking(1)}};
    runs[name] = changed;
    return judged(claim, runs).verdict;
  };
  EXPECT_EQ(with("a", taking(1)), agrees);
  EXPECT_EQ(with("c", taking(1)), undecided);
  EXPECT_EQ(with("x halved", taking(3)), undecided);
  EXPECT_EQ(with("x doubled", taking(3)), undecided);
  for (const char* missing : {"a", "b", "c", "x doubled"}) EXPECT_EQ(with(missing, {}), no_result);
}

}  // namespace parajoule::report::verdict_test

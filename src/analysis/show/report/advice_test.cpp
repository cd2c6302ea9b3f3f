// Made-up studies whose truth is known: in half of them nothing is worth a change, in the others
// one cause takes a fifth of the time.

#include "analysis/show/report/advice.h"

#include <algorithm>
#include <cmath>

#include <gtest/gtest.h>

#include "analysis/show/report/versions.h"
#include "base/seed.h"

namespace parajoule::report::advice_test {

/// A run of 100 J, whose causes are called "0", "1" and so on.
RunDigest run_with(const std::vector<double>& shares, int rank = 0) {
  RunDigest run{.run = {}, .label = energy::Label::measured};
  for (const double share : shares) {
    run.candidates.push_back({.cause = std::to_string(run.candidates.size()),
                              .title = "",
                              .ranks = {rank},
                              .share = share,
                              .saving = run::Cost{.measured = {100 * share}}});
    if (share >= run::least_share) run.findings.push_back(run.candidates.back());
  }
  return run;
}

std::vector<Advice> advice_of(const std::vector<RunDigest>& runs) {
  Repeats repeats;
  for (const RunDigest& run : runs) repeats.push_back(&run);
  return advice_for(repeats);
}

/// Three configurations run three times, and each share scatters by a third.
std::vector<RunDigest> study(base::Stream& chance, const std::vector<double>& shares) {
  std::vector<RunDigest> runs;
  for (int i = 0; i < 9; ++i) {
    std::vector<double> own = shares;
    for (double& share : own) share *= std::exp(0.33 * chance.normal());
    runs.emplace_back(run_with(own)).configuration = std::to_string(i / 3);
  }
  return runs;
}

TEST(Advice, OfRepeatedRunsIsRightlyGiven) {
  constexpr int studies = 200;
  int false_alarms = 0, seeming = 0, found = 0;
  for (std::uint64_t i = 0; i < studies; ++i) {
    base::Stream chance{1, i};
    std::vector<double> shares(5, 0.035);
    const auto fine = study(chance, shares);
    false_alarms += !advice_of(fine).empty();
    seeming +=
        std::ranges::any_of(fine, [](const RunDigest& run) { return !run.findings.empty(); });
    shares[i % 5] = 0.2;
    const auto advice = advice_of(study(chance, shares));
    found += !advice.empty() && advice[0].finding.cause == std::to_string(i % 5);
  }
  EXPECT_LE(false_alarms, studies / 20);
  EXPECT_GE(found, studies * 9 / 10);
  EXPECT_GE(seeming, studies / 2) << "chance alone would not have given advice either";
}

TEST(Advice, ThatOnlyMostRunsHaveMustPassTheTest) {
  for (const double share : {0.051, 0.2}) {
    std::vector<RunDigest> runs(5, run_with({share}));
    runs.push_back(run_with({0.04}));
    EXPECT_EQ(advice_of(runs).size(), share > 0.1 ? 1U : 0U);
  }
}

TEST(Advice, ThatAllRunsHaveNamesTheUsualRankAndTheMeanSaving) {
  const auto advice = advice_of(
      {run_with({0.06}, 3), run_with({0.06}, 1), run_with({0.62}, 1), run_with({0.06}, 2)});
  ASSERT_EQ(advice.size(), 1U);
  EXPECT_EQ(advice[0].finding.ranks, std::vector{1});
  EXPECT_EQ(advice[0].runs, 2);
  EXPECT_DOUBLE_EQ(advice[0].finding.saving->measured.value, 20);
}

}  // namespace parajoule::report::advice_test

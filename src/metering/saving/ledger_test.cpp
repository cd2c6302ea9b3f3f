#include "metering/saving/ledger.h"

#include <gtest/gtest.h>

#include "metering/saving/verdict.h"

namespace parajoule::saving::ledger_test {

/// Ten steps on each of two nodes, whose hosts are modelled with 50 W.
Window window(bool lowered, double seconds, double watts) {
  const Energy energy{.measured = watts * seconds, .modelled = 50 * seconds};
  const NodeWindow node{
      .end = seconds, .steps = 10, .settled_steps = 10, .energy = energy, .settled_energy = energy};
  return {lowered, {node, node}};
}

TEST(Ledger, CountsReferencesAndTheRestOfTheRunAgainstTheSaving) {
  const std::vector<Round> rounds(50, {window(true, 11, 80), window(false, 10, 100)});
  // The windows took 1050 s and 188 kJ instead of 1000 s and 200 kJ, and the rest as much again.
  EXPECT_NEAR(slowdown_of(rounds, 2050).value, 0.025, 1e-12);
  EXPECT_NEAR(saving_of(rounds, Cost::measured, 388e3).value, 0.03, 1e-12);
  EXPECT_NEAR(saving_of(rounds, Cost::modelled, 205e3).value, -0.025, 1e-12);
  EXPECT_TRUE(is_proven(saving_of(rounds, Cost::measured, 388e3)));
}

TEST(Ledger, ProvesNothingByScatter) {
  std::vector<Round> rounds;
  for (const double watts : {90, 105, 92, 104, 99, 97})
    rounds.push_back({window(true, 10, watts), window(false, 10, 100)});
  const Estimate saved = saving_of(rounds, Cost::measured, 24e3);
  EXPECT_GT(saved.value, 0.01);
  EXPECT_FALSE(is_proven(saved));
}

TEST(Ledger, BooksNothingWithoutLowerLimits) {
  const std::vector<Round> rounds(9, {window(false, 12, 100), window(false, 10, 100)});
  EXPECT_EQ(saving_of(rounds, Cost::measured, 1e5).high, 0);
  EXPECT_EQ(ledger_of(rounds, Cost::seconds).references(), 0);
}

TEST(Ledger, ComparesWorkAndWeighsThePiecesOfAWindowByIt) {
  const auto with_work = [](Window piece, double work) {
    for (NodeWindow& node : piece.nodes) node.work = node.settled_work = work;
    return piece;
  };
  const Round round{with_work(window(false, 2, 100), 1), with_work(window(false, 8, 100), 9),
                    with_work(window(true, 21, 80), 20)};
  EXPECT_NEAR(Ledger().book(round), 0.05, 1e-12);
}

TEST(Ledger, BoundsWhatLowerLimitsDidToTheFirstMomentsOfPauses) {
  Round round{window(true, 10, 100), window(false, 10, 100)};
  round[0].depth = 0.3;
  round[0].nodes[0].interrupted = 4;
  const Estimate added = ledger_of(std::vector(10, round), Cost::seconds).added();
  EXPECT_NEAR(added.low, 0, 1e-12);
  EXPECT_NEAR(added.high, 40 * worst_loss(0.3), 1e-12);
}

TEST(Verdict, NamesTheTimeThatANoisyRunWouldNeed) {
  Sums sums{.rounds = 2, .seconds = 120};
  EXPECT_EQ(verdict_of(sums, {}), Verdict::undecided);
  EXPECT_EQ(seconds_to_decide(sums, {}), 600);
  const Estimate unsure{0.01, -0.04, 0.06}, sharper{0.01, -0.015, 0.035};
  EXPECT_EQ(verdict_of(sums, unsure), Verdict::undecided);
  EXPECT_NEAR(
      seconds_to_decide(sums, unsure).value_or(0) / seconds_to_decide(sums, sharper).value_or(0), 4,
      1e-9);
  EXPECT_EQ(verdict_of(sums, Estimate{-0.02, -0.03, -0.01}), Verdict::lost);
  sums.rests = true;
  EXPECT_EQ(verdict_of(sums, unsure), Verdict::does_not_pay);
  EXPECT_EQ(verdict_of(sums, Estimate{0.02, 0.01, 0.03}), Verdict::saved);
}

}  // namespace parajoule::saving::ledger_test

#include "metering/saving/ledger.h"

#include <gtest/gtest.h>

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

}  // namespace parajoule::saving::ledger_test

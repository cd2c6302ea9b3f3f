#include "analysis/importers/rounds.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace parajoule::importers::rounds_test {

using Log = std::vector<UnnamedLine>;

/// Appends `rounds` rounds with these milliseconds before each line. Device d draws 100 (d + 1) W.
Log with_rounds(Log log, const std::vector<int>& distances, int rounds) {
  for (int round = 0; round < rounds; ++round)
    for (double watts = 0; const int distance : distances)
      log.push_back(
          {(log.empty() ? 0 : log.back().nanoseconds) + distance * 1'000'000L, watts += 100});
  return log;
}

void expect_devices(const Log& log, std::size_t devices) {
  const Rounds rounds = rounds_of(log);
  EXPECT_EQ(rounds.devices, devices);
  EXPECT_FALSE(rounds.is_guess);
  ASSERT_EQ(rounds.places.size(), log.size());
  for (std::size_t i = 0; i < log.size(); ++i)
    ASSERT_EQ(100 * (rounds.places[i] + 1), log[i].watts) << "line " << i;
}

TEST(RoundsOf, ShowTheDevicesAtAnyRate) {
  expect_devices(with_rounds({}, {988, 3, 5, 4}, 20), 4);
  expect_devices(with_rounds({}, {1003, 0}, 2), 2);
  expect_devices(with_rounds(with_rounds({}, {100, 9, 20, 9}, 9), {100, 0, 20, 9}, 30), 4);
  expect_devices(with_rounds({}, {1000, 0, 6, 0}, 20), 4);
  expect_devices(with_rounds(with_rounds({}, {60'000, 2, 2}, 10), {100, 2, 2}, 50), 3);
}

TEST(RoundsOf, KeepTheirDevicesWhenTheDriverStalls) {
  Log log;
  for (const int stall : {2, 3, 5, 8, 12, 18, 27, 41, 62, 85, 100, 4000})
    log = with_rounds(with_rounds(log, {100, 0, 1, 0}, 5), {100, stall, 0, 0}, 2);
  expect_devices(log, 4);
}

TEST(RoundsOf, KeepTheirDevicesWhereLinesAreMissing) {
  Log log = with_rounds({}, {1000, 1, 1, 1}, 30);
  for (const int line : {119, 82, 81, 43, 0}) log.erase(log.begin() + line);
  expect_devices(log, 4);
}

TEST(RoundsOf, AreOfOneDeviceThatPausesOrChangesItsRate) {
  Log log;
  for (const int lines : {7, 90, 100}) log = with_rounds(with_rounds(log, {100}, lines), {9000}, 1);
  expect_devices(log, 1);
  expect_devices(with_rounds(with_rounds({}, {1000}, 30), {100}, 30), 1);
}

TEST(RoundsOf, AreAGuessIfADeviceIsLost) {
  const Rounds rounds = rounds_of(with_rounds(with_rounds({}, {1000, 1}, 30), {1000}, 20));
  EXPECT_TRUE(rounds.is_guess);
  EXPECT_EQ(std::ranges::count(rounds.places, 1), 30);
}

TEST(RoundsOf, AreAGuessWithoutClearPauses) {
  Log alike = with_rounds({}, {130, 60, 60, 60}, 50);
  for (UnnamedLine& line : alike) line.watts = 300;
  EXPECT_TRUE(rounds_of(alike).is_guess);
  EXPECT_TRUE(rounds_of(with_rounds({}, {60, 60, 60, 60}, 50)).is_guess);  // by their powers
}

TEST(RoundsOf, AreAGuessIfOneDeviceMayHaveBeenReadTwiceASecond) {
  EXPECT_TRUE(rounds_of(with_rounds({}, {1000, 0}, 20)).is_guess);
  expect_devices(with_rounds({}, {5000, 0}, 20), 2);
}

TEST(RoundsOf, AreAGuessIfRoundedTimesHideThem) {
  for (const std::int64_t unit : {1'000'000'000L, 60'000'000'000L})
    for (const int pause : {30, 97, 330}) {
      Log log = with_rounds({}, {pause, 0, 1, 0, 1, 0, 1, 0}, 3000);
      for (UnnamedLine& line : log) line = {line.nanoseconds / unit * unit, 300};
      EXPECT_TRUE(rounds_of(log).is_guess) << unit << " " << pause;
    }
}

TEST(WritersOf, AreOneIfAPatternHoldsForOnlyAPartOfTheLog) {
  const Log log = with_rounds(with_rounds({}, {900, 100}, 60), {5000}, 50);
  std::vector<std::int64_t> moments;
  for (const UnnamedLine& line : log) moments.push_back(line.nanoseconds);
  EXPECT_EQ(writers_of(moments), 1U);
  moments.resize(120);
  EXPECT_EQ(writers_of(moments), 2U);
}

}  // namespace parajoule::importers::rounds_test

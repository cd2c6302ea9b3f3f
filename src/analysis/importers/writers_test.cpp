#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_file.h"

namespace parajoule::importers::writers_test {

using testing::HasSubstr;

/// A node with two GPUs, which are read from `begin` to `end`. Times are in milliseconds.
struct LoggedNode {
  int begin, end, watts;
  int period = 1000;
};

std::string shared_log(const std::vector<LoggedNode>& nodes,
                       const std::string& gpu_column = "index") {
  const std::string header = "timestamp, " + gpu_column + ", power.draw [W]\n";
  std::vector<std::pair<int, std::string>> rounds;
  for (const LoggedNode& node : nodes)
    for (int at = node.begin; at <= node.end; at += node.period) {
      std::string& lines = rounds.emplace_back(at, at == node.begin ? header : "").second;
      for (int gpu = 0; gpu < 2; ++gpu)
        lines += fmt::format("2025/07/01 12:{:02}:{:02}.{:03}, {}, {}.00 W\n", at / 60'000,
                             at / 1000 % 60, at % 1000, gpu, node.watts);
    }
  std::ranges::stable_sort(rounds, {}, &std::pair<int, std::string>::first);
  std::string text;
  for (const auto& [at, lines] : rounds) text += lines;
  return text;
}

double joules_with_nodes(const std::string& log, std::size_t nodes) {
  return theirs_of(read(log, "log.csv", 0, {.nodes = nodes}).file.runs.at(0));
}

TEST(Writers, AreAskedForAndThenCountAsNodes) {
  for (const char* column : {"index", "pstate"}) {
    const std::string log = shared_log({{0, 100'000, 300}, {400, 100'400, 250}}, column);
    EXPECT_THAT(refusal_of(log), HasSubstr("add --nodes 2 if each read its own node"));
    EXPECT_NEAR(joules_with_nodes(log, 2), 110'000, 1) << column;
    EXPECT_NEAR(joules_with_nodes(log, 1), 55'220, 1) << column;
    EXPECT_THROW(joules_with_nodes(log, 3), base::Error);
  }
}

TEST(Writers, MayBeginLateAndDrift) {
  const std::string log =
      shared_log({{0, 600'000, 300}, {20'100, 520'600, 200, 1001}, {300, 600'300, 100}});
  EXPECT_NEAR(joules_with_nodes(log, 3) / (2 * (600 * 300 + 500.5 * 200 + 600 * 100)), 1, 0.005);
}

TEST(Writers, ThatTakeTurnsEvenlyAreDividedIfTheUserKnowsOfThem) {
  const std::string log = shared_log({{0, 100'000, 300}, {500, 100'500, 250}});
  EXPECT_NEAR(joules_with_nodes(log, 2), 110'000, 1);
  const std::string four =
      shared_log({{0, 9000, 100}, {250, 9250, 200}, {500, 9500, 300}, {750, 9750, 400}});
  EXPECT_NEAR(joules_with_nodes(four, 4), 18'000, 1);
}

std::string doubt_about(const std::string& log, std::optional<std::size_t> nodes = {}) {
  return setting_of(read(log, "log.csv", 0, {.nodes = nodes}).file.runs.at(0), "import.doubt");
}

TEST(Writers, ThatTakeTurnsEvenlyAreSuspectedByTheirHeadersOrPowers) {
  const std::string equal = shared_log({{0, 100'000, 300}, {500, 100'500, 300}});
  EXPECT_THAT(doubt_about(equal), HasSubstr("add --nodes 2"));
  EXPECT_EQ(doubt_about(equal, 1), "");
  std::string unequal = shared_log({{0, 100'000, 300}, {500, 100'500, 250}});
  const std::size_t header = unequal.rfind("timestamp");
  unequal.erase(header, unequal.find('\n', header) + 1 - header);
  EXPECT_THAT(doubt_about(unequal), HasSubstr("add --nodes 2"));
  EXPECT_EQ(doubt_about(shared_log({{0, 50'000, 300}, {51'000, 100'000, 250}})), "");
}

TEST(Writers, AreFoundInALogBehindAnother) {
  const std::string first = shared_log({{0, 100'000, 100}});
  EXPECT_NEAR(joules_with_nodes(first + first, 2), 40'000, 1);
  EXPECT_THAT(refusal_of(first + shared_log({{0, 100'000, 300}, {400, 100'400, 250}})),
              HasSubstr("2 programs wrote this log at once"));
}

TEST(Writers, AreNotSoughtInLogsThatFollowEachOtherWithoutAHeader) {
  const std::string second = shared_log({{400, 100'400, 200}});
  const std::string log = shared_log({{0, 100'000, 100}}) + second.substr(second.find('\n') + 1);
  EXPECT_THAT([&] { joules_with_nodes(log, 2); },
              testing::ThrowsMessage<base::Error>(HasSubstr("give each its header")));
  EXPECT_NEAR(joules_with_nodes(shared_log({{0, 100'000, 100}}) + second, 2), 60'000, 1);
}

}  // namespace parajoule::importers::writers_test

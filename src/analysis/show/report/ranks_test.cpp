// Made-up studies of three methods, with and without a slow rank. The tests read the page, as a
// user does.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "analysis/show/report/study_page.h"
#include "base/seed.h"

namespace parajoule::report {
namespace ranks_test {

constexpr int studies = 200, repeats = 3, blocks = 10, steps_in_block = 3;

/// A rank is 5 % faster or slower in each run and 20 % in each step, and one step in fifty takes
/// five times as long.
std::vector<double> made_up_blocks(base::Stream& chance, double pace) {
  pace *= std::exp(0.05 * chance.normal());
  std::vector<double> all(blocks, 0);
  for (double& block : all)
    for (int step = 0; step < steps_in_block; ++step) {
      const double stall = chance.below(50) == 0 ? 5 : 1;
      block += pace * stall * std::exp(0.2 * chance.normal()) / steps_in_block;
    }
  return all;
}

Page page_of_study(base::Stream& chance, const std::vector<double>& paces) {
  Request request{.points = {}};
  for (const std::string method : {"local_sgd", "dpsgd", "asp"})
    for (int repeat = 0; repeat < repeats; ++repeat) {
      const std::string id = fmt::format("{}{}", method, repeat);
      request.points.push_back({.series = method, .behind = {id}, .ids = {id}});
      request.ranks.push_back({{"x", id}, {}});
      for (int rank = 0; const double pace : paces)
        request.ranks.back().ranks.push_back(
            {.rank = rank++, .blocks = made_up_blocks(chance, pace)});
    }
  request.points = grouped(request.points);
  return study_pages(request).kept;
}

long sentences(const Page& page, const std::string& beginning) {
  return std::ranges::count_if(
      page.answer, [&](const std::string& text) { return text.starts_with(beginning); });
}

TEST(SlowRank, IsTheOneThatWasPlanted) {
  int named = 0, others = 0;
  for (int study = 0; study < studies; ++study) {
    base::Stream chance{1, std::uint64_t(study)};
    std::vector<double> paces(2 + chance.below(5), 0.01);
    const auto slow = chance.below(paces.size());
    paces[slow] *= 1.5 * std::pow(1.02, double(chance.below(100)));  // up to ten times
    const Page page = page_of_study(chance, paces);
    const long right = sentences(page, fmt::format("Rank {} is slow", slow));
    named += right > 0;
    others += sentences(page, "Rank") > right;
  }
  RecordProperty("named", named);
  RecordProperty("others", others);
  EXPECT_GE(named, studies * 95 / 100);
  EXPECT_LE(others, studies * 2 / 100);
}

TEST(SlowRank, IsNotFoundAmongEqualRanks) {
  int named = 0;
  for (int study = 0; study < studies; ++study) {
    base::Stream chance{2, std::uint64_t(study)};
    const std::vector<double> paces(2 + chance.below(5), 0.01);
    named += sentences(page_of_study(chance, paces), "Rank") > 0;
  }
  RecordProperty("named", named);
  EXPECT_EQ(named, 0);
}

}  // namespace ranks_test
}  // namespace parajoule::report

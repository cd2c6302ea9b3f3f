#include "parallel/layout/directed.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <numbers>
#include <string>

#include <gmock/gmock.h>
#include <unistd.h>

#include "base/error.h"
#include "parallel/layout/matrix_file.h"

namespace parajoule::layout {
namespace directed_test {

using testing::HasSubstr;

class MatrixFile : public testing::Test {
 protected:
  ~MatrixFile() override { std::filesystem::remove(file_); }
  std::string with(const std::string& text) const {
    std::ofstream(file_, std::ios::binary) << text;
    return file_.string();
  }
  std::string refusal(const std::string& text) const {
    try {
      fixed_edges(with(text), 0, 2);
      return "";
    } catch (const base::Error& error) {
      return error.what();
    }
  }

 private:
  std::filesystem::path file_ =
      std::filesystem::temp_directory_path() / ("matrix." + std::to_string(getpid()));
};

TEST_F(MatrixFile, IsTheSameHoweverItWasSaved) {
  const auto clean = read_rows(with("0.25 0.75\n1 0\n"), 2);
  for (const char* text :
       {"0.25,0.75\r\n1,0\r\n", "0.25, 0.75\n\n1, 0", "\xEF\xBB\xBF# W\n0,25;0,75\n;\n1;0\n",
        "0,25\t0,75\r1\t0\r", "\"0,25\",\"0,75\"\n\"1\",\"0\"\n", "1/4 3/4 \n 1 0,\n,\n"})
    EXPECT_EQ(read_rows(with(text), 2), clean) << text;
}

TEST_F(MatrixFile, OfADirectedGraphHasWhatEachRankSendsInItsColumn) {
  const Edges edges = fixed_edges(with("1/2 0 1/4\n1/2 1/3 0\n0 2/3 3/4\n"), 1, 3).value();
  EXPECT_EQ(edges.kept, 1.0 / 3);
  EXPECT_EQ(edges.to, (std::vector<Mixing::Neighbour>{{2, 2.0 / 3}}));
  EXPECT_EQ(edges.from, std::vector{0});
}

TEST_F(MatrixFile, OfADirectedGraphMustConserveMassAndReachAll) {
  EXPECT_THAT(refusal("0.5 0.5\n0.25 0.75\n"), HasSubstr("column 0 adds up to 0.75"));
  EXPECT_THAT(refusal("1.5 0.5\n-0.5 0.5\n"), HasSubstr("none may be negative"));
  EXPECT_THAT(refusal("0 0.5\n1 0.5\n"), HasSubstr("rank 0 keeps nothing"));
  EXPECT_THAT(refusal("1 0.5\n0 0.5\n"), HasSubstr("not strongly connected"));
  EXPECT_THAT(refusal("0.5 0\n0.5 1\n"), HasSubstr("not strongly connected"));
}

// The same start in every trial: only orders that are all as likely give the expected value.
TEST(ShuffledRing, ContractsAsARandomOrderDoes) {  // Q2
  constexpr int trials = 4000;
  for (const auto& [ranks, expected] : {std::pair(8, 0.238095), {16, 0.288889}}) {
    const auto x = [ranks = ranks](int rank) {
      return std::cos(2 * std::numbers::pi * rank / ranks);
    };
    double after = 0;
    for (int trial = 0; trial < trials; ++trial)
      for (int rank = 0; rank < ranks; ++rank) {
        const Mixing row = shuffled_ring(rank, ranks, std::uint64_t(trial));
        double mixed = row.self * x(rank);
        for (const auto& [other, weight] : row.neighbours) mixed += weight * x(other);
        after += mixed * mixed / trials;
      }
    EXPECT_NEAR(after / (ranks / 2.0), expected, 0.03 * expected);
  }
}

TEST(ShuffledRing, IsADoublyStochasticRing) {
  for (int ranks = 1; ranks <= 20; ++ranks) {
    std::vector<Mixing> rows;
    rows.reserve(std::size_t(ranks));
    for (int rank = 0; rank < ranks; ++rank) rows.push_back(shuffled_ring(rank, ranks, 7));
    EXPECT_EQ(fault_of(rows), "");
    EXPECT_EQ(int(rows[0].neighbours.size()), std::min(2, ranks - 1));
  }
}

}  // namespace directed_test
}  // namespace parajoule::layout

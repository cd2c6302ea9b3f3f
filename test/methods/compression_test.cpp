// Compressed synchronous SGD in every world.
#include <gmock/gmock.h>

#include "compressions.h"

namespace parajoule::method_tests::compression_test {

using namespace std::string_literals;

TEST(Compression, EqualsItsSequentialSimulation) {
  std::vector<Given> all = every_compression();
  std::erase_if(all, is_half);
  all.push_back({{"compression", "topk"s}, {"momentum", 0.5}, {"masking", false}});
  for (const int ranks : rank_counts)
    for (const Given& given : all) {
      SCOPED_TRACE(testing::PrintToString(given));
      Problem problem = without_ties(ranks);
      if (given.contains("momentum")) problem.momentum = 0;
      const Outcome found = run({"synchronous", given, problem, ranks, 7});
      Replicas replicas(problem, ranks);
      CompressedSum sum(given, ranks);
      for (int step = 0; step < 7; ++step) {
        const Row gradient = sum(replicas.gradients(), weights_of(problem, ranks, step));
        for (int rank = 0; rank < ranks; ++rank) replicas.update(rank, gradient, 0.1);
        expect_after(found, step + 1, replicas.w, 1e-10);
      }
    }
}

TEST(Compression, InHalfPrecisionOnlyRoundsWithAnyOverlap) {
  for (const int ranks : rank_counts)
    for (const auto& [type, error] : {std::pair{"float16"s, 2e-3}, {"bfloat16"s, 2e-2}}) {
      Case half{"synchronous", {}, without_ties(ranks), ranks, 4};
      const Outcome exact = run(half);
      half.settings = {{"compression", "half"s}, {"type", type}, {"overlap", "layer"s}};
      const Outcome found = run(half);
      expect_after(found, 4, exact.finished, error);
      EXPECT_NE(found.finished, exact.finished);
      half.settings["overlap"] = "none"s;
      EXPECT_EQ(run(half).finished, found.finished);
    }
}

/// What each of two ranks sends in the second step, for 64 x 128 and 64 weights of 8 bytes. It is
/// their mean, because ranks that share memory divide a vector at cache lines.
std::uint64_t bytes_of_a_step(std::string_view method, const Given& given) {
  Case each{method, given, varied(2, 8256), 2, 1};
  each.problem.shapes = {{64, 128}, {64}};
  each.ranks_per_node = 1;
  const auto first = run(each).traffic;
  each.steps = 2;
  const auto both = run(each).traffic;
  return (both[0].bytes + both[1].bytes - first[0].bytes - first[1].bytes) / 2;
}

TEST(Compression, SendsTheBytesOfItsFormula) {
  constexpr int largest = 8;
  for (const auto& [name, bytes] : {std::pair{"none"s, 8256 * 8},
                                    {"half"s, 8256 * 2},
                                    {"four_bits"s, 8256 / 2 + 33},
                                    {"topk"s, (82 + 1) * (8 + 4) + largest},
                                    {"one_bit"s, 8256 / 8 + (16 + 1) * 2 * 8 + largest},
                                    {"powersgd"s, (2 * (64 + 128) + 64) * 8 + largest}}) {
    Given given{{"compression", name}};
    EXPECT_EQ(bytes_of_a_step("synchronous", given), bytes) << name;
    given["period"] = std::int64_t(1);
    EXPECT_EQ(bytes_of_a_step("diloco", given), bytes) << name;
  }
  const Given chunks{{"chunk", std::int64_t(2064)}, {"sparsity", 0.5}, {"downcast", "float16"s}};
  EXPECT_EQ(bytes_of_a_step("coarse_sparse", chunks), 2 * 2064 * 2 + 4 * 8);
}

TEST(Compression, OfCoarseSparseOnlyRounds) {
  Case each{"coarse_sparse", {{"chunk", std::int64_t(5)}}, without_ties(3), 3, 4};
  const Outcome exact = run(each);
  each.settings["downcast"] = "float16"s;
  expect_after(run(each), 4, exact.finished, 2e-3);
}

TEST(Compression, RefusesWhatWouldNotBeDone) {
  for (const auto& [given, why] : std::vector<std::pair<Given, std::string>>{
           {{{"density", 0.5}}, "works only with compression = topk"},
           {{{"compression", "one_bit"s}, {"overlap", "layer"s}}, "after the backward pass"},
           {{{"compression", "half"s}, {"merge_by", "times"s}}, "merge by bytes"},
           {{{"compression", "topk"s}, {"momentum", 0.9}}, "SGD with momentum = 0"}})
    EXPECT_THAT(refusal({"synchronous", given, uneven(2, 3), 2}), testing::HasSubstr(why));
}

}  // namespace parajoule::method_tests::compression_test

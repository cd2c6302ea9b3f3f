// Streaming DiLoCo in every world, against its formula and the values of its specification.
#include <gmock/gmock.h>

#include "compressions.h"

namespace parajoule::method_tests::streaming_diloco_test {

using namespace std::string_literals;

Case streaming(const Given& given, const Problem& problem, int ranks, int steps = 9) {
  Case each{"streaming_diloco", given, problem, ranks, steps};
  each.settings.insert({{"period", 4L}, {"fragments", 2L}});
  each.evaluate = true;
  return each;
}

TEST(StreamingDiloco, GivesTheValuesOfToy4) {
  const Outcome found = run(streaming({}, toy4(2), 4));
  expect_after(found, 2, {{0.1615, 0.209}, {-0.1135, -0.324}, {0.5765, 1.071}, {0.2265, 0.384}},
               1e-9);
  expect_ends_with(found, {0.552809556, 0.661597210}, 1e-9);
}

TEST(StreamingDiloco, GivesTheValuesOfToy4WithFourBits) {
  const Outcome found = run(streaming({{"compression", "four_bits"s}}, toy4(2), 4));
  expect_after(found, 2,
               {{0.154375, 0.209}, {-0.120625, -0.324}, {0.569375, 1.071}, {0.219375, 0.384}},
               1e-9);
  expect_after(
      found, 4,
      {{0.31504375, 0.307895}, {-0.4372, -0.14693}, {1.29899375, 0.916645}, {0.398975, 0.37987}},
      1e-9);
  expect_ends_with(found, {0.536269958, 0.570535264}, 1e-9);
}

/// A fragment is merged after every third step, with alpha = 0.25. `ends` begins with 0.
void expect_the_rule(Case each, const std::vector<int>& ends, int delay) {
  const std::int64_t fragments = std::ssize(ends) - 1;
  const bool rounds = each.settings.contains("compression");
  each.settings.insert({{"period", 3 * fragments},
                        {"fragments", fragments},
                        {"delay", std::int64_t(delay)},
                        {"own_share", 0.25}});
  const Outcome found = run(each);
  Replicas all(each.problem, each.ranks);
  Row phi = all.w[0], v(phi.size()), d;
  for (int step = 1; step <= each.steps; ++step) {
    all.step(0.1);
    const int begin = ends[(step - 1) / 3 % fragments], end = ends[(step - 1) / 3 % fragments + 1];
    if ((step + delay) % 3 == 0) {
      std::vector<Row> sent = all.w;
      for (Row& row : sent) {
        row = weighted({phi, row}, {1, -1});
        row = Row(row.begin() + begin, row.begin() + end);
        if (rounds) row = in_four_bits(row);
      }
      d = mean(sent);
    }
    for (int k = begin; step % 3 == 0 && k < end; ++k) {
      v[k] = 0.9 * v[k] + d[k - begin];
      phi[k] -= 0.4 * (d[k - begin] + 0.9 * v[k]);
      for (Row& w : all.w) w[k] = 0.25 * w[k] + 0.75 * phi[k];
    }
    expect_after(found, step, all.w, 1e-10);
  }
  expect_near(found.finished[0], mean(all.w), 1e-10, "the end");
}

TEST(StreamingDiloco, EqualsItsSequentialSimulation) {
  for (const int ranks : rank_counts)
    for (const Given& given : {Given(), Given{{"compression", "four_bits"s}}})
      expect_the_rule({"streaming_diloco", given, without_ties(ranks), ranks, 20}, {0, 13, 25, 37},
                      ranks % 3);
}

TEST(StreamingDiloco, TakesEmptyFragmentsAndThoseOfSeveralPieces) {
  Problem large = varied(2, 66'001);
  base::Stream random{1};
  for (double& weight : large.start.front()) weight = random.normal();
  for (const Given& given : {Given(), Given{{"compression", "four_bits"s}}}) {
    expect_the_rule({"streaming_diloco", given, toy4(2), 4, 12}, {0, 1, 2, 2}, 1);
    expect_the_rule({"streaming_diloco", given, large, 2, 3}, {0, 66'001}, 1);
  }
}

TEST(StreamingDiloco, WithOneFragmentAndNoDelayOrOwnShareIsDiloco) {
  for (const std::string name : {"none", "four_bits"}) {
    Case each{"diloco",
              {{"period", 2L}, {"outer_rate", 0.7}, {"compression", name}},
              without_ties(3),
              3,
              9};
    const Outcome wanted = run(each);
    each.method = "streaming_diloco";
    each.settings.insert({{"fragments", 1L}, {"delay", 0L}, {"own_share", 0.0}});
    EXPECT_TRUE(run(each) == wanted) << name;
  }
}

TEST(StreamingDiloco, InBfloat16OnlyRounds) {
  const Outcome exact = run(streaming({}, without_ties(3), 3));
  const Outcome found =
      run(streaming({{"compression", "half"s}, {"type", "bfloat16"s}}, without_ties(3), 3));
  expect_after(found, 9, exact.weights[8], 2e-2);
  EXPECT_NE(found.finished, exact.finished);
}

TEST(StreamingDiloco, SendsEachWeightOnceInAPeriod) {
  constexpr int n = 1024, others = 3;
  const auto sent = [](const Given& given, int steps) {
    Case each = streaming(given, varied(4, n), 4, steps);
    each.ranks_per_node = 1;
    return run(each).traffic[0].bytes;
  };
  for (const auto& [given, bytes] : std::vector<std::pair<Given, int>>{
           {{}, 2 * others * 8 * n / 4},
           {{{"compression", "half"s}, {"type", "bfloat16"s}}, 2 * others * 2 * n / 4},
           {{{"compression", "four_bits"s}}, others * (n / 2 + n / 256)}})
    EXPECT_EQ(sent(given, 8) - sent(given, 4), bytes);
}

TEST(StreamingDiloco, SavesAnExchangeThatIsUnderWayWithoutApplyingIt) {
  expect_goes_on(
      streaming({{"period", 6L}, {"delay", 2L}, {"compression", "four_bits"s}}, uneven(3, 601), 3));
}

TEST(StreamingDiloco, RefusesWhatItsScheduleCannotDo) {
  for (const auto& [given, why] : std::vector<std::pair<Given, std::string>>{
           {{{"fragments", 3L}}, "period = 4: must be a multiple of fragments = 3"},
           {{{"fragments", 8L}}, "period = 4: must be a multiple of fragments = 8"},
           {{{"delay", 2L}}, "delay = 2: must be below period / fragments = 2"},
           {{{"compression", "topk"s}}, "use four_bits, or diloco"},
           {{{"compression", "half"s}}, "set half.type = \"bfloat16\""}})
    EXPECT_THAT(refusal(streaming(given, toy4(), 4)), testing::HasSubstr(why));
}

}  // namespace parajoule::method_tests::streaming_diloco_test

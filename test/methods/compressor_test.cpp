// Compressors by themselves, on two threads: their state, and values that could spoil it.
#include "parallel/methods/compression/compressor.h"

#include "compressions.h"
#include "parallel/comm/threads.h"

namespace parajoule::method_tests::compressor_test {

struct Rank {
  comm::Communicator& group;
  trace::Worker worker;
  std::unique_ptr<methods::Compressor> compressor;
  base::Stream random{std::uint64_t(group.rank())};

  Row drawn(double scale = 1) {
    Row row(worker.gradients().count());
    for (double& value : row) value = scale * random.normal();
    return row;
  }
  Row compressed(Row own) {
    worker.gradients().copy(base::Vector(std::span(own)));
    compressor->all_reduce(worker, worker.gradients(), 0.5);
    base::Vector(std::span(own)).copy(worker.gradients());
    return own;
  }
  Row exact(Row own) {
    for (double& value : own) value = group.all_reduce(value / 2);
    return own;
  }
  base::Archive state() const {
    base::Archive archive;
    compressor->save(archive);
    return archive;
  }
};

void on_two_ranks(const Given& given, const Problem& problem,
                  const std::function<void(Rank&)>& body) {
  const base::Settings settings("", methods::compression_addon().options, given);
  comm::Threads(2).run([&](comm::Communicator& group) {
    SCOPED_TRACE(testing::PrintToString(given));
    Rank rank{group,
              {group, problem, {group.rank(), 2}},
              methods::compression_in(settings).make(group, settings)};
    body(rank);
  });
}

void with_powersgd_of_2_by_2(const std::function<void(Rank&)>& body) {
  Problem problem = varied(2, 4);
  problem.shapes = {{2, 2}};
  on_two_ranks({{"compression", std::string("powersgd")}, {"rank", std::int64_t(1)}}, problem,
               body);
}

TEST(PowerSgd, GivesTheValuesOfItsSpecification) {
  with_powersgd_of_2_by_2([](Rank& rank) {
    Row q = {1, 0};
    base::Archive start;
    start.put("compression.q", base::Vector(std::span(q)));
    rank.compressor->load(start);
    const Row own = rank.group.rank() == 0 ? Row{3, 1, 1, 3} : Row{1, 1, 1, 1};
    expect_near(rank.compressed(own), {2, 1.6, 1, 0.8}, 1e-9, "step 1");
    rank.state().get("compression.q", base::Vector(std::span(q)));
    expect_near(q, {2.236067977, 1.788854382}, 1e-9, "Q");
    for (const Row& wanted : {Row{1.053610988, 1.582986265, 1.616747895, 2.429065131},
                              Row{0.923607086, 1.163345861, 1.571834828, 1.979832732}})
      expect_near(rank.compressed(own), wanted, 1e-9, "steps 2 and 3");
  });
}

TEST(PowerSgd, IsExactForAMeanOfRankOneAlsoAfterZeros) {
  with_powersgd_of_2_by_2([](Rank& rank) {
    EXPECT_EQ(rank.compressed(Row(4)), Row(4));
    const Row own = rank.group.rank() == 0 ? Row{2, 0, 0, 12} : Row{0, 4, 6, 0};
    expect_near(rank.compressed(own), {1, 2, 3, 6}, 1e-12, "the mean");
  });
}

TEST(FourBits, SendsALargeVectorInSeveralMessages) {
  on_two_ranks({{"compression", std::string("four_bits")}}, still({Row(600'001)}), [](Rank& rank) {
    const Row own = rank.drawn();
    Row wanted = in_four_bits(own);
    rank.group.mean(base::Vector(std::span(wanted)));
    EXPECT_TRUE(rank.compressed(own) == wanted);
  });
}

TEST(Compressor, KeepsInItsResidualWhatItHasNotSent) {
  for (const std::string name : {"topk", "one_bit", "powersgd"})
    on_two_ranks({{"compression", name}}, without_ties(2), [](Rank& rank) {
      Row unsent(37), residual(37);
      for (const double scale : {0, 1, 1, 0, 100, 1, 1}) {
        const Row own = rank.drawn(scale);
        unsent = weighted({unsent, rank.exact(own), rank.compressed(own)}, {1, 1, -1});
      }
      rank.state().get("compression.residual", base::Vector(std::span(residual)));
      expect_near(rank.exact(residual), unsent, 1e-9, "the mean residual");
      EXPECT_GT(dot_of(unsent, unsent), 1);
    });
}

TEST(Compressor, PassesOnAnOverflowAndKeepsItsState) {
  for (const Given& given : every_compression())
    on_two_ranks(given, without_ties(2), [](Rank& rank) {
      for (const double bad : {-INFINITY, NAN}) {
        rank.compressed(rank.drawn());
        const base::Archive before = rank.state();
        Row own = rank.drawn();
        if (rank.group.rank() == 1) own[5] = bad;
        EXPECT_FALSE(std::isfinite(rank.compressed(own)[5]));
        EXPECT_TRUE(rank.state().entries() == before.entries());
      }
    });
}

TEST(Compressor, InHalfPrecisionKeepsTheMeanOfAnyMagnitude) {
  for (const std::string type : {"float16", "bfloat16"})
    on_two_ranks({{"compression", std::string("half")}, {"type", type}}, without_ties(2),
                 [](Rank& rank) {
                   for (const double scale : {1e-12, 1.0, 6e4, 1e37, 0.0, 1e-30, 1e-3}) {
                     const Row own = rank.drawn(scale), wanted = rank.exact(own);
                     expect_near(rank.compressed(own), wanted, 0.02 * scale, "the mean");
                   }
                 });
}

TEST(Compressor, RefusesAStateThatItCannotHaveSaved) {
  base::Archive damaged;
  damaged.put("compression.scale", 0.0);
  damaged.put("compression.exchanges", std::int64_t(-1));
  for (const char* name : {"half", "topk"})
    on_two_ranks({{"compression", std::string(name)}}, varied(2, 4),
                 [&](Rank& rank) { EXPECT_THROW(rank.compressor->load(damaged), base::Error); });
}

}  // namespace parajoule::method_tests::compressor_test

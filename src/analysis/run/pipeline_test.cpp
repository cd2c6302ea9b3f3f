#include <gmock/gmock.h>

#include "analysis/run/diagnose.h"
#include "analysis/testing/made_up_pipeline.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::pipeline_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Phases = MadeUpProgram::Phases;

std::vector<Finding> findings_of(const MadeUpProgram& program, Basis basis = Basis::by_size) {
  const store::TemporaryFolder folder;
  return diagnose(load_run(store::Reader(program.write(folder.path())), basis));
}

/// Takes the bubble out of the findings, and returns its share.
double take_bubble(std::vector<Finding>& findings) {
  const auto bubble = std::ranges::find(findings, "pipeline_bubble", &Finding::cause);
  if (bubble == findings.end()) return 0;
  const double share = *bubble->share;
  findings.erase(bubble);
  return share;
}

/// Returns the share of the time that the replay without the cause saves.
double true_gain(MadeUpPipeline pipeline) {
  const double seconds = pipeline.seconds();
  pipeline.is_mended = true;
  return 1 - pipeline.seconds() / seconds;
}

std::vector<int> culprits_of(const MadeUpPipeline& pipeline) {
  std::vector<int> ranks;
  for (int replica = 0; replica < pipeline.replicas; ++replica)
    if (pipeline.cause == "long_stage" ||
        (pipeline.cause == "slow_rank" && replica == pipeline.replica))
      ranks.push_back(pipeline.rank_of(pipeline.stage, replica));
  return ranks;
}

/// Returns the stated gain over the true one; none if no cause was planted, or if it was too small.
std::optional<double> expect_findings(const MadeUpPipeline& pipeline) {
  SCOPED_TRACE(fmt::format("seed {}: {} in {} steps of {} stages, {} replicas, {} microbatches",
                           pipeline.seed, pipeline.cause, pipeline.steps, pipeline.stages,
                           pipeline.replicas, pipeline.microbatches));
  std::vector<Finding> findings = findings_of(pipeline.program());
  const double bubble = take_bubble(findings), filling = pipeline.stages - 1;
  if (pipeline.cause.empty()) {
    EXPECT_NEAR(bubble, filling / (pipeline.microbatches + filling), 0.04);
  }
  for (const Finding& finding : findings) {
    EXPECT_EQ(finding.cause, pipeline.cause);
    EXPECT_EQ(finding.ranks, culprits_of(pipeline));
  }
  if (findings.empty() && true_gain(pipeline) < 1.2 * least_share) return {};
  return findings.empty() ? 0 : findings.front().share.value_or(0) / true_gain(pipeline);
}

/// Single microbatches are not recorded, so the gain of uneven ones may be stated far too low.
void expect_gains(std::uint64_t first_seed, std::uint64_t end_seed) {
  std::map<std::string, std::pair<int, int>> counts;  // within a third, and all
  for (std::uint64_t seed = first_seed; seed < end_seed; ++seed) {
    const MadeUpPipeline pipeline = random_pipeline(seed);
    const auto ratio = expect_findings(pipeline);
    if (!ratio) continue;
    const bool is_partly_seen =
        pipeline.cause == "uneven_steps" && pipeline.has_uneven_microbatches;
    EXPECT_LT(*ratio, 2) << seed;
    EXPECT_GE(*ratio, is_partly_seen ? 0 : 2.0 / 3) << seed;
    auto& [near, all] = counts[is_partly_seen ? "uneven microbatches" : pipeline.cause];
    near += std::abs(*ratio - 1) <= 1.0 / 3 ? 1 : 0;
    ++all;
  }
  for (const auto& [cause, count] : counts) {
    fmt::print("{}: {} of {} gains are within a third\n", cause, count.first, count.second);
    if (cause == "uneven microbatches") continue;
    EXPECT_GE(count.first, 0.95 * count.second - 1) << cause;
  }
}

TEST(RandomPipelines, GetTheirCauseAndItsGain) { expect_gains(0, 16); }
TEST(RandomPipelinesStress, GetTheirCauseAndItsGain) { expect_gains(16, 400); }

TEST(Pipeline, TheNumberOfPassesShowsUnevenMicrobatchesInTheBubble) {
  MadeUpPipeline pipeline{.stages = 2,
                          .replicas = 8,
                          .microbatches = 6,
                          .cause = "uneven_steps",
                          .severity = 0.8,
                          .has_uneven_microbatches = true};
  const double told = expect_findings(pipeline).value();
  EXPECT_NEAR(told, 1, 0.1);
  pipeline.tells_passes = false;
  EXPECT_THAT(expect_findings(pipeline).value(),
              testing::AllOf(testing::Gt(0.5), testing::Lt(told)));
}

Phases step_with(double work, double whole) {
  return {{"forward", 0.3 * work},
          {"backward", 0.7 * work},
          {"exposed_communication", whole - work},
          {"update", 0.002}};
}

TEST(Pipeline, ALongLastStageIsNamedAndNoRank) {
  MadeUpProgram program{.steps = 40, .ranks = 8, .replicas = 2};
  program.step_of = [](int rank, int) { return step_with(rank > 5 ? 0.096 : 0.06, 0.12); };
  std::vector<Finding> findings = findings_of(program);
  EXPECT_NEAR(take_bubble(findings), 0.024 / 0.122, 1e-3);
  ASSERT_EQ(findings.size(), 1);
  EXPECT_EQ(findings[0].title, "long stage 3");
  EXPECT_EQ(findings[0].remedy, "move layers from stage 3 to the other stages");
  EXPECT_THAT(findings[0].ranks, ElementsAre(6, 7));
}

TEST(Pipeline, ReplicasThatAreLongInTurnAreUnevenAlsoInALongRun) {
  MadeUpProgram program{.steps = 600, .ranks = 8, .replicas = 4};
  program.step_of = [](int rank, int step) {
    return step_with(rank % 4 == step % 4 ? 0.13 : 0.07, 0.14);
  };
  for (const Basis basis : {Basis::every_row, Basis::overview}) {
    std::vector<Finding> findings = findings_of(program, basis);
    EXPECT_EQ(findings.at(0).cause, "uneven_steps");
    EXPECT_NEAR(*findings.at(0).share, 0.34, 0.02);
    EXPECT_NEAR(take_bubble(findings), 0.07, 0.005);
    EXPECT_EQ(findings.size(), 1);
  }
}

TEST(Pipeline, TheWaitingForALoaderOrACheckpointIsNoBubble) {
  for (const std::string cause : {"data_wait", "checkpoint"}) {
    MadeUpProgram program{.steps = 20, .ranks = 4, .replicas = 1};
    program.step_of = [&](int rank, int) {
      Phases phases = step_with(0.1, 0.12);
      phases.insert(phases.begin(), {rank == 0 ? cause : "exposed_communication", 0.078});
      return phases;
    };
    std::vector<Finding> findings = findings_of(program);
    EXPECT_NEAR(take_bubble(findings), 0.1, 1e-3);
    ASSERT_EQ(findings.size(), 1);
    EXPECT_EQ(findings[0].cause, cause);
    EXPECT_NEAR(*findings[0].share, 0.39, 1e-3);
  }
}

TEST(Pipeline, ASlowRankBehindALongStageHasNoSavingOfItsOwn) {
  MadeUpProgram program{.steps = 20, .ranks = 4, .replicas = 2};
  program.step_of = [](int rank, int) { return step_with(rank == 0 ? 0.06 : 0.1, 0.102); };
  const std::vector<Finding> findings = findings_of(program);
  ASSERT_EQ(findings.size(), 1);
  EXPECT_EQ(findings[0].title, "slow rank 1");
  EXPECT_THAT(findings[0].evidence, HasSubstr("needs both mended"));
  EXPECT_FALSE(findings[0].saving);
}

TEST(Pipeline, WithoutAllRanksTheCauseIsUnknown) {
  MadeUpProgram program{.step = step_with(0.1, 0.2), .ranks = 4, .replicas = 1};
  program.missing_ranks = 4;
  const std::vector<Finding> findings = findings_of(program);
  ASSERT_EQ(findings.size(), 1);
  EXPECT_EQ(findings[0].cause, "unknown_wait");
}

}  // namespace parajoule::run::pipeline_test

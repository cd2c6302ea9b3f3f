#include <gmock/gmock.h>

#include "analysis/run/diagnose.h"
#include "analysis/run/wording.h"
#include "analysis/testing/made_up_program.h"
#include "metering/testing/test_record.h"

namespace parajoule::run::program_test {

using testing::HasSubstr;
using testing::IsEmpty;
using Facts = std::map<std::string, std::string>;

Run run_of(const MadeUpProgram& program, Basis basis = Basis::by_size) {
  const store::TemporaryFolder folder;
  return load_run(store::Reader(program.write(folder.path())), basis);
}

std::vector<std::string> causes_of(const MadeUpProgram& program) {
  std::vector<std::string> causes;
  for (const Finding& finding : diagnose(run_of(program))) causes.push_back(finding.cause);
  return causes;
}

Finding only_finding(const MadeUpProgram& program) {
  const std::vector<Finding> findings = diagnose(run_of(program));
  EXPECT_EQ(findings.size(), 1);
  return findings.at(0);
}

MadeUpProgram::Phases step_after(const std::string& phase, double seconds) {
  return {{"forward", 0.1}, {phase, seconds}, {"backward", 0.2}};
}

TEST(ProgramSpeed, HasInferenceAndGraphsButNeitherCompilationNorWarmUp) {
  const MadeUpProgram program{
      .step = {{"inference", 0.3}, {"graph_replay", 0.2}},
      .before_steps = {{0, {{"compilation", 60}, {"forward", 5}}}, {50, {{"compilation", 40}}}}};
  for (const Basis basis : {Basis::every_row, Basis::overview}) {
    const auto run = run_of(program, basis);
    EXPECT_NEAR(run.training->step().time.count(), 0.5, 1e-6);
    EXPECT_NEAR(run.training->step().measured.value, 50, 1e-3);
    EXPECT_NEAR(run.training->warm_up.time.count(), 5, 1e-6);
    EXPECT_THAT(diagnose(run), IsEmpty()) << "a late compilation is no stall";
  }
}

TEST(ProgramSpeed, ALongFirstStepThatComesAgainIsNoWarmUp) {
  const MadeUpProgram::Phases generation = {{"inference", 10}};
  const auto run = run_of({.before_steps = {{0, generation}, {50, generation}}});
  EXPECT_NEAR(run.training->step().time.count(), 0.5, 1e-6);
}

TEST(ProgramFindings, ACleanProgramHasNoneAndSaysWhatWasExamined) {
  const auto run = run_of({.facts = {{"padding", "0.1"}}, .gpu_utilisation = 0.95});
  EXPECT_THAT(diagnose(run), IsEmpty());
  EXPECT_EQ(examined_text(run), "pauses, logging, padding, anomaly detection, idle GPUs");
}

TEST(ProgramFindings, AShortLoopGetsNoAdviceOnItsPhases) {
  EXPECT_THAT(causes_of({.step = step_after("data_wait", 0.1), .steps = 2}), IsEmpty());
  EXPECT_EQ(only_finding({.step = step_after("data_wait", 0.1), .steps = 3}).cause, "data_wait");
}

/// In every tenth step, the last rank takes two seconds longer for `phase`. Rank 0 spends so many
/// seconds on inference in every step.
MadeUpProgram with_rare_delay(const std::string& phase, double inference_seconds = 0) {
  return {.ranks = 4, .step_of = [=](int rank, int step) -> MadeUpProgram::Phases {
            const double delay = step % 10 == 5 ? 2 : 0;
            const double inference = rank == 0 ? inference_seconds : 0;
            return {{phase, rank == 3 ? delay : 0},
                    {"inference", inference},
                    {"forward", 0.1 - inference},
                    {"backward", 0.2},
                    {"exposed_communication", 0.001 + (rank == 3 ? 0 : delay)}};
          }};
}

TEST(ProgramFindings, RareInferenceOnOneRankIsNotBlamedOnTheBatches) {
  const Finding finding = only_finding(with_rare_delay("inference"));
  EXPECT_EQ(finding.title, "waiting for inference on rank 3");
  EXPECT_THAT(finding.remedy, HasSubstr("among all ranks"));
  for (const double inference_seconds : {0.0, 0.02})
    EXPECT_THAT(only_finding(with_rare_delay("forward", inference_seconds)).remedy,
                HasSubstr("batches of equal cost"));
}

TEST(ProgramLines, TheCostliestLineIsNamedWithItsOwnSaving) {
  const MadeUpProgram program{
      .step = step_after("", 0.2),
      .facts = {{"stack.0", "10 other my%20train.py:88:main utils.py:30:log_histograms"},
                {"stack.1", "6 other my%20train.py:90:main"},
                {"stack.2", "4 other my%20train.py:88:main utils.py:31:log_histograms"},
                {"site.0", "other my%20train.py:88:main 25 monitors"}},
      .ranks = 2};
  const std::vector<Finding> findings = diagnose(run_of(program));
  ASSERT_EQ(findings.size(), 2);
  EXPECT_EQ(findings[1].title, "time at my train.py:90");
  EXPECT_TRUE(findings[1].is_fact());
  const Finding& finding = findings[0];
  EXPECT_EQ(finding.title, "time at my train.py:88 log_histograms");
  EXPECT_EQ(finding.evidence,
            "it took 560 ms each time, mostly at utils.py:30; runs: 1 in 4 steps");
  EXPECT_EQ(finding.remedy, "call log_histograms less often");
  EXPECT_NEAR(finding.saving->measured.value, 2 * 14 * 100, 1);
}

TEST(ProgramLines, ALineThatDelaysOneRankNamesIt) {
  const Finding finding = only_finding(
      {.step = {{"forward", 0.1}, {"backward", 0.2}, {"exposed_communication", 0.201}},
       .facts = {{"stack.0", "20 other t.py:9:main"}},
       .steps_of_ranks =
           {{1,
             {{"", 0.2}, {"forward", 0.1}, {"backward", 0.2}, {"exposed_communication", 0.001}}}},
       .ranks = 2});
  EXPECT_EQ(finding.title, "time at t.py:9");
  EXPECT_EQ(finding.ranks, std::vector{1});
  // The first of the 100 pauses belongs to the start.
  EXPECT_THAT(finding.evidence,
              testing::StartsWith("on average over the ranks, it took 99 ms per step; on rank 1, "
                                  "work outside all phases took 198 ms per step"));
}

TEST(ProgramLines, LinesThatAreCostlyOnlyTogetherAreNamedTogether) {
  const Finding finding = only_finding(
      {.step = step_after("", 0.03),
       .facts = {{"stack.0", "1.2 other t.py:9:main"}, {"stack.1", "1.1 other t.py:7:main"}}});
  EXPECT_THAT(finding.evidence, testing::EndsWith("mostly at t.py:9, t.py:7"));
  EXPECT_TRUE(finding.is_fact());
}

TEST(ProgramLines, OfTheForwardPassOnlyWhatAddsNothingToTheGraphIsAFinding) {
  MadeUpProgram program{.facts = {{"stack.0", "8 forward t.py:9:predict t.py:3:augment"}}};
  EXPECT_THAT(causes_of(program), IsEmpty());
  program.facts["site.0"] = "forward t.py:9:predict 100 preprocesses";
  EXPECT_EQ(only_finding(program).title, "preprocessing at t.py:9 augment");
}

TEST(ProgramLines, AnEvaluationWithoutProofGetsNoAdviceAndNoSaving) {
  const auto run = run_of({.step = step_after("evaluation", 0.2),
                           .facts = {{"stack.0", "19 evaluation t.py:9:main t.py:3:play"},
                                     {"site.0", "evaluation t.py:9:main 4 unproven"}}});
  EXPECT_TRUE(diagnose(run).at(0).is_fact());
  EXPECT_EQ(saving_text(run, diagnose(run).at(0)), "");
}

TEST(ProgramLines, AnOwnLoaderGetsNoSettingOfADataLoader) {
  const Finding finding = only_finding({.step = step_after("data_wait", 0.2),
                                        .facts = {{"stack.0", "19 data_wait t.py:9:main"},
                                                  {"site.0", "data_wait t.py:9:main 99 own_loader"},
                                                  {"loader_workers", "0"}}});
  EXPECT_THAT(finding.remedy, HasSubstr("make the loading at t.py:9 faster"));
}

TEST(ProgramLines, ALongStartHasItsLinesAndComesAfterTheFindingsOfTheLoop) {
  const std::vector<Finding> findings =
      diagnose(run_of({.facts = {{"padding", "0.3"},
                                 {"stack.0", "500 start t.py:1:%3Cmodule%3E a/b.py:0:import%20a"}},
                       .start_seconds = 600}));
  ASSERT_EQ(findings.size(), 2);
  EXPECT_EQ(findings[0].cause, "padding");
  EXPECT_THAT(findings[1].evidence, HasSubstr("trained: t.py:1 import a 8 min 20 s"));
}

TEST(ProgramPasses, RecomputationGetsAdviceOnlyBesideFreeMemory) {
  MadeUpProgram program{
      .facts = {{"recomputation_seconds", "6"}, {"gpu_bytes", "80e9"}, {"gpu_peak_bytes", "20e9"}},
      .gpu_utilisation = 0.95};
  EXPECT_NEAR(*only_finding(program).share, 0.2, 1e-6);
  EXPECT_THAT(only_finding(program).evidence, HasSubstr("18.6 GiB in use and 55.9 GiB free"));
  EXPECT_FALSE(only_finding(program).is_fact());
  program.facts["gpu_peak_bytes"] = "70e9";
  EXPECT_TRUE(only_finding(program).is_fact());
}

TEST(ProgramPasses, TheCostliestModulesAreNamed) {
  EXPECT_EQ(modules_text(run_of({.facts = {{"module.0", "3 Linear"},
                                           {"module.1", "6 Mel without_gradients"},
                                           {"module.2", "nan ReLU"}}})),
            "Mel 20 % (without gradients), Linear 10 %");
}

TEST(ProgramPasses, WaitsWithinAGraphAreNotJudged) {
  const auto run = run_of({.step = {{"graph_replay", 0.3}, {"update", 0.1}},
                           .facts = {{"waits_in_graphs", "1"}},
                           .ranks = 2});
  EXPECT_THAT(examined_text(run), testing::Not(HasSubstr("waits")));
  EXPECT_EQ(unjudged_text(run),
            "75 % in CUDA graphs, with their waits; 25 % in passes and updates");
}

TEST(ProgramPasses, AnOptimizerOnTheHostIsNoWaitForKernelLaunches) {
  MadeUpProgram program{.step = step_after("update", 0.3), .gpu_utilisation = 0.5};
  EXPECT_EQ(only_finding(program).cause, "small_batches");
  program.facts["update_device"] = "cpu";
  EXPECT_THAT(causes_of(program), IsEmpty());
}

TEST(ProgramLines, ALineThatWaitsForTheGpuIsNotToldToBeCheaper) {
  const Finding finding =
      only_finding({.step = step_after("", 0.2),
                    .facts = {{"stack.0", "19 other t.py:9:main"}, {"gpu_waits", "25 t.py:9:main"}},
                    .gpu_utilisation = 0.95});
  EXPECT_THAT(finding.evidence, HasSubstr("waits for kernels"));
  EXPECT_TRUE(finding.is_fact());
}

TEST(ProgramLines, AnEvaluationIsNamedByItsFunctionWithoutItsLongPath) {
  const Finding finding = only_finding(
      {.step = step_after("evaluation", 0.2),
       .facts = {
           {"stack.0", "19 evaluation /a/very/long/path/to/src/t.py:9:main t.py:3:estimate"}}});
  EXPECT_THAT(finding.evidence, testing::EndsWith("mostly at long/path/to/src/t.py:9 estimate"));
  EXPECT_EQ(finding.remedy, "call estimate less often, or on fewer samples");
}

TEST(ProgramLines, DamagedSamplesAreLeftOutAndNoneExceedsItsPhase) {
  const auto run = run_of({.step = step_after("", 0.2),
                           .facts = {{"stack.0", "1000 other t.py:9:main"},
                                     {"stack.1", "nan other t.py:1:main"},
                                     {"stack.2", "-3 other t.py:2:main"},
                                     {"stack.3", "3 other t.py"},
                                     {"stack.4", "3 checkpoint t.py:4:main"}}});
  ASSERT_EQ(run.training->stacks.size(), 1);
  EXPECT_NEAR(run.training->stacks[0].cost.time.count(), 20, 1e-6);
}

TEST(ProgramLoader, TheRemedyFitsItsSettingsAndTheCores) {
  const auto remedy = [](Facts facts) {
    facts.insert({{"loader_workers", "0"}, {"loader_batches", "100"}});
    return only_finding({.step = step_after("data_wait", 0.6), .facts = facts}).remedy;
  };
  EXPECT_EQ(remedy({}), "give the DataLoader num_workers=3 and persistent_workers=True");
  EXPECT_EQ(remedy({{"loader_workers", "4"}, {"loader_is_persistent", "1"}}),
            "give the DataLoader num_workers=6");
  EXPECT_THAT(remedy({{"cores", "2.0"}}), HasSubstr("prepare the data once"));
  EXPECT_THAT(remedy({{"loader_workers", "8"}, {"loader_batches", "20000"}}),
              HasSubstr("prepare the data once"));
  EXPECT_THAT(remedy({{"loader_batches", "6000"}, {"loader_epochs", "1000"}}),
              HasSubstr("gain nothing from workers"));
  EXPECT_THAT(remedy({{"loader_batches", "100000"}}), HasSubstr("slice whole batches"));
  EXPECT_EQ(
      remedy({{"loader_workers", "2"}, {"loader_restarts", "9"}, {"loader_restart_seconds", "50"}}),
      "give the DataLoader persistent_workers=True");
  EXPECT_THAT(remedy({{"loader_workers", "2"},
                      {"loader_is_persistent", "1"},
                      {"loader_restarts", "9"},
                      {"loader_restart_seconds", "50"}}),
              HasSubstr("make the DataLoader once"));
}

TEST(ProgramLoader, AnEvaluationIsBlamedOnItsWorkersIfTheirStartsAreMostOfIt) {
  MadeUpProgram program{
      .step = step_after("evaluation", 0.2),
      .facts = {{"evaluation_restarts", "99"}, {"evaluation_restart_seconds", "15"}}};
  const Finding finding = only_finding(program);
  EXPECT_EQ(finding.title, "evaluation, restarting workers");
  EXPECT_THAT(finding.remedy, HasSubstr("persistent_workers=True"));
  EXPECT_NEAR(finding.saving->time.count(), 15, 1e-6);
  program.facts["evaluation_restart_seconds"] = "5";
  EXPECT_THAT(only_finding(program).remedy, HasSubstr("less often"));
}

TEST(ProgramLoader, OneWorkerHidesOnlyAsMuchAsThePassesTake) {
  const Finding finding =
      only_finding({.step = step_after("data_wait", 0.9),
                    .facts = {{"loader_workers", "0"}, {"loader_batches", "100"}, {"cores", "3"}}});
  EXPECT_NEAR(*finding.share, 0.75, 1e-6);
  EXPECT_NEAR(finding.saving->time.count(), 100 * 0.3, 1e-6);
}

TEST(ProgramLoader, LoadingThatOnlyMovesAndShortWaitsOfAGpuSaveTheIdlePower) {
  const auto watts = [](double wait, const char* cores, double gpu_utilisation) {
    const Finding finding = only_finding(
        {.step = step_after("data_wait", wait),
         .facts = {{"loader_workers", "0"}, {"loader_batches", "100"}, {"cores", cores}},
         .start_seconds = 50,
         .gpu_utilisation = gpu_utilisation});
    return finding.saving->measured.value / finding.saving->time.count();
  };
  EXPECT_NEAR(watts(0.2, "8", 0), 20, 1);
  EXPECT_NEAR(watts(0.2, "2", 0), 100, 1) << "preparing the data once saves its work too";
  EXPECT_NEAR(watts(0.2, "8", 0.6), 20, 1);
  EXPECT_NEAR(watts(2, "8", 0.15), 100, 1) << "the meter resolves this wait";
}

TEST(ProgramFindings, MissingNoSyncSavesOnlyTheNeedlessAllReduces) {
  MadeUpProgram program{.step = step_after("exposed_communication", 0.2), .ranks = 2};
  EXPECT_EQ(only_finding(program).cause, "network");
  program.facts["needless_all_reduces"] = "0.750";
  const Finding finding = only_finding(program);
  EXPECT_EQ(finding.cause, "missing_no_sync");
  EXPECT_NEAR(*finding.share, 0.75 * 0.4, 1e-6);

  auto run = run_of(program);
  run.training->whole[Activity::wait_slow_rank].time = base::Seconds(8);
  EXPECT_NEAR(diagnose(run).at(0).saving->time.count(), 0.75 * 40 + 8.0 / 2, 1e-6)
      << "the mean of four passes scatters half as much as one";
}

TEST(ProgramFindings, AProgramThatUsesNoSyncIsNotToldTo) {
  MadeUpProgram program{
      .step = step_after("exposed_communication", 0.2), .facts = {{"library", "ddp"}}, .ranks = 2};
  EXPECT_THAT(only_finding(program).remedy, HasSubstr("no_sync"));
  program.facts["no_sync"] = "1";
  EXPECT_EQ(only_finding(program).remedy,
            "accumulate more passes in a step, or use a faster network");
}

TEST(ProgramFindings, PaddingCostsItsPartOfBothPasses) {
  const MadeUpProgram program{.step = step_after("update", 0.1),
                              .facts = {{"padding", "0.800"}, {"padded_length", "fixed"}}};
  EXPECT_NEAR(*only_finding(program).share, 0.6, 1e-6);
  EXPECT_THAT(only_finding(program).remedy, HasSubstr("its longest sequence"));
  EXPECT_EQ(run_of(program).training->tokens_without_padding(), 64'000);
}

TEST(ProgramFindings, RecompilationNamesTheArgument) {
  MadeUpProgram program{.step = step_after("compilation", 0.1),
                        .facts = {{"compilations", "8"},
                                  {"compiled_function", "forward"},
                                  {"recompilation_seconds", "8"},
                                  {"changing_argument", "8 shapes input_ids"}}};
  const Finding finding = only_finding(program);
  EXPECT_EQ(finding.evidence,
            "the function forward was compiled 8 times, for 8 shapes of input_ids");
  EXPECT_NEAR(*finding.share, 0.2 * 5 / 7, 1e-6) << "the dynamic graph must be compiled too";
  program.facts["changing_argument"] = "8 values step";
  EXPECT_NEAR(*only_finding(program).share, 0.2, 1e-6);
  EXPECT_THAT(only_finding(program).remedy, HasSubstr("pass step as a tensor"));
  program.facts["compilations"] = "2";
  EXPECT_THAT(causes_of(program), IsEmpty());
}

TEST(ProgramFindings, AWrongSettingComesBeforeASmallWait) {
  MadeUpProgram program{.step = step_after("data_wait", 0.05), .facts = {{"threads", "16"}}};
  EXPECT_THAT(causes_of(program), testing::ElementsAre("too_many_threads", "data_wait"));
  program.facts = {{"anomaly_passes", "100"}};
  EXPECT_THAT(causes_of(program), testing::ElementsAre("anomaly_detection", "data_wait"));
  EXPECT_THAT(causes_of({.facts = {{"threads", "16"}}, .gpu_utilisation = 0.9}), IsEmpty());
  EXPECT_THAT(causes_of({.facts = {{"threads", "1"}, {"cores", "0.5"}}}), IsEmpty());
}

TEST(ProgramFindings, AnIdleGpuIsBlamedOnLaunchesOrOnTheLineThatWaits) {
  MadeUpProgram program{.facts = {{"float32_flops", "1.000"}}, .gpu_utilisation = 0.4};
  EXPECT_EQ(only_finding(program).cause, "small_batches");
  EXPECT_NEAR(*only_finding(program).share, 0.6, 1e-3);
  program.facts["gpu_waits"] = "9 train.py:41:main";
  EXPECT_EQ(only_finding(program).title, "synchronisation at train.py:41");
  EXPECT_NEAR(*only_finding(program).share, 0.3, 1e-3);
  program.gpu_utilisation = 0.85;
  EXPECT_THAT(causes_of(program), testing::ElementsAre("float32", "synchronisation"));
  EXPECT_THAT(causes_of({.gpu_utilisation = 0.85}), IsEmpty());
  program.gpu_utilisation = 0.95;
  EXPECT_EQ(only_finding(program).cause, "float32");
}

TEST(ProgramFindings, TheKernelsOfNcclAreNoWork) {
  MadeUpProgram program{
      .step = {{"forward", 0.25}, {"backward", 0.4}, {"exposed_communication", 0.35}},
      .steps = 20,
      .ranks = 2,
      .gpu_utilisation = 0.65};
  const std::vector<Finding> findings = diagnose(run_of(program));
  const auto gaps = std::ranges::find(findings, "small_batches", &Finding::cause);
  ASSERT_NE(gaps, findings.end());
  EXPECT_NEAR(*gaps->share, 0.35, 1e-3);
  program.facts["backend"] = "gloo";
  EXPECT_EQ(only_finding(program).cause, "network") << "gloo waits on the host";
}

TEST(ProgramFindings, TheGapsBetweenKernelsCostOnlyTheIdlePower) {
  const Finding finding = only_finding({.start_seconds = 50, .gpu_utilisation = 0.4});
  EXPECT_NEAR(finding.saving->measured.value / finding.saving->time.count(), 20, 1);
}

TEST(ProgramFindings, ABatchOfOneIsSmallOnlyIfItsPassesAreShort) {
  const MadeUpProgram::Phases quick = {{"forward", 0.005}, {"backward", 0.01}};
  EXPECT_EQ(only_finding({.step = quick, .samples = 1}).cause, "small_batches");
  EXPECT_THAT(causes_of({.step = quick}), IsEmpty());
  EXPECT_THAT(causes_of({.samples = 1}), IsEmpty());
  const Facts reloading = {
      {"loader_workers", "0"}, {"loader_batches", "2000"}, {"loader_samples", "64000"}};
  EXPECT_THAT(causes_of({.step = quick, .facts = reloading}), IsEmpty()) << "as under L-BFGS";
}

TEST(ProgramMemory, OnlyGrowthThatGoesOnIsAFinding) {
  const char* const steady = "32 1e9 2e9 3e9 4e9 5e9 6e9 7e9 8e9";
  EXPECT_EQ(only_finding({.facts = {{"host_memory", steady}}}).cause, "memory_growth");
  EXPECT_THAT(causes_of({.facts = {{"host_memory", steady}, {"environments", "1"}}}), IsEmpty());
  EXPECT_THAT(causes_of({.facts = {{"host_memory", "32 1e9 2e9 3e9 4e9 5e9 5e9 5e9 5e9"}}}),
              IsEmpty());
}

TEST(ProgramMemory, AFullGpuIsAFinding) {
  MadeUpProgram program{.facts = {{"gpu_bytes", "80e9"}, {"gpu_peak_bytes", "60e9"}}};
  EXPECT_THAT(causes_of(program), IsEmpty());
  program.facts["gpu_peak_bytes"] = "78e9";
  EXPECT_EQ(only_finding(program).cause, "memory_full");
  program.facts["allocation_retries"] = "40";
  EXPECT_THAT(only_finding(program).remedy, HasSubstr("expandable_segments"));
}

}  // namespace parajoule::run::program_test

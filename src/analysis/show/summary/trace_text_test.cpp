// Made-up traces, from their files to the verdict.

#include "analysis/show/summary/trace_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/keep.h"
#include "analysis/importers/traces.h"
#include "analysis/run/diagnose.h"
#include "analysis/testing/made_up_trace.h"
#include "base/plain_file.h"
#include "metering/testing/test_record.h"

namespace parajoule::summary::trace_text_test {

using importers::MadeUpTrace;
using run::Activity;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::Optional;

/// The passes and the update keep the GPU busy for 100 ms.
void train(MadeUpTrace& trace) {
  trace.compute("aten::linear", "sm90_gemm", 30'000);
  trace.backward([&] { trace.compute("aten::mm", "sm90_gemm", 60'000); });
  trace.update(10'000);
}

MadeUpTrace with_steps(int steps, const auto& step, MadeUpTrace trace = MadeUpTrace()) {
  for (int i = 0; i < steps; ++i) trace.step([&] { step(trace); });
  return trace;
}

class Traces : public testing::Test {
 protected:
  importers::Imported read(const std::vector<std::string>& texts) {
    std::vector<std::filesystem::path> files;
    for (const std::string& text : texts)
      files.push_back(importers::write_trace(
          folder.path() / "job" / fmt::format("{}.json.gz", files.size()), text));
    return importers::read_traces(files).at(0);
  }
  importers::Kept keep(const importers::Imported& imported) {
    return importers::Keeper({.folder = folder.path() / "records", .version = "1"})
        .keep(imported, "job");
  }
  void load(const importers::Imported& imported) {
    traced = run::load_run(keep(imported).records.at(0));
    findings = run::diagnose(traced);
    verdict = trace_verdict_text(traced, 1000);
  }
  void import(const std::vector<std::string>& texts) { load(read(texts)); }
  double share(Activity activity) const {
    return traced.training->whole[activity].time / traced.training->whole.sum(run::is_in_loop).time;
  }

  /// Each of a step's two all-reduces ends `transfer` after a rank that is `late` could enter it.
  /// The clock of rank 1 is 7 s ahead.
  void import_two_ranks(int steps, const std::array<std::array<double, 2>, 2>& late,
                        double transfer) {
    std::vector<std::string> texts;
    for (const int rank : {0, 1}) {
      const auto step = [&](MadeUpTrace& trace) {
        trace.compute("aten::linear", "gemm", 20'000);
        for (const auto& delays : late)
          trace.backward([&] {
            const double end = trace.gpu_done() + 20'000 + std::ranges::max(delays) + transfer;
            trace.compute("aten::mm", "gemm", 20'000 + delays.at(std::size_t(rank)));
            trace.all_reduce(end);
          });
        trace.update(1000);
      };
      texts.push_back(with_steps(steps, step, MadeUpTrace(rank, 2, 1e6 + rank * 7e6)).text());
    }
    import(texts);
  }

  const store::TemporaryFolder folder;
  run::Run traced;
  std::vector<run::Finding> findings;
  std::string verdict;
};

TEST_F(Traces, PhasesAreOnTheClockOfTheGpuAndNoEnergyIsInvented) {
  import({with_steps(3, train).text()});
  EXPECT_EQ(traced.header.started_utc, "2025-11-30T10:00:01.000Z");
  EXPECT_EQ(traced.training->steps, 3);
  EXPECT_NEAR(traced.training->step().time.count(), 0.1, 1e-4);
  EXPECT_NEAR(share(Activity::forward), 0.3, 1e-3);
  EXPECT_NEAR(share(Activity::backward), 0.6, 1e-3);
  EXPECT_NEAR(share(Activity::update), 0.1, 1e-3);
  EXPECT_FALSE(traced.label());
  EXPECT_THAT(findings, IsEmpty());
  EXPECT_THAT(verdict, HasSubstr("matrix products 90 %, optimizer 10 %"));
  EXPECT_THAT(verdict, HasSubstr("aten::mm 60 %, aten::linear 30 %"));
}

TEST_F(Traces, ALoaderCostsOnlyWhatTheGpuWaitsForIt) {
  import({with_steps(10, [](MadeUpTrace& trace) {
            trace.load(150'000);
            train(trace);
          }).text()});
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "data_wait");
  EXPECT_NEAR(*findings[0].share, (150.0 + 9 * 50) / 1600, 0.002);
  EXPECT_THAT(findings[0].evidence, HasSubstr("no workers"));
}

TEST_F(Traces, OneStepIsEnough) {
  import({with_steps(1, [](MadeUpTrace& trace) {
            trace.load(100'000);
            train(trace);
          }).text()});
  EXPECT_NEAR(*findings.at(0).share, 0.5, 0.001);
  EXPECT_THAT(verdict, HasSubstr("up to 100 ms per step"));
  EXPECT_THAT(verdict, HasSubstr("one step cannot show what recurs"));
}

TEST_F(Traces, GapsAfterASynchronisationAreOwedToIt) {
  import({with_steps(3, [](MadeUpTrace& trace) {
            trace.compute("aten::linear", "gemm", 50'000);
            trace.synchronise();
            trace.pass(25'000);
            train(trace);
          }).text()});
  EXPECT_EQ(findings.at(0).title, "synchronisation in aten::item");
  EXPECT_NEAR(*findings[0].share, 25.0 / 175, 0.002);
}

TEST_F(Traces, ShortKernelsWaitForTheirLaunchesWhateverSynchronises) {
  import({with_steps(3, [](MadeUpTrace& trace) {
            for (int i = 0; i < 50; ++i) trace.compute("aten::add", "elementwise", 2);
            trace.synchronise();
            trace.backward([&] { trace.compute("aten::mm", "gemm", 2); });
            trace.update(2);
          }).text()});
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "small_batches");
  EXPECT_NEAR(*findings[0].share, 0.8, 0.01);
}

TEST_F(Traces, LongGapsNameTheWorkOfTheHost) {
  import({with_steps(1, [](MadeUpTrace& trace) {
            trace.annotate("<b>tokenize\\u001b", [&] { trace.pass(40'000); });
            trace.compute("aten::linear", "gemm", 10);
            trace.call("cudaMalloc", 20'000);
            train(trace);
          }).text()});
  EXPECT_EQ(findings.at(0).title, "GPU waits for the host in <b>tokenize ");
  EXPECT_EQ(findings.at(1).cause, "allocation");
}

TEST_F(Traces, AGapOfOnlyOneStepMayBeWarmUp) {
  int step = 0;
  import({with_steps(3, [&](MadeUpTrace& trace) {
            if (step++ == 0) trace.annotate("load kernels", [&] { trace.pass(400'000); });
            trace.compute("aten::linear", "gemm", 10);
            train(trace);
          }).text()});
  EXPECT_EQ(findings.at(0).cause, "host_work");
  EXPECT_THAT(findings.at(0).remedy, HasSubstr("may be only warm-up"));
  EXPECT_FALSE(findings.at(0).saving);
}

TEST_F(Traces, OneRankOfManySaysWhatItCannotTell) {
  const auto step = [](MadeUpTrace& trace) {
    trace.compute("aten::linear", "gemm", 30'000);
    trace.backward([&] {
      const double end = trace.gpu_done() + 80'000;
      trace.start_all_reduce(end);
      trace.compute("aten::mm", "gemm", 60'000);
      trace.all_reduce(end);
    });
    trace.update(10'000);
  };
  import({with_steps(3, step, MadeUpTrace(5, 64)).text()});
  EXPECT_EQ(findings.at(0).cause, "unknown_wait");
  EXPECT_NEAR(*findings[0].share, 20.0 / 120, 0.001);
  EXPECT_THAT(verdict, HasSubstr("of which computing hides 75 %"));
  EXPECT_THAT(verdict, HasSubstr("only 1 of 64 ranks"));
  EXPECT_THAT(verdict, HasSubstr("a late rank cannot be told from a slow network"));
}

TEST_F(Traces, ALateRankIsNamedDespiteItsClock) {
  import_two_ranks(3, {{{0, 30'000}, {0, 0}}}, 500);
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "slow_rank");
  EXPECT_THAT(findings[0].ranks, ElementsAre(1));
  EXPECT_THAT(verdict, HasSubstr("the slowest in 3 steps by chance"));
  EXPECT_EQ(traced.trace->matched_collectives, 6);
  EXPECT_NEAR(traced.trace->ranks.at(1).clock_offset.count(), -7, 1e-6);
  EXPECT_NEAR(traced.trace->ranks[1].caused_wait.count(), 0.09, 1e-4);
}

TEST_F(Traces, ARankThatIsLateInOnlySomeStepsIsNotSlow) {
  std::vector<std::string> texts;
  for (const int rank : {0, 1}) {
    int number = 0;
    const auto step = [&](MadeUpTrace& trace) {
      const int late_rank = number++ % 2;
      const double delay = late_rank == 0 ? 2000 : 60'000;
      trace.compute("aten::linear", "gemm", 20'000);
      trace.backward([&] {
        const double end = trace.gpu_done() + 20'500 + delay;
        trace.compute("aten::mm", "gemm", 20'000 + (rank == late_rank ? delay : 0));
        trace.all_reduce(end);
      });
      trace.update(1000);
    };
    texts.push_back(with_steps(5, step, MadeUpTrace(rank, 2)).text());
  }
  import(texts);
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "uneven_steps");
}

TEST_F(Traces, ASlowNetworkNamesNoRank) {
  import_two_ranks(3, {}, 15'000);
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "network");
  EXPECT_NEAR(*findings[0].share, 30.0 / 91, 0.001);
}

TEST_F(Traces, RanksThatAreLateInTurnAreNotTheNetwork) {
  import_two_ranks(1, {{{0, 30'000}, {30'000, 0}}}, 500);
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "uneven_steps");
}

TEST_F(Traces, ARankWhoseProfilerBeginsLateIsNotSlow) {
  std::vector<std::string> texts;
  for (const int rank : {0, 1}) {
    const auto step = [](MadeUpTrace& trace) {
      train(trace);
      trace.backward([&] { trace.all_reduce(1'181'000); });
      trace.update(1000);
    };
    texts.push_back(with_steps(1, step, MadeUpTrace(rank, 2, 1e6 + rank * 80'000)).text());
  }
  import(texts);
  EXPECT_THAT(findings, IsEmpty());
  EXPECT_NEAR(traced.training->whole[Activity::wait_start].time.count(), 0.08, 1e-6);
  EXPECT_NEAR(traced.trace->loop.count(), 2 * traced.training->loop().count(), 1e-6);
}

TEST_F(Traces, KernelsFromBeforeTheTraceAreNotOfItsFirstStep) {
  MadeUpTrace trace;
  trace.launch("cudaUntraced", "gemm", 50'000);
  const auto step = [](MadeUpTrace& own) {
    own.call("cudaDeviceSynchronize", own.gpu_done() - own.now());
    train(own);
  };
  import({with_steps(1, step, trace).text()});
  EXPECT_NEAR(traced.training->step().time.count(), 0.1, 1e-4);
}

TEST_F(Traces, RanksThatPassActivationsOnAreAPipeline) {
  std::vector<std::string> texts;
  for (const int stage : {2, 0, 1}) {
    const auto step = [&](MadeUpTrace& trace) {
      const double begin = trace.now();
      if (stage > 0) trace.transfer("c10d::recv_", "gloo:recv", begin + stage * 10'000);
      trace.span("cpu_op", "aten::linear", [&] { trace.pass(9900); });
      trace.transfer("c10d::send", "gloo:send", begin + 30'000);
      trace.backward([&] { trace.pass(100); });
    };
    texts.push_back(with_steps(3, step, MadeUpTrace(int(texts.size()), 3)).text());
  }
  import(texts);
  EXPECT_EQ(traced.training->ranks.at(0).stage, 2);
  EXPECT_EQ(traced.training->ranks.at(2).stage, 1);
  EXPECT_EQ(findings.at(0).cause, "pipeline_bubble");
}

TEST_F(Traces, RanksOnProcessorsWaitForGloo) {
  std::vector<std::string> texts;
  for (const int rank : {0, 1}) {
    const auto step = [&](MadeUpTrace& trace) {
      const double end = trace.now() + 100'000;
      trace.load(rank == 0 ? 60'000 : 0);
      trace.span("cpu_op", "aten::linear", [&] { trace.pass(19'000); });
      trace.backward([&] { trace.pass(20'000); });
      trace.transfer("c10d::allreduce_", "gloo:all_reduce", end);
      trace.annotate("Optimizer.step#SGD.step", [&] { trace.pass(100); });
    };
    texts.push_back(with_steps(3, step, MadeUpTrace(rank, 2)).text());
  }
  import(texts);
  EXPECT_EQ(findings.at(0).title, "data wait on rank 0");
  EXPECT_NEAR(*findings[0].share, 0.6, 0.005);
  EXPECT_FALSE(traced.imported->has_gpus);
}

TEST_F(Traces, WithoutMarksTheOptimizerEndsTheStepsAlsoWithAClosure) {
  MadeUpTrace trace;
  for (int i = 0; i < 4; ++i) trace.annotate("Optimizer.step#Adam.step", [&] { train(trace); });
  import({trace.text()});
  EXPECT_EQ(traced.training->steps, 4);
  EXPECT_NEAR(share(Activity::forward), 0.3, 1e-3);
  EXPECT_NEAR(share(Activity::update), 0.1, 1e-3);
}

TEST_F(Traces, AGraphIsAPhaseOfItsOwn) {
  import({with_steps(3, [](MadeUpTrace& trace) {
            trace.launch("cudaGraphLaunch", "gemm", 50'000);
          }).text()});
  EXPECT_NEAR(share(Activity::graph_replay), 1, 1e-3);
}

TEST_F(Traces, ACutOffFileGivesItsCompleteSteps) {
  const std::string text = with_steps(200, train).text();
  const std::vector files = {importers::write_trace(folder.path() / "cut.json.gz", text)};
  std::filesystem::resize_file(files[0], std::filesystem::file_size(files[0]) * 9 / 10);
  load(importers::read_traces(files).at(0));
  EXPECT_THAT(traced.training->steps, testing::AllOf(testing::Gt(100), testing::Lt(200)));
  EXPECT_NEAR(share(Activity::backward), 0.6, 1e-4);
  EXPECT_THAT(verdict, HasSubstr("cut.json.gz is cut off"));
  EXPECT_THAT([&] { read({text.substr(0, 600)}); },
              testing::ThrowsMessage<base::Error>(HasSubstr("before the end of its first step")));
}

/// Moves the `count` events of a kind from the one at `first` behind a cut, as a late buffer is.
std::string with_lost_events(std::string text, std::string_view category, int first, int count) {
  const std::string key = fmt::format(R"("ph": "X", "cat": "{}")", category);
  std::size_t at = 0;
  for (int i = 0; i < first + count; ++i) {
    at = text.find(key, at + 1);
    if (i >= first) text.replace(at, key.size(), R"("ph": "i")");
  }
  return text.substr(0, text.find("Record Window End"));
}

TEST_F(Traces, StepsFromAHoleInTheGpusEventsOnAreNotComplete) {
  const std::string text = with_steps(10, train).text();
  const std::string without_kernel = with_lost_events(text, "kernel", 13, 1);
  for (const std::string& cut : {without_kernel, with_lost_events(text, "cuda_runtime", 13, 1),
                                 with_lost_events(without_kernel, "cuda_runtime", 13, 1)}) {
    const importers::OldRun run = read({cut}).file.runs.at(0);
    EXPECT_EQ(run.steps.size(), 4U);
    EXPECT_LT(store::trace_facts_in(run.settings)->idle.count(), 1e-4);
  }
}

TEST_F(Traces, WithoutACompleteStepOnlyTheHostsTimesAreGiven) {
  const auto step = [](MadeUpTrace& trace) {
    trace.load(50'000);
    train(trace);
    trace.synchronise();
  };
  import({with_lost_events(with_steps(4, step).text(), "kernel", 1, 1)});
  EXPECT_THAT(findings, IsEmpty());
  EXPECT_EQ(traced.training->steps, 4);
  EXPECT_NEAR(traced.training->step().time.count(), 0.15, 1e-3);
  EXPECT_THAT(verdict, HasSubstr("with 50.0 ms in the DataLoader"));
  EXPECT_THAT(verdict + trace_text(traced, {}), Not(HasSubstr("%")));
}

std::string gloo_rank(int rank, double start = 1e6,
                      std::string_view collective = "gloo:all_reduce") {
  const auto step = [&](MadeUpTrace& trace) {
    trace.span("cpu_op", "aten::linear", [&] { trace.pass(20'000); });
    trace.transfer("c10d::allreduce_", collective, trace.now() + 10'000);
  };
  return with_steps(3, step, MadeUpTrace(rank, 2, start)).text();
}

TEST_F(Traces, ARankThatMayLackGloosThreadsIsLeftOut) {
  import({gloo_rank(0), gloo_rank(1).substr(0, gloo_rank(1).rfind("gloo:"))});
  EXPECT_EQ(traced.training->ranks.size(), 1U);
  EXPECT_THAT(verdict, HasSubstr("1.json.gz' is cut off"));
  EXPECT_THAT(verdict, HasSubstr("ranks without a usable trace: 1"));
}

TEST_F(Traces, RanksArePairedByTheNearestStart) {
  EXPECT_EQ(read({gloo_rank(0), gloo_rank(0, 30e6), gloo_rank(1, 30e6)}).file.runs[0].steps.size(),
            3U);
  const auto runs = importers::read_traces(importers::traces_in(folder.path() / "job"));
  load(runs.at(1));
  EXPECT_EQ(traced.trace->matched_collectives, 3);
  EXPECT_THAT(verdict, Not(HasSubstr("different jobs")));
}

TEST_F(Traces, RanksWithoutACommonCollectiveAreDoubted) {
  import({gloo_rank(0), gloo_rank(1, 30e6, "gloo:all_gather")});
  EXPECT_THAT(verdict, HasSubstr("may be of different jobs"));
  ASSERT_THAT(findings, testing::SizeIs(1));
  EXPECT_EQ(findings[0].cause, "unknown_wait");
}

/// Returns a log of two GPUs with a sample in each second of two minutes, except in a pause.
importers::OldRun log_with_pause(int pause) {
  std::string log = "timestamp, index, power.draw [W]\n";
  for (int second = 0; second < 120; ++second)
    for (const int gpu : {0, 1})
      if (std::abs(second - 60) >= pause / 2)
        log += fmt::format("2025/11/30 10:{:02}:{:02}.000, {}, 300.00 W\n", second / 60,
                           second % 60, gpu);
  return importers::read(log, "smi.csv", 0).file.runs.at(0);
}

TEST_F(Traces, ALogWithAGapOrWithOtherRanksGpusGivesNoEnergy) {
  importers::OldRun on_gpu =
      read({with_steps(3, train, MadeUpTrace(0, 1, 60e6)).text()}).file.runs[0];
  EXPECT_THAT(importers::add_meter_log(log_with_pause(80), on_gpu), Optional(HasSubstr("a gap")));
  importers::OldRun one_rank = read({gloo_rank(0, 60e6)}).file.runs[0];
  EXPECT_THAT(importers::add_meter_log(log_with_pause(0), one_rank),
              Optional(HasSubstr("more GPUs")));
  EXPECT_TRUE(on_gpu.sources.empty() && one_rank.sources.empty());
}

TEST_F(Traces, AStepWithAnImpossibleTimeLiesBetweenItsNeighbours) {
  std::string text = with_steps(4, train, MadeUpTrace(0, 1, 5e9)).text();
  const std::size_t time = text.find("5000", text.find("ProfilerStep#6"));
  import({text.replace(time, text.find(',', time) - time, "0")});
  EXPECT_EQ(traced.training->steps, 4);
  EXPECT_NEAR(traced.training->step().time.count(), 0.1, 1e-4);
  EXPECT_THAT(verdict, HasSubstr("1 skipped event"));
}

TEST_F(Traces, AMeterOfTheSameTimeGivesJoulesToTheSameRecord) {
  importers::Imported imported = read({with_steps(20, train).text()});
  const importers::Kept first = keep(imported);
  EXPECT_EQ(keep(imported).earlier, first.records.at(0));
  std::string log = "timestamp, index, power.draw [W]\n";
  for (int tenth = 0; tenth < 50; ++tenth)
    log += fmt::format(
        "2025/11/30 10:00:0{0}.{1}50, 0, 300.00 W\n"
        "2025/11/30 10:00:0{0}.{1}50, 1, 70.00 W\n",
        tenth / 10, tenth % 10);
  importers::OldRun& trace = imported.file.runs.at(0);
  EXPECT_THAT(importers::add_meter_log(importers::read(log, "smi.csv", 3600).file.runs[0], trace),
              Optional(HasSubstr("it is from 2025-11-30T09:00:00.050Z to 2025-11-30T09:00:04.950Z, "
                                 "and the trace from 2025-11-30T10:00:01.000Z to")));
  ASSERT_FALSE(importers::add_meter_log(importers::read(log, "smi.csv", 0).file.runs[0], trace));
  load(imported);
  EXPECT_EQ(traced.file, first.records[0]);
  EXPECT_NEAR(traced.cost().measured.value, 600, 0.1);
  EXPECT_NEAR(traced.training->whole[Activity::backward].measured.value, 360, 0.1);
  EXPECT_THAT(verdict, Not(HasSubstr("none in a trace")));
}

}  // namespace parajoule::summary::trace_text_test

#include "analysis/show/report/report_input.h"

#include <fstream>
#include <sstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/report/html.h"
#include "analysis/show/report/study_page.h"
#include "base/shell.h"
#include "metering/store/notes.h"
#include "metering/testing/test_record.h"

namespace parajoule::report {
namespace report_input_test {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

/// Two seconds of a command at 100 W.
void measured(const store::TemporaryFolder& folder, const std::vector<std::string>& command,
              const std::string& status = "0", const std::string& tasks = "1") {
  store::Record::Options options = store::options_in(folder);
  options.kind = store::Kind::measure;
  options.name = command.front();
  options.command = base::shell_command(command);
  store::Record record(options);
  const store::Example example;
  record.add(example.node);
  record.add(example.package);
  for (const store::Setting& setting : {store::Setting{"command.0.begin_seconds", "0", "found"},
                                        {"command.0.end_seconds", "2", "found"},
                                        {"status", status, "found"},
                                        {"tasks", tasks, "found"}})
    record.add(setting);
  record.add(std::vector<store::Reading>{{.source = 0, .seconds = base::Seconds(0), .value = 0},
                                         {.source = 0, .seconds = base::Seconds(2), .value = 200}});
  record.finish(store::State::done);
}

/// The configurations of a folder with their repeats.
std::vector<std::pair<std::string, int>> series_in(const store::TemporaryFolder& folder) {
  ReportInput input;
  add_path(folder.path(), input);
  complete(input);
  std::vector<std::pair<std::string, int>> all;
  for (const Point& point : grouped(input.rows)) all.emplace_back(point.series, point.repeats);
  return all;
}

TEST(ReportInput, BringsTheStalenessOfEachRankToThePage) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  for (const auto& [key, value] : {std::pair("10.mean", "3.25"),
                                   {"10.max", "7"},
                                   {"10.lead", "4"},
                                   {"2.mean", "1"},
                                   {"2.max", "1"}})
    record.add(store::Setting{std::string("staleness.") + key, value, "found"});
  record.finish(store::State::done);
  measured(folder, {"python", "train.py"});
  ReportInput input;
  add_path(folder.path(), input);
  complete(input);
  std::ostringstream page;
  write_markdown(study_pages({.points = grouped(input.rows), .staleness = input.staleness}).shown,
                 page);
  EXPECT_THAT(page.str(), testing::ContainsRegex("Rank 10 of .*: 3.25, and at most 7"));
  EXPECT_THAT(page.str(), testing::ContainsRegex(" 2 \\| +1.00 \\| +1 \\| +- \\|\n"
                                                 ".* 10 \\| +3.25 \\| +7 \\| +4 \\|"));
}

TEST(ReportInput, ShowsNcclAndBothMemoriesOfARunOnGpus) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  const base::Seconds end(2);
  for (const auto& [key, value] : {std::pair("device_used", "cuda"),
                                   {"transport_used", "shared memory"},
                                   {"rank.0.gpu_peak_bytes", "789000000"},
                                   {"rank.1.gpu_peak_bytes", "1000000"}})
    record.add(store::Setting{key, value, "found"});
  record.add(store::Step{0, 0, end, 250, 1, 0, base::Seconds(0)});
  record.add(store::stamped(store::peak_memory_note(345'000'000), end, 0));
  record.finish(store::State::done);
  ReportInput input;
  add_path(folder.path(), input);
  EXPECT_EQ(input.ranks.at(0).transport, "NCCL");
  const auto points = grouped(input.rows);
  Pages pages = study_pages({.points = points});
  add_gpu_memory(points, input.gpu_peak_bytes, pages);
  std::ostringstream page;
  write_markdown(pages.shown, page);
  EXPECT_THAT(page.str(),
              testing::ContainsRegex("host memory of a rank, MB . 345.*peak GPU memory.* 789"));
}

TEST(ReportInput, KeepsLoadersWithAllCoresApartFromThoseWithOneThread) {
  const store::TemporaryFolder folder;
  for (const auto& [threads, origin] :
       {std::pair("1", "default"), {"7", "cores and ranks"}, {"15", "cores and ranks"}}) {
    store::Record record(store::options_in(folder));
    record.add(store::Setting{"loader_threads", threads, origin});
    record.add(store::Step{0, 0, base::Seconds(2), 250, 1, 0, base::Seconds(0)});
    record.finish(store::State::done);
  }
  EXPECT_THAT(series_in(folder),
              UnorderedElementsAre(testing::Pair(testing::_, 1), testing::Pair(testing::_, 2)));
}

TEST(ReportInput, SaysWhatAStudyLacksAndGoesOn) {
  const store::TemporaryFolder folder;
  const auto file = folder.path() / "unswept.toml";
  std::ofstream(file) << "experiment = 'x.toml'\n[published]\nsource = 'A'\nruns = 'gone.csv'";
  ReportInput input;
  add_path(file, input);
  EXPECT_THAT(input.missing,
              ElementsAre(testing::ContainsRegex("'studies/unswept'.*parajoule sweep"),
                          testing::ContainsRegex("unswept.toml: published.runs: .*gone.csv")));
}

TEST(ReportInput, ShowsTheHighestPeakOfMemoryBesideThroughput) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  const base::Seconds end(2);
  for (const auto& [rank, bytes] : {std::pair(0, 345'000'000), {1, 123'000'000}}) {
    record.add(store::Step{rank, 0, end, 250, 1, 0, base::Seconds(0)});
    record.add(store::stamped(store::peak_memory_note(bytes), end, rank));
  }
  const store::Example example;
  record.add(example.node);
  record.add(example.package);
  record.add(std::vector<store::Reading>{{0, base::Seconds(0), 0}, {0, end, 200}});
  record.finish(store::State::done);
  ReportInput input;
  add_path(folder.path(), input);
  complete(input);
  std::ostringstream page;
  write_markdown(study_pages({.points = grouped(input.rows)}).shown, page);
  EXPECT_THAT(
      page.str(),
      testing::HasSubstr("| samples/s, whole run | 250 |\n| peak memory of a rank, MB | 345 |"));
}

TEST(ReportInput, HasASeriesForEachCommandOfAProgram) {
  const store::TemporaryFolder folder;
  for (const char* rate : {"0.1", "0.2"})
    for (const char* seed : {"1", "2"})
      measured(folder, {"python", "train.py", "--lr", rate, "--seed", seed, "--epochs", "3"});
  measured(folder, {"python", "train.py", "--lr", "0.1", "--epochs", "3", "--amp"});
  measured(folder, {"python", "eval.py"});
  EXPECT_THAT(series_in(folder),
              UnorderedElementsAre(std::pair("python, train.py, --lr 0.1, --epochs 3", 2),
                                   std::pair("python, train.py, --lr 0.2, --epochs 3", 2),
                                   std::pair("python, train.py, --lr 0.1, --epochs 3, --amp", 1),
                                   std::pair("python, eval.py", 1)));
}

TEST(ReportInput, TakesRunsOfOneCommandForRepeats) {
  const store::TemporaryFolder folder;
  for (const char* out : {"runs/a", "runs/b"})
    measured(folder,
             {"./solve", "it's big", "--output-dir", out, "trainer.seed=" + std::string(out)});
  EXPECT_THAT(series_in(folder), ElementsAre(std::pair("./solve", 2)));
}

TEST(ReportInput, LeavesOutWhatAnInterruptedImportHasWritten) {
  const store::TemporaryFolder folder;
  measured(folder, {"./solve"});
  const std::filesystem::path record = folder.path() / folder.names().at(0);
  for (const char* name : {".import-a", "more"}) {
    measured(folder, {"./solve"});
    std::filesystem::create_directory(folder.path() / name);
    for (const std::string& each : folder.names())
      if (each.ends_with(".db") && folder.path() / each != record)
        std::filesystem::rename(folder.path() / each, folder.path() / name / each);
  }
  EXPECT_THAT(series_in(folder), ElementsAre(std::pair("./solve", 2)));
}

TEST(ReportInput, TellsCommandsApartWhoseInputStandsBehindAFlagOrInAScript) {
  const std::vector<std::string> pairs[][2] = {
      {{"python", "-O", "train.py"}, {"python", "-O", "eval.py"}},
      {{"sh", "-c", "OUT=/out/a ./solve --size 100"},
       {"sh", "-c", "OUT=/out/a ./solve --size 900"}},
      {{"./solve", "--log", "big.in"}, {"./solve", "--log", "small.in"}}};
  for (const auto& commands : pairs) {
    const store::TemporaryFolder folder;
    for (const std::vector<std::string>& command : commands) measured(folder, command);
    EXPECT_EQ(series_in(folder).size(), 2u) << base::shell_command(commands[0]);
  }
}

TEST(ReportInput, TakesRunsWithLogsOfTheirOwnForRepeats) {
  const store::TemporaryFolder folder;
  for (const char* log : {"1.log", "logs/2"})
    measured(folder, {"./solve", "-v", "--log", log, "-v"});
  EXPECT_THAT(series_in(folder), ElementsAre(std::pair("./solve", 2)));
}

TEST(ReportInput, CutsLongPathsBetweenLetters) {
  const store::TemporaryFolder folder;
  std::string path = "/";
  for (int i = 0; i < 30; ++i) path += "\u00e4";
  for (const char* end : {"a", "bc"}) measured(folder, {"solve", path + end});
  const auto cut = testing::Key(testing::HasSubstr("...\u00e4"));
  EXPECT_THAT(series_in(folder), ElementsAre(cut, cut));
}

TEST(ReportInput, TellsCommandsApartThatBeginAlikeAtLength) {
  const store::TemporaryFolder folder;
  const std::string begin(100, 'x');
  measured(folder, {"python", "-c", begin + "1"});
  measured(folder, {"python", "-c", begin + "2"});
  EXPECT_EQ(series_in(folder).size(), 2u);
}

TEST(ReportInput, TellsNumbersOfProcessesApartAndLeavesOutWhatFailed) {
  const store::TemporaryFolder folder;
  measured(folder, {"solve"}, "0", "2");
  measured(folder, {"solve"}, "0", "4");
  measured(folder, {"solve"}, "3", "4");
  EXPECT_THAT(series_in(folder), UnorderedElementsAre(std::pair("solve, 2 processes", 1),
                                                      std::pair("solve, 4 processes", 1)));
}

TEST(ReportInput, KnowsTheProgramBehindALauncher) {
  for (const auto& [command, program] :
       {std::pair("torchrun --nproc-per-node 2 a/train.py --lr 1", "train.py"),
        {"srun -n 4 python3 -m lab.fit big", "lab.fit"},
        {"mpirun -n 2 ./solve big", "solve"},
        {"gzip -9 x", "gzip"},
        {"sh -c 'A=1 ./solve big'", "solve"},
        {"python -c 'print(1)'", "print(1)"}})
    EXPECT_EQ(program_of(command), program);
}

/// Two GPUs of 100 W for ten seconds; the second one answers until `until`.
void with_gpus(const store::TemporaryFolder& folder, int until) {
  store::Record::Options options = store::options_in(folder);
  options.kind = store::Kind::measure;
  store::Record record(options);
  const store::Example example;
  record.add(example.node);
  for (const int gpu : {0, 1}) {
    store::Source source = example.package;
    source.source = gpu;
    source.device = fmt::format("GPU {}", gpu);
    source.device_kind = "gpu";
    record.add(source);
    for (int at = 0; at <= 10; ++at) {
      store::Reading reading{.source = gpu, .seconds = base::Seconds(at), .value = 100.0 * at};
      if (gpu == 1 && at > until)
        reading = {.source = gpu, .seconds = reading.seconds, .gap = "failed: GPU is lost"};
      record.add(std::vector{reading});
    }
  }
  record.finish(store::State::done);
}

TEST(ReportInput, NamesRunsThatLostAGpu) {
  const store::TemporaryFolder folder;
  for (const int until : {10, 5, -1}) with_gpus(folder, until);
  ReportInput input;
  add_path(folder.path(), input);
  const auto lacking =
      input.lacking.find("its energy is too low, because GPU 1 was not metered all the time");
  ASSERT_NE(lacking, input.lacking.end());
  EXPECT_EQ(lacking->second.size(), 2u);
}

/// What a report makes of a rehearsal of ten steps with 32 samples each, of `written` ranks.
Point rehearsed(int ranks, int training, int written) {
  const store::TemporaryFolder folder;
  store::Record::Options options = store::options_in(folder);
  options.kind = store::Kind::rehearsal;
  store::Record record(options);
  record.add(store::Setting{"rehearsal.ranks", std::to_string(ranks), "rehearsal"});
  record.add(store::Setting{"rehearsal.steps", "10", "rehearsal"});
  record.add(
      store::Setting{"rehearsal.samples_per_step", std::to_string(32 * training), "rehearsal"});
  for (int rank = 0; rank < written; ++rank)
    for (int step = 0; step < 10; ++step)
      record.add(store::Step{.rank = rank,
                             .step = step,
                             .seconds = base::Seconds(step + 1),
                             .samples = 32,
                             .loss = 1,
                             .sent_bytes = 0,
                             .waited = base::Seconds(0)});
  record.finish(store::State::done);
  ReportInput input;
  add_path(folder.path(), input);
  return input.rows.at(0);
}

TEST(ReportInput, HasTheSamplesOfTheRanksThatTrainInARehearsal) {
  const Point all = rehearsed(8, 6, 6);  // two serve the others
  EXPECT_EQ(all.devices, 6);
  EXPECT_EQ(all.samples, 6 * 10 * 32);
  const Point many = rehearsed(1024, 1024, 64);  // more are not written down
  EXPECT_EQ(many.devices, 1024);
  EXPECT_EQ(many.samples, 1024 * 10 * 32);
}

}  // namespace report_input_test
}  // namespace parajoule::report

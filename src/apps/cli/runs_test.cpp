
#include <algorithm>
#include <fstream>
#include <sstream>

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/run_text.h"
#include "analysis/show/summary/runs_list.h"
#include "analysis/show/summary/summary.h"
#include "apps/cli/commands.h"
#include "base/error.h"
#include "metering/store/notes.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"
#include "runs/terminal/numbers.h"

namespace parajoule::cli {
namespace runs_test {

using base::Seconds;
using store::Record;
using store::TemporaryFolder;
using testing::HasSubstr;
using testing::Not;

/// A run of two ranks: metered from 2 s to 42 s, three steps of 10 s from 5 s on, then evaluated.
/// Its package draws 100 W, measured; its memory 3.6 W, modelled.
std::filesystem::path made_record(const TemporaryFolder& folder, std::string_view name = "mlp",
                                  int settling_steps = 0) {
  Record::Options options = store::options_in(folder);
  options.name = name;
  Record record(options);
  store::Example example;
  example.memory.part_of.reset();
  example.memory.covers = "memory of the node, 16 GiB";
  record.add(store::Setting{"settling_steps", std::to_string(settling_steps), "file"});
  record.add(example.node);
  record.add(example.package);
  record.add(example.memory);
  for (int at = 2; at <= 42; ++at)
    record.add(std::vector<store::Reading>{
        {.source = 0, .seconds = Seconds(at), .value = 5000 + 100.0 * at},
        {.source = 1, .seconds = Seconds(at), .value = 3.6}});
  for (int step = 0; step < 3; ++step)
    for (int rank = 0; rank < 2; ++rank) {
      const Seconds begin(5 + 10 * step);
      record.add(store::Phase{rank, "forward", begin, begin + Seconds(4)});
      record.add(store::Phase{rank, "backward", begin + Seconds(4), begin + Seconds(10)});
      record.add(store::Step{.rank = rank,
                             .step = step,
                             .seconds = begin + Seconds(10),
                             .samples = 64,
                             .loss = 1,
                             .sent_bytes = 1000,
                             .waited = {}});
    }
  record.add(store::Epoch{0, Seconds(40), "validation", "loss", 45, 100});
  record.add(store::Epoch{0, Seconds(40), "validation", "top1_error", 14, 100});
  record.add(store::not_metered_note("GPUs", "no libnvidia-ml; install the driver"));
  record.add(store::Note{.seconds = Seconds(7),
                         .rank = 1,
                         .severity = store::Severity::warning,
                         .text = "a sample was skipped"});
  record.finish(store::State::done);
  return record.path();
}

std::string summary_of(const std::filesystem::path& file,
                       terminal::Look look = terminal::Look::plain) {
  return summary::summary_text(run::load_run(store::Reader(file)), "parajoule runs show x", look);
}

/// The line of `text` that begins with `name`, without what is between its words.
std::string line_of(const std::string& text, const std::string& name) {
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(name)) continue;
    std::istringstream words(line.substr(name.size()));
    std::string result;
    for (std::string word; words >> word;) result += (result.empty() ? "" : " ") + word;
    return result;
  }
  return "no such line";
}

TEST(TrainEnding, BeginsWithTheResultAndKeepsTheWarnings) {
  const TemporaryFolder folder;
  const std::string text = terminal::ending_text(
      summary::train_ending(made_record(folder, "mlp", 1)), terminal::Look::plain, 80);
  EXPECT_EQ(line_of(text, "result"), "validation top-1 error 14.00 %, loss 0.4500");
  EXPECT_EQ(line_of(text, "time"), "40.0 s for 384 samples on 2 training ranks");
  EXPECT_EQ(line_of(text, "speed"),
            "9.600 samples/s in the whole run; 9.481 after step 1");  // 256 in 27 s
  EXPECT_THAT(text,
              testing::ContainsRegex("energy +1.111 ± [0-9.]+ Wh measured, mean 100.0 W .CPU.\n"
                                     "energy +0.040 ± [0-9.]+ Wh modelled, mean 3.6 W .memory.\n"));
  EXPECT_EQ(line_of(text, "time use"), "backward 45 %, forward 30 %, end 18 %");
  EXPECT_EQ(line_of(text, "warning"), "a sample was skipped");
  EXPECT_EQ(line_of(text, "not metered"), "GPUs");
  EXPECT_THAT(line_of(text, "details"), testing::StartsWith("parajoule runs show "));
}

TEST(Summary, NamesTheGpusAndKeepsTheirMemoryApartFromTheHosts) {
  const TemporaryFolder folder;
  Record record(store::options_in(folder));
  for (const auto& [key, value] : {std::pair("device_used", "cuda"),
                                   {"rank.0.gpu_name", "H200"},
                                   {"rank.1.gpu_name", "H200"},
                                   {"rank.0.gpu_peak_bytes", "789000000"}})
    record.add(store::Setting{key, value, "found"});
  record.add(store::stamped(store::peak_memory_note(345'000'000), Seconds(1), 0));
  record.finish(store::State::done);
  EXPECT_THAT(summary::run_text(record.path(), terminal::Look::plain, 100),
              testing::ContainsRegex("2 × H200.*peak host memory.*345.*peak GPU memory.*789"));
}

TEST(TrainEnding, SaysThatMeteredGpusWereIdle) {
  for (const std::string_view kind : {"cpu", "gpu"}) {
    const TemporaryFolder folder;
    Record record(store::options_in(folder));
    store::Example example;
    example.package.device_kind = kind;
    record.add(example.node);
    record.add(example.package);
    record.add(store::Setting{"device_used", "cpu", "found"});
    record.finish(store::State::done);
    const std::string text =
        terminal::ending_text(summary::train_ending(record.path()), terminal::Look::plain, 80);
    EXPECT_EQ(line_of(text, "warning") == "trained on CPUs; the energy includes idle GPUs",
              kind == "gpu");
  }
}

TEST(Summary, JoinsWorkAndEnergyWithMeasuredAndModelledApart) {
  const TemporaryFolder folder;
  const std::string text = summary_of(made_record(folder));
  EXPECT_EQ(line_of(text, "wall time"), "40.0 s");
  EXPECT_EQ(line_of(text, "devices (ranks that train)"), "2");
  EXPECT_EQ(line_of(text, "device hours"), "0.02222");                   // 2 * 40 s
  EXPECT_EQ(line_of(text, "samples per device hour"), "17280");          // 384 samples
  EXPECT_EQ(line_of(text, "passes per device hour"), "270.0");           // 6 passes
  EXPECT_THAT(line_of(text, "energy measured"), HasSubstr("1.111 ± "));  // 4000 J
  EXPECT_THAT(line_of(text, "energy modelled"), HasSubstr("0.040 ± "));  // 144 J
  EXPECT_EQ(line_of(text, "kWh per device hour measured"), "0.05000");
  EXPECT_EQ(line_of(text, "kWh per device hour modelled"), "0.001800");
  EXPECT_EQ(line_of(text, "Wh per 1000 samples measured"), "2.894");
  EXPECT_EQ(line_of(text, "Wh per 1000 samples modelled"), "0.1042");
}

TEST(Summary, SaysOfEveryEnergyWhatItCoversAndItsLabel) {
  const TemporaryFolder folder;
  const std::string text = summary_of(made_record(folder));
  EXPECT_THAT(line_of(text, "package-0"), testing::MatchesRegex("measured 1.111 ± .* Wh 100.0 W"));
  EXPECT_THAT(text, HasSubstr("covers cpu package 0, RAPL powercap\n"));
  EXPECT_THAT(line_of(text, "memory"), testing::MatchesRegex("modelled 0.040 ± .* Wh 3.6 W"));
  EXPECT_THAT(text, HasSubstr("covers memory of the node, 16 GiB\n"));
  EXPECT_THAT(text, HasSubstr("formula 0.375 W/GiB\n"));
  EXPECT_THAT(text, HasSubstr("GPUs: no libnvidia-ml; install the driver\n"));
}

TEST(Summary, ShowsQualitySharesWarningsAndTheWayBack) {
  const TemporaryFolder folder;
  const std::string text = summary_of(made_record(folder));
  EXPECT_EQ(line_of(text, "state"), "done");
  EXPECT_EQ(line_of(text, "validation"), "loss 0.4500 after epoch 1");
  EXPECT_THAT(text, HasSubstr("top-1 error  14.00 %"));
  EXPECT_EQ(line_of(text, "forward"), "12.0 s 30.00 % 0.3333 Wh 0.01200 Wh");
  EXPECT_EQ(line_of(text, "backward"), "18.0 s 45.00 % 0.5000 Wh 0.01800 Wh");
  EXPECT_THAT(line_of(text, "end"), HasSubstr("17.50 %"));
  EXPECT_THAT(text, HasSubstr("warning at 7.0 s, rank 1: a sample was skipped\n"));
  EXPECT_EQ(line_of(text, "show again"), "parajoule runs show x");
}

TEST(Summary, PutsTheSettledPartBesideTheWhole) {
  const TemporaryFolder folder;
  const std::string text = summary_of(made_record(folder, "mlp", 1));
  EXPECT_THAT(text, HasSubstr("whole run  without the first step"));
  EXPECT_EQ(line_of(text, "wall time"), "40.0 s 27.0 s");
  EXPECT_THAT(line_of(text, "energy measured"),
              testing::MatchesRegex("1.111 ± .* Wh 0.750 ± .* Wh"));
  EXPECT_EQ(line_of(text, "kWh per device hour measured"), "0.05000 0.05000");
}

TEST(Summary, FitsAHundredColumnsAndAPipe) {
  const TemporaryFolder folder;
  const std::string text = summary_of(made_record(folder, std::string(300, 'x') + "\x1b[31m\n", 1));
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);)
    EXPECT_LE(terminal::columns_of(line), 100u) << line;
  EXPECT_TRUE(std::ranges::none_of(text, [](char c) { return c >= 0 && c < ' ' && c != '\n'; }));
  EXPECT_THAT(summary_of(made_record(folder), terminal::Look::terminal), HasSubstr("\x1b[1m"));
}

TEST(Summary, CountsBadSamplesAndSaysWhatMeteringCost) {
  const TemporaryFolder folder;
  Record record(store::options_in(folder));
  const auto add = [&](const store::Note& note) {
    record.add(store::stamped(note, Seconds(3), 1));
  };
  for (int i = 0; i < 20; ++i) add(store::bad_sample_note(fmt::format("{}.png: cut short", i)));
  add(store::bad_sample_note("a.png: cut short", 7));
  add(store::mended_damage_note(11, 32));
  add(store::mended_damage_note(4, 32));
  add({.seconds = {}, .severity = store::Severity::warning, .text = "something else"});
  add(store::metering_cost_note("0.123 s of one core, 0.1 % of it"));
  add(store::no_meter_note("mainboard, fans"));
  add(store::no_meter_note("mainboard, fans"));
  record.finish(store::State::done);
  const std::string text = summary_of(record.path());
  EXPECT_EQ(line_of(text, "samples left out"), "20");
  EXPECT_EQ(line_of(text, "samples replaced by others"), "1");
  EXPECT_EQ(line_of(text, "damaged samples repaired by the decoder"), "15");
  EXPECT_THAT(text, HasSubstr("2.png: cut short\n20 more in the table `note` of the record\n"));
  EXPECT_THAT(text, HasSubstr("warning at 3.0 s, rank 1: something else\n"));
  EXPECT_EQ(line_of(text, "metering took"), "0.123 s of one core, 0.1 % of it");
  EXPECT_EQ(text.find("mainboard"), text.rfind("mainboard"));
}

TEST(Summary, OfARunThatHasNothingYetSaysSo) {
  const TemporaryFolder folder;
  Record record(store::options_in(folder));
  const std::string text = summary_of(record.path());
  EXPECT_THAT(line_of(text, "state"), HasSubstr("running; recorded 0.0 s so far"));
  EXPECT_EQ(line_of(text, "energy measured"), "none");
  EXPECT_EQ(line_of(text, "device hours"), "-");
}

TEST(ShowCommand, NamesAnIdOnlyWhereItIsFound) {
  const TemporaryFolder folder;
  const auto file = made_record(folder);
  const std::string id = store::Reader(file).run().id;
  EXPECT_EQ(summary::show_command(file, id, folder.path()), "parajoule runs show " + id);
  EXPECT_EQ(summary::show_command(file, id, "records"),
            "parajoule runs show '" + file.string() + "'");
  EXPECT_EQ(summary::show_command("/it's/a.db", "a", "records"),
            "parajoule runs show '/it'\\''s/a.db'");
}

TEST(List, HasALineForEachRunAndTheReasonForWhatCannotBeRead) {
  const TemporaryFolder folder;
  const auto file = made_record(folder, "a rather long name of an experiment");
  std::ofstream(folder.path() / "broken.db") << "this is no database, but long enough";
  const auto runs = run::select_runs(folder.path(), {}, {}, run::SumDetail::totals);
  const std::string text = summary::list_text(runs, terminal::Look::plain, 100);
  EXPECT_THAT(line_of(text, store::Reader(file).run().id),
              testing::MatchesRegex(".* a rather long na… done 1 14.00 % 0:40 1.111 0.04000"));
  EXPECT_THAT(text, HasSubstr("broken.db' is not a record of a run"));
  std::istringstream lines(text.substr(0, text.find("\n\n")));
  for (std::string line; std::getline(lines, line);)
    EXPECT_LE(terminal::columns_of(line), 100u) << line;
}

TEST(List, FitsANarrowTerminal) {
  const TemporaryFolder folder;
  const std::string id =
      store::Reader(made_record(folder, "a rather long name of an experiment")).run().id;
  const auto runs = run::select_runs(folder.path(), {}, {}, run::SumDetail::totals);
  for (const std::size_t columns : {60, 70, 80}) {
    const std::string text = summary::list_text(runs, terminal::Look::plain, columns);
    EXPECT_THAT(line_of(text, id), testing::MatchesRegex(".*done.* 1.111 0.04000"));
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);)
      EXPECT_LE(terminal::columns_of(line), columns) << line;
  }
  EXPECT_THAT(line_of(summary::list_text(runs, terminal::Look::plain, 36), id), HasSubstr("done"));
}

TEST(Summary, HasTheCauseOfAFailureBesideTheState) {
  const TemporaryFolder folder;
  Record record(store::options_in(folder));
  record.add(store::Note{
      .seconds = Seconds(1), .severity = store::Severity::error, .text = "another line"});
  record.finish(store::State::failed, "rank 1: no space left on the disk");
  EXPECT_EQ(line_of(summary_of(record.path()), "state"),
            "failed: rank 1: no space left on the disk");
}

/// What `parajoule runs ...` prints, or the error it ends with.
std::string run(const std::vector<std::string>& words) {
  CLI::App app;
  Chosen chosen;
  add_runs(app, chosen);
  std::vector<std::string> reversed(words.rbegin(), words.rend());
  testing::internal::CaptureStdout();
  try {
    app.parse(reversed);
    EXPECT_EQ(chosen(), 0);
  } catch (const base::Error& error) {
    std::cout << error.what();
  } catch (const CLI::ParseError& error) {
    std::cout << error.what();
  }
  return testing::internal::GetCapturedStdout();
}

TEST(Runs, ListsShowsAndExports) {
  const TemporaryFolder folder;
  const std::string id = store::Reader(made_record(folder)).run().id;
  const std::string records = "--records=" + folder.path().string();
  EXPECT_THAT(run({"runs", "list", records}), HasSubstr(id));
  EXPECT_THAT(run({"runs", "show", records}), HasSubstr("energy by source"));
  EXPECT_THAT(run({"runs", "show", id.substr(0, 3), records}), HasSubstr(id));
  EXPECT_THAT(run({"runs", "export", id, records, "--csv", "--table=epoch"}),
              HasSubstr("\n0,40,validation,top1_error,14,100\n"));
  EXPECT_THAT(run({"runs", "export", "last", records, "--json"}), HasSubstr("\"version\": 1,"));
  const std::string to = (folder.path() / "all" / "tables").string();
  EXPECT_EQ(run({"runs", "export", id, records, "--csv", "--to", to}), "");
  EXPECT_TRUE(std::filesystem::exists(to + "/reading.csv"));
  EXPECT_EQ(run({"runs", "export", id, records, "--csv", "--to", to}), "");
  std::ofstream(to + "/note.csv") << "mine\n";
  std::filesystem::remove(to + "/run.csv");
  EXPECT_THAT(run({"runs", "export", id, records, "--csv", "--to", to}),
              HasSubstr("note.csv' is not an export"));
  EXPECT_EQ(std::filesystem::file_size(to + "/note.csv"), 5u);
  EXPECT_FALSE(std::filesystem::exists(to + "/run.csv"));
}

TEST(Runs, AnswersBadInputInOneLine) {
  const TemporaryFolder folder;
  const std::string records = "--records=" + folder.path().string();
  EXPECT_EQ(run({"runs", "list", records}),
            "no records in the folder '" + folder.path().string() + "'\n");
  made_record(folder);
  EXPECT_THAT(run({"runs", "show", "0", records}), HasSubstr("there is no record '0'"));
  EXPECT_THAT(run({"runs", "show", "no.db", records}), HasSubstr("there is no record 'no.db'"));
  EXPECT_THAT(run({"runs", "export", records}),
              HasSubstr("one of --csv, --json, --perun FILE, --timeline FILE"));
  EXPECT_THAT(run({"runs", "export", records, "--csv"}), HasSubstr("--table NAME"));
  EXPECT_THAT(run({"runs", "export", records, "--csv", "--table=steps"}),
              HasSubstr("did you mean 'step'?"));
  EXPECT_THAT(run({"runs", "export", records, "--json", "--to=/no/such/folder/a"}),
              HasSubstr("cannot write the file '/no/such/folder/a'"));
}

TEST(Numbers, AreReadAtAGlance) {
  EXPECT_EQ(terminal::rounded(0.0123456), "0.01235");
  EXPECT_EQ(terminal::rounded(12.3456), "12.35");
  EXPECT_EQ(terminal::rounded(1234567.8), "1234568");
  EXPECT_EQ(terminal::rounded(-0.5), "-0.5000");
  EXPECT_EQ(terminal::rounded(0), "0");
  EXPECT_EQ(terminal::rounded(1.5e-7), "1.500e-07");
  EXPECT_EQ(terminal::rounded(12.3456, 0.0101), "12.35 ± 0.02");
  EXPECT_EQ(terminal::rounded(12.3456, 1e-9), "12.35 ± 0.01");
  EXPECT_EQ(terminal::rounded(12.3456, 0), "12.35");
  EXPECT_EQ(terminal::rounded(123456, 20000.5), "123000 ± 21000");
  EXPECT_EQ(terminal::rounded(0, 0.5), "0.00 ± 0.50");
  EXPECT_EQ(terminal::spoken(Seconds(0)), "0.0 s");
  EXPECT_EQ(terminal::spoken(Seconds(0.00473)), "4.7 ms");
  EXPECT_EQ(terminal::spoken(Seconds(0.0499)), "50 ms");
  EXPECT_EQ(terminal::spoken(Seconds(0.05)), "0.1 s");
  EXPECT_EQ(terminal::spoken(Seconds(59.94)), "59.9 s");
  EXPECT_EQ(terminal::spoken(Seconds(59.96)), "1 min 00 s");
  EXPECT_EQ(terminal::spoken(Seconds(3725)), "1 h 02 min 05 s");
  EXPECT_EQ(terminal::clock(Seconds(12)), "0:12");
  EXPECT_EQ(terminal::clock(Seconds(3725)), "1:02:05");
  EXPECT_EQ(terminal::percent(0.14301), "14.30 %");
  EXPECT_EQ(terminal::spoken_utc("2025-11-30T10:11:12.123Z"), "2025-11-30 10:11:12 UTC");
  EXPECT_EQ(terminal::spoken_utc("once"), "once");
}

}  // namespace runs_test
}  // namespace parajoule::cli

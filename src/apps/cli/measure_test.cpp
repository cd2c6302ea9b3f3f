// What `parajoule measure` tells of a command, in every way it does.

#include <algorithm>
#include <cmath>
#include <fstream>
#include <map>
#include <sstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <sys/wait.h>
#include <unistd.h>

#include "analysis/show/exports/measure_fields.h"
#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/measure_parts.h"
#include "analysis/show/summary/measure_text.h"
#include "apps/cli/measure_options.h"
#include "apps/cli/measure_output.h"
#include "base/error.h"
#include "metering/testing/test_record.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::cli {
namespace measure_test {

using base::Joules;
using base::Seconds;
using energy::Label;
using testing::HasSubstr;
using testing::Not;

energy::SourceAccount source(const std::string& device, Label label, std::optional<double> joules) {
  energy::SourceAccount account;
  account.description = {.device = device,
                         .device_kind = "cpu",
                         .quantity = energy::Quantity::energy,
                         .unit = "joules",
                         .label = label,
                         .covers = "all of " + device,
                         .bias_relative = 0.1};
  if (label == Label::modelled) account.description.formula = "P = 1 W";
  if (joules) {
    account.energy = Joules{*joules};
    account.uncertainty = {Joules{1}, Joules{*joules * 0.1}};
    account.covered = Seconds(10);
  } else {
    account.remarks = {"the counter stood still"};
  }
  return account;
}

run::Run account_with(std::vector<energy::SourceAccount> sources) {
  run::Run run{};
  run.file = "/r.db";
  run.header = {.id = "abcdefgh",
                .name = "a, \"b\"\n€",
                .kind = store::Kind::measure,
                .state = store::State::done,
                .started_utc = "2025-11-30T10:11:12.123Z",
                .version = "0.1.0",
                .command = "train '\xff\n'"};
  run.standing = store::Standing::done;
  const energy::Span span{Seconds(0), Seconds(10)};
  run.whole.span = span;
  run.command.status = 0;
  run.nodes.push_back(
      {.machine = store::Example().node, .account = energy::total(std::move(sources), span)});
  run.whole.totals = run.nodes[0].account.totals;
  return run;
}

std::string text_of(run::Run run, std::size_t columns = 100, run::Conversions conversions = {}) {
  run.conversions = conversions;
  return summary::measure_text(run, {"", terminal::Look::plain, columns});
}

run::Run mixed() {
  return account_with({source("package-0", Label::measured, 1234),
                       source("memory", Label::modelled, 321),
                       source("psys", Label::measured, std::nullopt)});
}

TEST(MeasureText, HasNoSumOfDifferentLabels) {
  const std::string text = text_of(mixed());
  EXPECT_THAT(text, HasSubstr("1234"));
  EXPECT_THAT(text, HasSubstr("321"));
  EXPECT_THAT(text, Not(HasSubstr("1555")));
}

TEST(MeasureText, OfThousandsOfRegionsAFewAreShownAndTheRestCounted) {
  run::Run run = mixed();
  for (int i = 0; i < 20'000; ++i)
    run.regions.push_back(
        {.name = fmt::format("region {}", i), .node = 0, .entered = 1, .time = Seconds(1)});
  const std::string text = text_of(run);
  EXPECT_LT(std::ranges::count(text, '\n'), 100);
  EXPECT_THAT(text, HasSubstr("19950 more regions"));
}

TEST(MeasureText, ADeadSensorIsNamedAndIsNotZeroJoules) {
  const std::string text = text_of(mixed());
  EXPECT_THAT(text, HasSubstr("no number"));
  EXPECT_THAT(text, HasSubstr("the counter stood still"));
  EXPECT_THAT(text, testing::ContainsRegex("not counted +neither measured nor modelled: psys"));
  EXPECT_THAT(text, Not(testing::ContainsRegex(" 0(\\.0+)? (J|Wh|kWh|W)\n?")));
}

TEST(MeasureText, CountsWhatIsModelledThoughNoSensorToldIt) {
  run::Run run = mixed();
  run.unmeasured = {"cpu and memory, RAPL powercap: no zone; sudo modprobe"};
  run.unmetered = {{"disks, fans", "disks, fans: nothing here reads them", true}};
  const std::string text = text_of(run);
  EXPECT_THAT(text, HasSubstr("neither measured nor modelled: disks, fans, psys\n"));
  EXPECT_THAT(text, testing::ContainsRegex("not read +cpu and memory, RAPL powercap: no zone"));
}

TEST(MeasureText, OfAVeryLongCommandShowsTheBeginning) {
  run::Run run = mixed();
  run.header.command = "sort";
  for (int i = 0; i < 100'000; ++i) run.header.command += " file";
  const std::string text = text_of(run);
  EXPECT_LT(text.size(), text_of(mixed()).size() + 1000);
  EXPECT_THAT(text, HasSubstr("… (500004 bytes"));
}

TEST(MeasureText, SaysOfWhatTimeTheMeterOfANodeSpeaks) {
  energy::SourceAccount outlet = source("outlet", Label::measured, 500);
  outlet.description.device_kind = "outlet";
  outlet.covered = Seconds(5);
  outlet.remarks = {"speaks for 5.00 s of 10.00 s"};
  EXPECT_THAT(text_of(account_with({outlet})), HasSubstr("outlet: speaks for 5.00 s of 10.00 s"));
}

TEST(MeasureText, WhereNothingIsMeteredItSaysNone) {
  const std::string text = text_of(account_with({}));
  EXPECT_THAT(text, testing::ContainsRegex("measured +none"));
  EXPECT_THAT(text, testing::ContainsRegex("modelled +none"));
}

TEST(MeasureText, FitsItsTerminal) {
  run::Run run = mixed();
  run.command.above_idle = run.whole.totals;
  run.nodes[0].above_idle = run.nodes[0].account;
  run.regions = {{.name = "a region with a name longer than some terminals",
                  .node = 0,
                  .entered = 12345,
                  .time = Seconds(3),
                  .energies = {{.device = "package-0",
                                .label = Label::measured,
                                .energy = Joules{1000},
                                .uncertainty = {Joules{100}, Joules{1}},
                                .counts = true}}}};
  for (const std::size_t columns : {50, 60, 80, 100}) {
    const std::string text = text_of(run, columns);
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);)
      EXPECT_LE(terminal::columns_of(line), columns) << line;
    EXPECT_THAT(text, HasSubstr("above idle"));
    EXPECT_THAT(text, HasSubstr("1000 ± 110 J"));
  }
}

TEST(MeasureText, ConvertsOnLinesOfTheirOwnAndByLabel) {
  const run::Conversions conversions{.pue = 2, .carbon = 3600, .price = 36};
  const std::string plain = text_of(mixed());
  const std::string text = text_of(mixed(), 100, conversions);
  // 1234 J are 342.8 microjoules of a megawatt hour, or 3.428e-4 kWh; with PUE 2 twice as much.
  EXPECT_THAT(text, HasSubstr("with PUE 2: measured 0.000686 ± 0.000069"));
  EXPECT_THAT(text, HasSubstr("CO2 at 3600 g per kWh and PUE 2: measured 2.47 ± 0.25"));
  EXPECT_THAT(text, HasSubstr("cost at 36 per kWh and PUE 2: measured 0.0247 ± 0.0025"));
  std::istringstream lines(plain);
  for (std::string line; std::getline(lines, line);) EXPECT_THAT(text, HasSubstr(line));
}

TEST(MeasureText, DefinesUncertaintyOnce) {
  const std::string text = text_of(mixed());
  EXPECT_EQ(text.find("95 %"), text.rfind("95 %"));
  EXPECT_NE(text.find("95 %"), text.npos);
}

std::string ending_of(run::Run run, std::size_t columns = 80, run::Conversions conversions = {}) {
  run.conversions = conversions;
  return terminal::ending_text(summary::measure_ending(run, "parajoule runs show x"),
                               terminal::Look::plain, columns);
}

TEST(MeasureEnding, KeepsLabelsApartAndNamesADeadSensor) {
  const std::string text = ending_of(mixed());
  EXPECT_THAT(text, HasSubstr("energy       1230 ± 130 J measured (partial), mean 123.4 W (CPU)\n"
                              "energy       321 ± 33 J modelled, mean 32.1 W (CPU)\n"
                              "warning      psys: the counter stood still\n"
                              "not metered  psys\n"
                              "details      parajoule runs show x\n"));
  EXPECT_THAT(ending_of(account_with({})), HasSubstr("none was measured or modelled"));
}

TEST(MeasureEnding, ShowsTheMeterOfAWholeNodeBesideTheTotals) {
  energy::SourceAccount outlet = source("outlet", Label::measured, 500);
  outlet.description.device_kind = "outlet";
  outlet.remarks = outlet.descriptive_remarks = {"averages over 1.000 s"};
  const std::string text = ending_of(account_with({outlet, source("cpu", Label::modelled, 321)}));
  EXPECT_THAT(text, HasSubstr("whole nodes  500 ± 51 J measured, not added above\n"));
  EXPECT_THAT(text, Not(HasSubstr("warning")));
}

TEST(MeasureEnding, GivesTheCostOfWholeNodesIfAllHaveAMeter) {
  energy::SourceAccount outlet = source("outlet", Label::measured, 3600);
  outlet.description.device_kind = "outlet";
  const energy::SourceAccount processor = source("cpu", Label::measured, 1800);
  const run::Conversions conversions{.pue = 2, .price = 3000};
  run::Run run = account_with({outlet, processor});
  const std::string text = ending_of(run, 100, conversions);
  EXPECT_THAT(text, HasSubstr("cost at 3000 per kWh and PUE 2: measured 3.00 ± 0.3"));
  EXPECT_THAT(text, HasSubstr("per kWh and PUE 2, whole nodes: measured 6.00 ± 0.6"));
  EXPECT_THAT(text, HasSubstr("with PUE 2, whole nodes: measured 0.00200 ± 0.0002"));
  run.nodes.push_back(account_with({processor}).nodes[0]);
  EXPECT_THAT(ending_of(run, 100, conversions), Not(HasSubstr("whole nodes: ")));
}

TEST(MeasureEnding, HasFifteenLinesForALargeJobWithEverything) {
  energy::SourceAccount failing = source("GPU 0", Label::measured, 150);
  failing.covered = Seconds(5);
  run::Run run = account_with({failing, source("memory", Label::modelled, 321)});
  run.nodes.resize(64, run::Node(run.nodes[0]));
  run.expected_nodes = 65;
  run.command.above_idle = run.whole.totals;
  run.header.command = std::string(10'000, 'x');
  run::Attribution costs;
  costs[run::Activity::data_wait].time = Seconds(1);
  costs[run::Activity::forward].time = Seconds(3);
  run.training = {
      .ranks = {{.whole = costs, .settled = costs}}, .whole = costs, .steps = 10, .samples = 800};
  for (int i = 0; i < 100; ++i) {
    run.regions.push_back({.name = fmt::format("r{}", i), .node = 0, .time = Seconds(i)});
    const store::Note warning{
        .seconds = {}, .severity = store::Severity::warning, .text = fmt::format("{:w>300}", i)};
    run.notes.insert(run.notes.end(), 2, warning);  // the copy is not counted
  }
  for (const std::size_t columns : {80, 100}) {
    const std::string text = ending_of(run, columns, {.pue = 2, .carbon = 300, .price = 1});
    // The row above idle and three conversions of two lines each have room of their own.
    EXPECT_LE(std::ranges::count(text, '\n'), 15 + 1 + 3 * 2) << text;
    EXPECT_THAT(text, HasSubstr("cost at 1 per kWh"));
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);)
      EXPECT_LE(terminal::columns_of(line), columns) << line;
    for (const char* part : {"status 0", "measured (partial)", "J modelled", "200.0 samples/s",
                             "data wait: 25 % of the loop", "only 64 of 65 nodes", "98 more",
                             "above idle", "runs show x"})
      EXPECT_THAT(text, HasSubstr(part));
  }
}

TEST(MeasureEnding, ShowsTheLongestRegionsAndCountsTheOthers) {
  run::Run run = mixed();
  for (int i = 1; i <= 5; ++i)
    run.regions.push_back({.name = fmt::format("r{}", i),
                           .node = 0,
                           .time = Seconds(i),
                           .energies = {{.device = "package-0",
                                         .label = Label::measured,
                                         .energy = Joules{1000},
                                         .uncertainty = {Joules{100}, {}},
                                         .counts = true}}});
  const std::string text = ending_of(run);
  EXPECT_THAT(text, HasSubstr("region       r5: 5.0 s, 1000 ± 100 J measured\nregion       r4"));
  EXPECT_THAT(text, HasSubstr("region       2 more"));
}

TEST(MeasureJson, SaysWhichNumbersMakeASum) {
  run::Run run = account_with(
      {source("package-0", Label::measured, 1234), source("package-1", Label::measured, 500),
       source("psys", Label::measured, {}), source("memory", Label::modelled, 321)});
  const auto all = nlohmann::json::parse(exports::run_json(run));
  std::map<std::string, double> sums;
  for (const auto& device : all.at("devices"))
    if (device.at("counted")) sums[device.at("label")] += device.at("energy_joules").get<double>();
  EXPECT_EQ(sums.at("measured"), all.at("totals").at("measured").at("energy_joules"));
  EXPECT_EQ(sums.at("modelled"), all.at("totals").at("modelled").at("energy_joules"));
  EXPECT_EQ(sums.at("measured"), 1734);
}

TEST(MeasureJson, MarksAPartialTotalAsTheTextDoes) {
  energy::SourceAccount failing = source("package-0", Label::measured, 150);
  failing.covered = Seconds(5);
  const auto run = account_with({failing, source("package-1", Label::measured, 300)});
  const auto all = nlohmann::json::parse(exports::run_json(run));
  const auto& total = all.at("totals").at("measured");
  EXPECT_EQ(total.at("energy_joules"), 450);
  EXPECT_EQ(total.at("partial").dump(), R"(["package-0: 5.00 s of 10.00 s"])");
  EXPECT_THAT(text_of(run), HasSubstr("measured, partial"));
}

TEST(MeasureJson, HasWhatEnergiesAreConvertedToAsNumbersByLabel) {
  run::Run run = mixed();
  run.conversions = {.pue = 2, .carbon = 3600};
  const auto all = nlohmann::json::parse(exports::run_json(run)).at("conversions");
  EXPECT_EQ(all.at("pue"), 2);
  EXPECT_EQ(all.at("price_per_kilowatt_hour"), nullptr);
  ASSERT_EQ(all.at("amounts").size(), 4u);
  const auto& carbon = all.at("amounts")[2];
  EXPECT_EQ(carbon.at("what"), "carbon");
  EXPECT_EQ(carbon.at("unit"), "g");
  EXPECT_EQ(carbon.at("label"), "measured");
  EXPECT_NEAR(carbon.at("value").get<double>(), 1234 / 3.6e6 * 2 * 3600, 1e-12);
  EXPECT_NEAR(carbon.at("half_width").get<double>(), std::hypot(1, 123.4) / 3.6e6 * 7200, 0.002);
  EXPECT_EQ(all.at("amounts")[3].at("label"), "modelled");
}

TEST(EnergyUnit, GoesWithTheSize) {
  EXPECT_EQ(terminal::unit_for(Joules{9000}).text(Joules{9000}), "9000 J");
  EXPECT_EQ(terminal::unit_for(Joules{36'000}).text(Joules{36'000}), "10.00 Wh");
  EXPECT_EQ(terminal::unit_for(Joules{3.6e7}).text(Joules{3.6e7}), "10.00 kWh");
}

TEST(EnergyUnit, ShowsNoDigitsBelowAnUncertaintyThatSwallowsThem) {
  const terminal::EnergyUnit unit = terminal::unit_for(Joules{1});
  EXPECT_EQ(unit.text(Joules{0.00054}, {Joules{20.905}, Joules{0}}), "0 ± 21 J");
  EXPECT_EQ(unit.text(Joules{-3.21}, {Joules{4.01}, Joules{0}}), "-3.2 ± 4.1 J");
  EXPECT_EQ(unit.text(Joules{15.59}, {Joules{9.231}, Joules{0}}), "15.6 ± 9.3 J");
}

TEST(MeasureOptions, TakeRatesAndTimes) {
  EXPECT_EQ(rate_in("10"), 10);
  EXPECT_EQ(rate_in("2.5 Hz"), 2.5);
  EXPECT_EQ(rate_in("1000hz"), 1000);
  EXPECT_EQ(rate_in("1 kHz"), 1000);
  for (const char* bad : {"", "0", "-1", "1001", "10s", "hz", "nan", "2khz"})
    EXPECT_THROW(rate_in(bad), base::Error) << bad;
  EXPECT_EQ(duration_in("10"), Seconds(10));
  EXPECT_EQ(duration_in("500ms"), Seconds(0.5));
  EXPECT_EQ(duration_in("2min"), Seconds(120));
  EXPECT_EQ(duration_in("1h"), Seconds(3600));
  for (const char* bad : {"", "-1", "25h", "s", "nan", "100000"})
    EXPECT_THROW(duration_in(bad), base::Error) << bad;
}

/// The rows of a CSV by RFC 4180, read by a reader of our own.
std::vector<std::vector<std::string>> parsed(const std::string& text) {
  std::vector<std::vector<std::string>> rows = {{""}};
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') {
      if (quoted && i + 1 < text.size() && text[i + 1] == '"')
        rows.back().back() += text[++i];
      else
        quoted = !quoted;
    } else if (text[i] == ',' && !quoted) {
      rows.back().emplace_back();
    } else if (text[i] == '\n' && !quoted) {
      rows.push_back({""});
    } else {
      rows.back().back() += text[i];
    }
  }
  rows.pop_back();
  return rows;
}

TEST(MeasureCsv, TwoProcessesAddWholeRows) {
  constexpr int times = 1000;
  const store::TemporaryFolder folder;
  const std::string file = folder.path() / "all.csv";
  const run::Run run = mixed();
  std::vector<pid_t> writers;
  for (int writer = 0; writer < 2; ++writer) {
    writers.push_back(fork());
    if (writers.back() != 0) continue;
    for (int i = 0; i < times; ++i) append_rows(file, run);
    _exit(0);
  }
  for (const pid_t writer : writers) {
    int status = 0;
    waitpid(writer, &status, 0);
    EXPECT_EQ(status, 0);
  }
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  const auto rows = parsed(text.str());
  ASSERT_EQ(rows.size(), 1U + 2 * times * 3);
  EXPECT_EQ(rows[0][0], "id");
  for (std::size_t i = 1; i < rows.size(); ++i) {
    ASSERT_EQ(rows[i].size(), rows[0].size()) << i;
    EXPECT_EQ(rows[i], rows[1 + (i - 1) % 3]);
  }
  EXPECT_EQ(rows[1][2], "a, \"b\"\n€");
}

TEST(MeasureCsv, AFileOfSomethingElseStaysAsItIs) {
  const store::TemporaryFolder folder;
  const std::string file = folder.path() / "notes.csv";
  for (const std::string text : {"garbage\n", "id,started_utc\n", "no end of the line"}) {
    std::ofstream(file) << text;
    EXPECT_THROW(append_rows(file, mixed()), base::Error);
    std::ostringstream left;
    left << std::ifstream(file).rdbuf();
    EXPECT_EQ(left.str(), text);
  }
}

TEST(MeasureCsv, ARowWhoseWriterWasKilledSpoilsNoOther) {
  const store::TemporaryFolder folder;
  const std::string file = folder.path() / "all.csv";
  append_rows(file, mixed());
  std::ofstream(file, std::ios::app) << "half a ro";
  append_rows(file, mixed());
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  const auto rows = parsed(text.str());
  ASSERT_EQ(rows.size(), 1U + 3 + 1 + 3);
  EXPECT_EQ(rows[5], rows[1]);
}

TEST(MeasureCsv, AFileThatTakesNothingIsNamed) {
  EXPECT_THROW(append_rows("/dev/full", mixed()), base::Error);
}

}  // namespace measure_test
}  // namespace parajoule::cli

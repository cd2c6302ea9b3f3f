// Seeded jobs with a known cause: the terminal, the page and JSON must tell the same story, and
// nearly always the true one.

#include <sstream>

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include "analysis/show/exports/measure_fields.h"
#include "analysis/show/report/html.h"
#include "analysis/show/report/report_input.h"
#include "analysis/show/report/study_page.h"
#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/measure_text.h"
#include "analysis/testing/made_up_job.h"
#include "analysis/testing/made_up_program.h"
#include "base/environment.h"
#include "base/json.h"
#include "metering/testing/test_record.h"

namespace parajoule::report::one_answer_test {

using nlohmann::json;
using testing::HasSubstr;
using testing::StartsWith;

/// Returns the rest of the line after the first `mark`.
std::string after(const std::string& text, const std::string& mark) {
  const std::size_t at = text.find(mark);
  if (at == text.npos) return {};
  return text.substr(at + mark.size(), text.find('\n', at + mark.size()) - at - mark.size());
}

/// Reads "12.34 Wh ...". The result is 0 without a number.
double joules_in(const std::string& text) {
  double number = 0;
  std::string unit;
  std::istringstream(text) >> number >> unit;
  return number * (unit.starts_with("Wh") ? 3600 : 1);
}

struct Outputs {
  std::string ending, details, page, drawings;
  json fields;
  std::map<std::string, double> activities_of_report;

  explicit Outputs(const store::Reader& record) {
    const run::Run run = run::load_run(record);
    ending = terminal::ending_text(summary::measure_ending(run, ""), terminal::Look::plain, 80);
    details = summary::measure_text(run, {"", terminal::Look::plain, 100});
    fields = base::parse_json_or_throw(exports::run_json(run));
    ReportInput input;
    add_record(record.path(), input);
    complete(input);
    const Pages pages = study_pages(
        {.points = grouped(input.rows), .digests = input.digests, .ranks = input.ranks});
    std::ostringstream html;
    write_html(pages.shown, html);
    page = html.str();
    for (const Section& section : pages.shown.sections)
      for (const auto& part : section.parts)
        if (const auto* figure = std::get_if<Figure>(&part); figure && figure->drawing)
          drawings += figure->drawing->elements;
    for (const auto& part : std::ranges::find(pages.kept.sections, "uses", &Section::id)->parts)
      if (const auto* table = std::get_if<Table>(&part); table && table->id == "activities")
        for (const auto& row : table->rows)
          activities_of_report[row[2].text] = std::stod(row.back().text);
  }
};

void expect_the_same_first_finding(const Outputs& said) {
  const std::string on_page = after(said.page, "<ol class=\"findings\">\n<li><h3>");
  const json& findings = said.fields.at("findings");
  std::string title = findings.empty() ? "none above" : findings[0].at("title");
  for (const std::string& text : {said.ending, said.details})
    EXPECT_THAT(after(text, "\nwaste        "), StartsWith(title));
  title[0] = char(std::toupper(title[0]));
  EXPECT_EQ(on_page, findings.empty() ? "" : title + "</h3>");
  if (findings.empty()) return;
  for (const json& rank : findings[0].at("ranks"))
    EXPECT_THAT(title, testing::EndsWith(fmt::format("rank {}", rank.get<int>())));
  const json& saving = findings[0].at("saving_joules");
  const double joules = saving.is_null() ? 0 : saving.get<double>();
  const double shown = joules_in(after(said.ending, "could save   up to "));
  EXPECT_NEAR(shown, joules, 0.05 * joules);  // It has two digits.
  EXPECT_EQ(joules_in(after(said.details, "could save up to ")), shown);
  EXPECT_EQ(joules_in(after(said.page, "Could save up to ")), shown);
}

void expect_the_same_joules(const Outputs& said) {
  const json& training = said.fields.at("training");
  for (const std::string label : {"measured", "modelled"})
    for (const char* parts : {"phases", "activities"}) {
      double sum = 0;
      for (const json& part : training.at(parts)) sum += part.at(label + "_joules").get<double>();
      EXPECT_NEAR(sum / said.fields.at("totals").at(label).at("energy_joules").get<double>(), 1,
                  1e-9);
    }
  EXPECT_EQ(said.activities_of_report.size(), training.at("activities").size());
  for (const auto& [activity, joules] : said.activities_of_report)
    EXPECT_NEAR(training.at("activities").at(activity).at("measured_joules").get<double>(), joules,
                1e-6);
  for (const char* row : {"\nenergy       ", "\nper sample   "}) {
    const std::string text = after(said.ending, row);
    ASSERT_THAT(text, HasSubstr(" measured"));
    EXPECT_NE(said.page.find(text.substr(0, text.find(" measured"))), said.page.npos) << text;
  }
}

bool names_the_cause(const json& findings, const run::MadeUpJob& job) {
  const json ranks = job.culprit ? json::array({*job.culprit}) : json::array();
  return !findings.empty() && findings[0].at("cause") == job.cause &&
         findings[0].at("ranks") == ranks;
}

TEST(OneAnswer, InSeededJobs) {
  const std::uint64_t jobs = std::stoul(base::environment("SEEDED_JOBS").value_or("20"));
  int clean = 0, advised = 0, planted = 0, named = 0;
  std::string wrong;
  for (std::uint64_t seed = 0; seed < jobs; ++seed) {
    const run::MadeUpJob job = run::random_job(seed);
    const store::TemporaryFolder folder;
    const Outputs said(store::Reader(run::write_job(folder.path(), job)));
    SCOPED_TRACE(fmt::format("seed {}\n{}", seed, said.ending));
    expect_the_same_first_finding(said);
    expect_the_same_joules(said);
    if (HasFailure()) return;
    const json& findings = said.fields.at("findings");
    const bool is_right = job.cause.empty() ? findings.empty() : names_the_cause(findings, job);
    ++(job.cause.empty() ? clean : planted);
    if (job.cause.empty() && !is_right) ++advised;
    if (!job.cause.empty() && is_right) ++named;
    if (!is_right)
      wrong += fmt::format("seed {} has '{}', not {}\n", seed, job.cause,
                           after(said.ending, "\nwaste "));
  }
  fmt::print("{} of {} causes named; {} of {} clean jobs got advice\n{}", named, planted, advised,
             clean, wrong);
  EXPECT_GE(100 * named, 95 * planted);
  EXPECT_LE(100 * advised, 5 * clean);
}

TEST(ProgramOutputs, NameALineAlikeAndKeepItsNamesText) {
  const store::TemporaryFolder folder;
  const run::MadeUpProgram program{
      .step = {{"forward", 0.1}, {"", 0.2}, {"backward", 0.1}},
      .facts = {{"stack.0", "19 other <b>%1B%FF.py:88:<module> u.py:3:plot_a&b"},
                {"site.0", "other <b>%1B%FF.py:88:<module> 100 monitors"}}};
  const Outputs said(store::Reader(program.write(folder.path())));
  for (const std::string& text : {said.ending, said.details}) {
    EXPECT_THAT(text, HasSubstr("time at <b>\uFFFD\uFFFD.py:88 plot_a&b: 4"));
    EXPECT_THAT(text, HasSubstr("call plot_a&b less often"));
  }
  EXPECT_THAT(after(said.details, "\n<b>"), HasSubstr("u.py:3"));
  EXPECT_THAT(said.page, HasSubstr("Time at &lt;b&gt;"));
  EXPECT_THAT(said.drawings, HasSubstr(">&lt;module&gt; (&lt;b&gt;\uFFFD\uFFFD.py:88)</text>"));
  EXPECT_THAT(said.drawings, HasSubstr("plot_a&amp;b (u.py:3): "));
  EXPECT_NEAR(said.fields["training"]["stacks"][0]["cost"]["measured_joules"], 1900, 1);
}

TEST(ProgramOutputs, TheFlameGraphGivesEachPhaseItsWholeCost) {
  const store::TemporaryFolder folder;
  const run::MadeUpProgram program{
      .step = {{"forward", 0.6}, {"", 0.15}, {"backward", 0.25}},
      .facts = {{"stack.0", "15 other t.py:9:main"}, {"stack.1", "5 forward t.py:4:main"}}};
  EXPECT_THAT(Outputs(store::Reader(program.write(folder.path()))).drawings,
              HasSubstr("width='80.00%' height='19' overflow='hidden'><title>forward: "));
}

TEST(ProgramOutputs, TheSummaryHasAtMostThreeFindings) {
  const store::TemporaryFolder folder;
  const run::MadeUpProgram program{
      .step = {{"data_wait", 0.1}, {"forward", 0.2}, {"backward", 0.2}},
      .facts = {{"padding", "0.9"}, {"threads", "64"}, {"anomaly_passes", "100"}}};
  const Outputs said(store::Reader(program.write(folder.path())));
  EXPECT_THAT(said.ending, HasSubstr("320000 tokens (32000 unpadded)"));
  for (const char* remedy : {"group batches", "set_detect_anomaly", "set_num_threads(8)"})
    EXPECT_THAT(said.ending, HasSubstr(remedy));
  EXPECT_THAT(said.ending, testing::Not(HasSubstr("data wait")));
  EXPECT_THAT(said.details, HasSubstr("data wait: 20 %"));
}

TEST(ProgramOutputs, OnlyWasteIsFollowedByMoreWaste) {
  const store::TemporaryFolder folder;
  const run::MadeUpProgram program{
      .step = {{"data_wait", 0.1}, {"forward", 0.1}, {"checkpoint", 0.2}, {"", 0.4}},
      .facts = {{"stack.0", "40 other t.py:9:main"}, {"site.0", "other t.py:9:main 100 -"}}};
  const std::string ending = Outputs(store::Reader(program.write(folder.path()))).ending;
  EXPECT_THAT(ending, testing::ContainsRegex("\ncostly .*\nwaste +checkpoint.*\nmore waste +data"));
}

}  // namespace parajoule::report::one_answer_test

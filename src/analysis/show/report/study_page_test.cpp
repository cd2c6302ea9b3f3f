// What the page says of studies that lack something: it is made, it names what is missing, and it
// draws no false line.

#include "analysis/show/report/study_page.h"

#include <cmath>
#include <set>
#include <sstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/results/study_csv.h"
#include "analysis/show/report/html.h"
#include "base/seed.h"

namespace parajoule::report {
namespace study_page_test {

using testing::HasSubstr;
using testing::Not;

const std::string head =
    "series,gpus,local_batch_size,global_batch_size,dataset_samples,epochs,energy_kwh,energy_kwh_"
    "std,"
    "device_hours,device_hours_std,repeats,hardware,top1_error_percent,top1_error_percent_std\n";

Page page_of(const std::string& rows) {
  results::FromCsv read = results::read_csv(head + rows, "x.csv");
  return study_pages({.points = grouped(read.rows), .missing = read.missing}).kept;
}

std::string markdown(const Page& page) {
  std::ostringstream out;
  write_markdown(page, out);
  return out.str();
}

const Table* table(const Page& page, std::string_view id) {
  for (const Section& section : page.sections)
    for (const auto& part : section.parts)
      if (const auto* found = std::get_if<Table>(&part); found && found->id == id) return found;
  return nullptr;
}

const Figure* figure(const Page& page, std::string_view id) {
  for (const Section& section : page.sections)
    for (const auto& part : section.parts)
      if (const auto* found = std::get_if<Figure>(&part); found && found->id == id) return found;
  return nullptr;
}

bool has_line(const Figure& figure) {
  return std::ranges::any_of(figure.curves, [](const Curve& curve) { return curve.line; });
}

TEST(StudyPage, OfOneRunIsPreliminaryAndHasNoLine) {
  const Page page = page_of("a,4,256,1024,1000,10,1.0,,2.0,,1,A100,28,\n");
  EXPECT_EQ(page.answer.front(), "a took 1.00 kWh in 30.0 min on 4 GPUs.");
  EXPECT_THAT(markdown(page), HasSubstr("| 1 † |"));
  EXPECT_FALSE(has_line(*figure(page, "energy-line")));
  EXPECT_FALSE(has_line(*figure(page, "node-model")));
  EXPECT_THAT(table(page, "figures-1")->rows[0][8].spread, "");  // no interval
}

TEST(StudyPage, SpeaksOfGpuHoursWhereTheTableHasGpus) {
  const auto device = [](const std::string& column) {
    return name_of_device(
        results::read_csv("series," + column + ",device_hours,energy_kwh\na,4,2,1\n", "x.csv")
            .rows);
  };
  EXPECT_EQ(device("gpus"), "GPU");
  EXPECT_EQ(device("devices"), "device");
}

TEST(StudyPage, SaysThatADeviceWasMeteredForAPartOfTheTime) {
  Point point{.series = "a", .devices = 2};
  point.energy_kwh = Measured{.mean = 1};
  point.partial = {"GPU 1: 301.00 s of 599.00 s"};
  const Page page = study_pages({.points = {point}}).kept;
  EXPECT_THAT(page.not_supported, testing::Contains(HasSubstr("(GPU 1: 301.00 s of 599.00 s)")));
}

TEST(StudyPage, OfRunsWithoutEnergySupportsNothing) {
  const Page page =
      page_of("a,4,256,1024,1000,10,,,2.0,,5,A100,,\na,8,256,2048,1000,10,,,2.1,,5,,,\n");
  EXPECT_EQ(page.answer.front(), "None of these runs has an energy, only times.");
  EXPECT_THAT(markdown(page), HasSubstr("x.csv line 2: no energy\\_kwh"));
  EXPECT_FALSE(has_line(*figure(page, "energy-line")));
}

TEST(StudyPage, OfBrokenNumbersIsMadeAndNamesThem) {
  const Page page = page_of(
      "a,4,256,1024,1000,10,nan,,0,,5,A100,nan,\n"
      "a,8,0,2048,0,0,1e400,,-1,,0,,inf,\n"
      ",,,,,,,,,,,,,\n");
  const std::string text = markdown(page);
  EXPECT_THAT(text, HasSubstr("energy\\_kwh 'nan' is not a number"));
  EXPECT_THAT(text, HasSubstr("device\\_hours is 0"));
  EXPECT_THAT(text, Not(HasSubstr("inf kW")));
  EXPECT_EQ(table(page, "coverage"), nullptr);
}

TEST(StudyPage, OfEqualDeviceHoursDrawsNoLine) {
  const Page page = page_of(
      "a,4,256,1024,1000,10,1.0,,2.0,,1,,,\na,4,128,512,1000,10,1.1,,2.0,,1,,,\n"
      "a,4,64,256,1000,10,1.2,,2.0,,1,,,\n");
  EXPECT_FALSE(has_line(*figure(page, "energy-line")));
}

TEST(StudyPage, FindsThePlantedNodeModel) {
  std::string rows;
  for (const int devices : {1, 2, 4, 8, 16}) {
    const double nodes = std::ceil(devices / 4.0), hours = 0.5 * devices;
    rows += "a," + std::to_string(devices) + ",256,256,1000,10," +
            std::to_string(hours * (0.2 + 0.24 * nodes / devices)) + ",0.001," +
            std::to_string(hours) + ",0.001,5,A100,,\n";
  }
  const Page page = page_of(rows);
  const Table& found = *table(page, "node-model");
  EXPECT_NEAR(std::stod(found.rows[0][3].text), 0.2, 1e-5);
  EXPECT_NEAR(std::stod(found.rows[0][4].text), 0.24, 1e-5);
}

TEST(StudyPage, ComparesHardwareAndKnowsWhenItCannot) {
  const std::string a = "a,4,256,1024,1000,10,10.0,0.1,2.0,0.01,5,A100,,\n";
  const Page different = page_of(a + "b,4,256,1024,1000,10,9.0,0.1,1.5,0.01,5,H100,,\n");
  const Table& rows = *table(different, "hardware");
  ASSERT_EQ(rows.rows.size(), 3u);
  EXPECT_EQ(rows.rows[2].back().text, "different");
  EXPECT_EQ(rows.rows[2][5].text, "-10.00");
  const Page alike = page_of(a + "b,4,256,1024,1000,10,9.95,0.1,1.5,0.01,5,H100,,\n");
  EXPECT_EQ(table(alike, "hardware")->rows[2].back().text, "not distinguishable");
  const Page once = page_of(a + "b,4,256,1024,1000,10,9.0,,1.5,,1,H100,,\n");
  EXPECT_EQ(table(once, "hardware")->rows[2].back().text, "no repeats: no test †");
}

TEST(StudyPage, FindsTheBatchFromWhichQualityDegrades) {
  const Page page = page_of(
      "a,1,256,256,1000,10,1,.1,1,.1,5,A100,28.0,0.2\n"
      "a,2,256,512,1000,10,1,.1,1,.1,5,A100,28.1,0.2\n"
      "a,4,256,1024,1000,10,1,.1,1,.1,5,A100,31.5,0.2\n");
  EXPECT_THAT(markdown(page), HasSubstr("quality degrades from a global batch size of 1024"));
}

TEST(StudyPage, NamesTheRunsThatNoOtherBeats) {
  const Page page = page_of(
      "a,1,256,256,1000,10,1.0,,4,,1,,,\na,2,256,512,1000,10,1.5,,4,,1,,,\n"
      "a,4,256,1024,1000,10,1.6,,16,,1,,,\na,8,256,2048,2000,10,9,,9,,1,,,\n");
  const Table& cost = *table(page, "cost");
  EXPECT_EQ(cost.rows[0].back().text, "on the front");
  EXPECT_EQ(cost.rows[1].back().text, "on the front");
  EXPECT_EQ(cost.rows[2].back().text, "beaten by 1 × 256");  // four hours, as the first, for more
  EXPECT_EQ(cost.rows[3].back().text, "alone");
}

TEST(StudyPage, ASeriesOfOtherPowerNeedsALineOfItsOwn) {
  base::Stream chance{4};
  std::string rows;
  for (const double power : {0.2, 0.3})
    for (const double hours : {1, 2, 4, 8, 16})
      rows += (power < 0.25 ? "a," : "b,") + std::to_string(int(hours)) + ",256,256,1000,10," +
              std::to_string(power * hours + 0.01 * chance.normal()) + ",.01," +
              std::to_string(hours) + ",.01,5,A100,,\n";
  EXPECT_THAT(markdown(page_of(rows)), HasSubstr("The series need separate lines"));
}

TEST(StudyPage, NamesOutOfAFileCannotSteerTheBrowser) {
  std::ostringstream out;
  write_html(page_of("<script>alert(1)</script>,4,256,1024,1000,10,1.0,,2.0,,1,\"\"\">\",,\n"),
             out);
  EXPECT_THAT(out.str(), Not(HasSubstr("<script")));
  EXPECT_THAT(out.str(), HasSubstr("&lt;script&gt;"));
}

TEST(StudyPage, EveryLinkLeadsSomewhere) {
  std::ostringstream out;
  write_html(page_of("a b,4,256,1024,1000,10,1.0,,2.0,,1,A100,,\n"), out);
  const std::string html = out.str();
  int links = 0;
  for (std::size_t at = html.find("href=\"#"); at != std::string::npos;
       at = html.find("href=\"#", at + 1), ++links) {
    const std::size_t from = at + 7, to = html.find('"', from);
    const std::string id = "id=\"" + html.substr(from, to - from) + '"';
    EXPECT_THAT(html, HasSubstr(id));
  }
  EXPECT_GT(links, 3);
}

TEST(StudyPage, NamesNothingTwice) {
  std::ostringstream out;
  write_html(page_of("a,4,256,1024,1000,10,1.0,,2.0,,1,A100,,\nb,4,256,1024,1000,10,1,,2,,1,H,,\n"),
             out);
  const std::string html = out.str();
  std::set<std::string> names;
  for (std::size_t at = html.find(" id=\""); at != std::string::npos;
       at = html.find(" id=\"", at + 1)) {
    const std::string name = html.substr(at + 5, html.find('"', at + 5) - at - 5);
    EXPECT_TRUE(names.insert(name).second) << name;
  }
  EXPECT_GT(names.size(), 5u);
}

TEST(StudyPage, LoadsNothingFromElsewhere) {
  std::ostringstream out;
  write_html(page_of("a,4,256,1024,1000,10,1.0,,2.0,,1,A100,,\n"), out);
  for (const char* loads : {"src=", "http:", "https:", "@import", "url("})
    EXPECT_THAT(out.str(), Not(HasSubstr(loads)));
}

}  // namespace study_page_test
}  // namespace parajoule::report

#include "base/tables/clean.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::tables {
namespace clean_test {

using testing::HasSubstr;

constexpr Column columns[] = {{"time", Holds::seconds},           {"start", Holds::time},
                              {"moment", Holds::log_time},        {"name"},
                              {"watts", Holds::number, "W"},      {"count", Holds::number},
                              {"gpu*_energy", Holds::number, "J"}};
constexpr Layout layout{.columns = columns,
                        .is_head =
                            [](std::string_view line) {
                              return ("," + std::string(line) + ",").find(",name,") !=
                                     std::string::npos;
                            },
                        .remark = '#',
                        .grows = true};

struct Read {
  std::string text;
  std::string passed;  ///< "line: why" of each
  bool rewritten;
};

Read read(std::string_view text, const Notation& notation = {}) {
  const auto table = clean(text, layout, notation, "x.csv");
  if (!table) return {"no table", "", false};
  std::string passed;
  for (const Passed& line : table->passed) passed += std::to_string(line.line) + ": " + line.why;
  return {std::string(table->text), passed, table->own != nullptr};
}

std::string refusal(std::string_view text) {
  try {
    return "read: " + read(text).text;
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return error.what();
  }
}

TEST(Clean, AProgramsTableIsHandedOnWithoutACopy) {
  for (const char* text :
       {"name,watts\na,1.012\n", "# a remark\n\nname, watts\n\"a, b\",412.5\n",
        "time,name\n1764497472.25,a\n", "moment,name\n2025/11/30 10:11:12.345,a\n",
        "name,watts\na1,N/A\nb,\n"}) {
    const Read found = read(text);
    EXPECT_FALSE(found.rewritten) << text;
    EXPECT_EQ(found.text, text);
  }
}

TEST(Clean, AQuoteInARemarkHidesNoRows) {
  EXPECT_EQ(read("name;watts\n# rack; \"old\na;1,5\n# of 19\"\nb;2,5\n").text,
            "name,watts\n# rack; \"old\na,1.5\n# of 19\"\nb,2.5\n");
  EXPECT_EQ(read("name,watts\n# rack, \"old\na,1.5\n").passed, "");
}

TEST(Clean, RowsKeepTheirLinesBelowAQuotedRemarkOfTwoLines) {
  EXPECT_EQ(read("name;watts\n\"# one\n# two\"\na;1,5\n").text,
            "name,watts\n\"# one\n# two\"\na,1.5\n");
}

TEST(Clean, TheDecimalMarkOfOneNumberSettlesTheOthers) {
  EXPECT_EQ(read("name;watts\na;987,5\nb;1.012\n").text, "name,watts\na,987.5\nb,1012\n");
  EXPECT_EQ(read("name;watts\na;987.5\nb;1.012\n").text, "name,watts\na,987.5\nb,1.012\n");
  EXPECT_EQ(read("name,watts\na,987.5\nb,\"1,012\"\n").text, "name,watts\na,987.5\nb,1012\n");
  EXPECT_EQ(read("name,watts,count\na,\"0,5\",1.012\n").text, "name,watts,count\na,0.5,1012\n");
  EXPECT_EQ(read("name\twatts\na\t1.5 kW\n").text, "name,watts\na,1.5e3\n");
}

TEST(Clean, ANumberThatCouldBeTwoNeedsTheOption) {
  EXPECT_EQ(refusal("name;watts\na;5\nb;1.012\n"),
            "x.csv, line 3: '1.012' may be 1012 or 1.012: add --decimal comma or --decimal point");
  EXPECT_THAT(refusal("name,watts\na,\"1,012\"\n"), HasSubstr("'1,012' may be 1.012 or 1012"));
  const std::string text = "name;watts\na;1.012\n";
  EXPECT_EQ(read(text, {.decimal = DecimalMark::comma}).text, "name,watts\na,1012\n");
  EXPECT_EQ(read(text, {.decimal = DecimalMark::point}).text, "name,watts\na,1.012\n");
  EXPECT_EQ(read("name,watts\na,1.012\n", {.decimal = DecimalMark::comma}).text,
            "name,watts\na,1012\n");
  EXPECT_EQ(read("name;watts\na;1.012e3\n", {.decimal = DecimalMark::comma}).text,
            "name,watts\na,1.012e3\n");
}

TEST(Clean, ANumberOfAWorkbookIsWhatItIsAndATextInItIsWhatItSays) {
  const Notation notation{.decimal = DecimalMark::comma, .typed = true};
  EXPECT_EQ(read("name,watts,count\na,1.012,\"1.012\"\n", notation).text,
            "name,watts,count\na,1.012,1012\n");
}

TEST(Clean, TheOrderOfOneDateSettlesTheOthers) {
  EXPECT_EQ(read("moment,name\n05/11/2025 23:59:59,a\n13/11/2025 00:00:00,a\n").text,
            "moment,name\n2025-11-05T23:59:59,a\n2025-11-13T00:00:00,a\n");
  EXPECT_EQ(read("moment,name\n05/11/2025 23:59:59,a\n05/13/2025 00:00:00,a\n").text,
            "moment,name\n2025-05-11T23:59:59,a\n2025-05-13T00:00:00,a\n");
}

TEST(Clean, ADateThatCouldBeTwoNeedsTheOption) {
  const std::string text = "start,name\n05/11/2025 23:59:59,a\n";
  EXPECT_EQ(refusal(text),
            "x.csv, line 2: '05/11/2025 23:59:59' may be 2025-11-05 or 2025-05-11: add --dates "
            "day-first or --dates month-first");
  EXPECT_THAT(read(text, {.dates = DateOrder::day_first}).text, HasSubstr("2025-11-05T23:59:59"));
  EXPECT_THAT(read(text, {.dates = DateOrder::month_first}).text, HasSubstr("2025-05-11T23:59:59"));
  EXPECT_THAT(read("start,name\n05/05/2025 10:00:00,a\n").text, HasSubstr("2025-05-05T10:00:00"));
}

// Excel reads 05/11 as a date of May where months come first, and leaves 13/11 as text.
TEST(Clean, DatesThatASpreadsheetHasChangedInPartAreRefused) {
  EXPECT_THAT(refusal("start,name\n13/11/2025 10:00:00,a\n11/14/2025 10:00:00,a\n"),
              HasSubstr("a spreadsheet has changed some of the dates; export the file again"));
}

TEST(Clean, TimesOfALogHaveSeconds) {
  EXPECT_THAT(refusal("moment,name\n30.11.2025 10:11,a\n"),
              HasSubstr("x.csv, line 2: '30.11.2025 10:11' has no seconds"));
  EXPECT_THAT(read("start,name\n30.11.2025 10:11,a\n").text, HasSubstr("2025-11-30T10:11:00"));
}

TEST(Clean, DaysOfASpreadsheetHaveFewDigitsAtSomeHours) {
  EXPECT_EQ(read("start,name\n45991.0833333333,a\n45991.125,b\n45991.5,c\n").text,
            "start,name\n2025-11-30T02:00:00,a\n2025-11-30T03:00:00,b\n2025-11-30T12:00:00,c\n");
  EXPECT_THAT(refusal("moment,name\n45991.25,a\n45991.25,b\n"),
              HasSubstr("x.csv, line 2: '45991.25' has no seconds"));
}

TEST(Clean, LinesKeepTheirNumbers) {
  EXPECT_EQ(read("My runs;;\n;;\n\nNAME;Watts;\n\"a\nb\";1,5;\n;;\n# end\nc;2;\n").text,
            "\n\n\nname,watts,\na b,1.5,\n\n\n# end\nc,2,\n");
  EXPECT_EQ(read("sep=;\nname;gpu0 energy\n\"a;\"\"b\"\"\";1\n").text,
            "\nname,gpu0_energy\n\"a;\"\"b\"\"\",1\n");
}

// Spreadsheets break long names within their cell, and people write commas in them.
TEST(Clean, NamesOfColumnsMayHaveLineEndsAndSeparators) {
  EXPECT_EQ(read("name;\"gpu0\nenergy\";\"Rack, row\";watts\na;1,5;x;2\n").text,
            "name,gpu0_energy,Rack  row,watts\n\na,1.5,x,2\n");
  EXPECT_EQ(read("My table;\"\nname;watts\na;1,5\n").text, "\nname,watts\na,1.5\n");
}

TEST(Clean, TotalsBelowTheRowsAreLeftOutAndTold) {
  const Read found = read("name,watts\na,1\nTotal,1\nb,2\nTotal:,3\nMean,1.5\n");
  EXPECT_EQ(found.text, "name,watts\na,1\nTotal,1\nb,2\n");
  EXPECT_EQ(found.passed,
            "5: left out, because it is a total of the rows above"
            "6: left out, because it is a total of the rows above");
  EXPECT_EQ(read("name,watts\nTotal,1\n").text, "name,watts\nTotal,1\n");
}

TEST(Clean, ALogThatEndsWithinALineLosesThatLineAlone) {
  const Read found = read("name,watts\na,400\nb,4");
  EXPECT_EQ(found.text, "name,watts\na,400\n");
  EXPECT_EQ(found.passed, "3: left out, because the file ends within it");
  EXPECT_FALSE(found.rewritten);
  for (const char* whole : {"name,watts\na,248\nb,310", "name,watts\na,1102.75 W\nb,99.50 W",
                            "name,watts\na,1102.75\nb,99.50"})
    EXPECT_EQ(read(whole).passed, "") << whole;
  EXPECT_EQ(read("name,watts\na,400 W\nb").passed, "3: left out, because the file ends within it");
}

TEST(Clean, SecondsSince1970ArePlainInAnyNotation) {
  for (const char* time :
       {"1764497472.25", "1764497472,25", "1.764.497.472,25", "1 764 497 472,25", "1764497472250"})
    EXPECT_THAT(read("name;time\na;" + std::string(time) + "\n").text, HasSubstr("a,1764497472.25"))
        << time;
}

TEST(Clean, WhatStandsAroundTheRowsIsNone) {
  const Read found = read("```\nname,gpu0 energy\n,J\na,1\n```\n");
  EXPECT_EQ(found.text, "\nname,gpu0_energy\n\na,1\n\n");
  EXPECT_EQ(found.passed, "3: left out, because it has no numbers");
  EXPECT_EQ(read("name,watts\n,-\na,1\n").text, "name,watts\n\na,1\n");
}

TEST(Clean, AUnitBelowTheNamesMustBeThatOfTheColumn) {
  EXPECT_EQ(read("time,name,watts\ns,,W\n1764497472,a,1\n").passed,
            "2: left out, because it has no numbers");
  EXPECT_THAT(refusal("time,name,watts\ns,,kW\n1764497472,a,1\n"),
              HasSubstr("x.csv, line 2: the unit 'kW' is not W"));
}

TEST(Clean, HasNoTableWhereNoLineNamesTheColumns) {
  EXPECT_EQ(read("").text, "no table");
  EXPECT_EQ(read("a,b\n1,2\n").text, "no table");
  // A file of another kind may be a single line, which would take minutes to look through.
  EXPECT_EQ(read("name,watts" + std::string(100'000, ',') + "\na,1\n").text, "no table");
}

}  // namespace clean_test
}  // namespace parajoule::tables

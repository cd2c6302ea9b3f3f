#include "base/tables/workbook.h"

#include <cstdlib>
#include <filesystem>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <minizip/zip.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "base/tables/text.h"
#include "where/PARAJOULE_SOURCE.h"

namespace parajoule::tables {
namespace workbook_test {

using testing::ElementsAre;
using testing::HasSubstr;

using Parts = std::vector<std::pair<std::string, std::string>>;

/// As a spreadsheet packs them; with `level` 0 the texts stand there as they are.
std::string packed(const Parts& parts, int level = 6) {
  const std::string file =
      testing::TempDir() + "/workbook_test." + std::to_string(getpid()) + ".xlsx";
  const zipFile zip = zipOpen(file.c_str(), APPEND_STATUS_CREATE);
  for (const auto& [name, text] : parts) {
    zipOpenNewFileInZip(zip, name.c_str(), nullptr, nullptr, 0, nullptr, 0, nullptr, Z_DEFLATED,
                        level);
    zipWriteInFileInZip(zip, text.data(), unsigned(text.size()));
    zipCloseFileInZip(zip);
  }
  zipClose(zip, nullptr);
  std::string bytes = base::plain_text(file, 1 << 30);
  std::filesystem::remove(file);
  return bytes;
}

/// Two sheets that are shown and one that is not; cells by ECMA-376-1, 18.3.1.4.
Parts parts_of(const std::string& rows) {
  return {
      {"xl/workbook.xml",
       "<workbook xmlns:r='r'><sheets><sheet name='Notes' r:id='r1'/>"
       "<sheet name='Old' state='hidden' r:id='r3'/><sheet name='Log' r:id='r2'/></sheets>"
       "</workbook>"},
      {"xl/_rels/workbook.xml.rels",
       "<Relationships><Relationship Id='r1' Target='worksheets/sheet1.xml'/>"
       "<Relationship Id='r2' Target='/xl/worksheets/sheet2.xml'/>"
       "<Relationship Id='r3' Target='worksheets/sheet3.xml'/></Relationships>"},
      {"xl/styles.xml",
       "<styleSheet><numFmts><numFmt numFmtId='164' formatCode='yyyy\\-mm\\-dd\\ hh:mm'/>"
       "<numFmt numFmtId='165' formatCode='0.00\" days\"'/>"
       "<numFmt numFmtId='166' formatCode='[Magenta]0.00'/></numFmts>"
       "<cellStyleXfs><xf numFmtId='14'/></cellStyleXfs><cellXfs><xf numFmtId='0'/>"
       "<xf numFmtId='164'/><xf numFmtId='10'/><xf numFmtId='165'/>"
       "<xf numFmtId='21'/><xf numFmtId='46'/><xf numFmtId='166'/></cellXfs></styleSheet>"},
      {"xl/sharedStrings.xml",
       "<sst><si><t>time</t></si><si><r><t>a, </t></r><r><t>\"b\"</t></r><rPh><t>x</t></rPh>"
       "</si></sst>"},
      {"xl/worksheets/sheet1.xml", "<worksheet><sheetData/></worksheet>"},
      {"xl/worksheets/sheet2.xml", "<worksheet><sheetData>" + rows + "</sheetData></worksheet>"}};
}

std::string text_of(const std::string& rows) {
  const std::string bytes = packed(parts_of(rows));
  Workbook book(bytes, "x.xlsx");
  EXPECT_THAT(book.sheets(), ElementsAre("Notes", "Log"));
  return book.text(1);
}

TEST(Workbook, ARowIsALineWithItsNumber) {
  EXPECT_EQ(text_of("<row r='2'><c r='B2' t='s'><v>0</v></c><c r='D2' t='s'><v>1</v></c></row>"
                    "<row r='4'><c r='A4' t='inlineStr'><is><t>one\ntwo</t></is></c></row>"),
            "\n,time,,\"a, \"\"b\"\"\"\n\none two\n");
}

TEST(Workbook, ACellIsWhatItsFormatShowsWithAllDigits) {
  EXPECT_EQ(text_of("<row r='1'><c r='A1' s='1'><v>45991.4244444444</v></c><c r='B1' s='2'>"
                    "<v>0.057</v></c><c r='C1'><v>0.41099999999999998</v></c><c r='D1' s='3'>"
                    "<v>45991.5</v></c><c r='E1' t='str'><f>A1</f><v>x</v></c></row>"),
            "2025-11-30T10:11:12,5.7%,0.411,45991.5 days,x\n");
}

// 3723 s as Excel stores what somebody types as 01:02:03, and a day more.
TEST(Workbook, ATimeWithoutADateIsWhatTheClockShows) {
  EXPECT_EQ(text_of("<row r='1'><c r='A1' s='4'><v>4.3090277777777776E-2</v></c><c r='B1' s='5'>"
                    "<v>1.0430902777777778</v></c><c r='C1' s='4'><v>0.1875</v></c>"
                    "<c r='D1' s='5'><v>45991.5</v></c><c r='E1' s='6'><v>0.25</v></c></row>"),
            "01:02:03,25:02:03,04:30:00,2025-11-30T12:00:00,0.25\n");
}

TEST(Workbook, ATextThatLooksLikeANumberIsInQuotes) {
  EXPECT_EQ(
      text_of("<row r='1'><c r='A1' t='str'><v>1.012</v></c><c r='B1'><v>1.012</v></c></row>"),
      "\"1.012\",1.012\n");
}

TEST(Workbook, TheSheetWithTheTableIsRead) {
  const std::string bytes = packed(parts_of("<row r='1'><c r='A1' t='s'><v>0</v></c></row>"));
  const Text text(bytes, "x.xlsx", [](std::string_view sheet) { return sheet.contains("time"); });
  EXPECT_EQ(text.view(), "time\n");
  EXPECT_EQ(text.place("x.xlsx"), "x.xlsx (sheet 'Log')");
  EXPECT_TRUE(text.notation({}).typed);
}

TEST(Text, Utf16WithoutAByteOrderMarkIsRefused) {
  using namespace std::string_view_literals;
  for (const std::string_view bytes : {"t\0,\0w\0\n\0"sv, "\0t\0,\0w\0\n"sv})
    EXPECT_THAT([&] { return Text(bytes, "x.csv", nullptr).view().size(); },
                testing::ThrowsMessage<base::Error>(HasSubstr("without a byte order mark")));
}

TEST(Workbook, WhatIsDamagedOrUnpacksWithoutEndIsRefused) {
  const auto refusal = [](const std::string& bytes) -> std::string {
    try {
      Workbook(bytes, "x.xlsx").text(1);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::input);
      return error.what();
    }
    return "read";
  };
  std::string other_digit = packed(parts_of("<row r='1'><c r='A1'><v>412</v></c></row>"), 0);
  other_digit.at(other_digit.find("412")) = '9';
  EXPECT_THAT(refusal(other_digit), HasSubstr("is damaged (checksum)"));
  EXPECT_THAT(refusal("PK\x03\x04 xl/workbook"), HasSubstr("is a damaged workbook"));
  EXPECT_THAT(refusal(packed(parts_of("<row r='1'></c>"))), HasSubstr("is damaged"));
  EXPECT_THAT(refusal(packed(parts_of(std::string(30 << 20, ' ')))),
              HasSubstr("unpacks to more than a sheet of this size can hold"));
  EXPECT_THAT(refusal(packed(parts_of("<row r='9999999'/>"))), HasSubstr("not in order"));
}

TEST(Workbook, ASheetOfManyPiecesIsReadWhole) {
  std::string rows, expected;
  for (long row = 1; row <= 12000; ++row) {
    const std::string value = std::to_string(row * row * 7919 % 999983) + "1";
    rows += "<row r='" + std::to_string(row) + "'><c><v>" + value + "</v></c></row>";
    expected += value + "\n";
  }
  for (const int level : {0, 6}) {
    const std::string bytes = packed(parts_of(rows), level);
    EXPECT_GT(bytes.size(), 1U << 16);
    EXPECT_TRUE(Workbook(bytes, "x.xlsx").text(1) == expected);
  }
}

/// The text of the first sheet, or "refused".
std::string first_sheet(const std::string& bytes) {
  try {
    Workbook book(bytes, "x.xlsx");
    return book.sheets().empty() ? "refused" : book.text(0);
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return "refused";
  }
}

TEST(Workbook, DamageAroundItsPartsDoesNoHarm) {
  const std::string other = packed({{"a.txt", "a"}});
  for (const std::string name : {"workbook_streamed", "workbook_zip64"}) {
    const std::string bytes = base::plain_text(PARAJOULE_SOURCE "/test/corpus/table/" + name, 9999);
    EXPECT_EQ(first_sheet(other + bytes), "412\n") << name;
  }
  Parts parts = parts_of("<row r='1'><c r='A1'><v>412</v></c></row>");
  parts.emplace_back("docProps/app.xml", "<Properties/>");
  const std::string bytes = packed(parts);
  std::string last_entry = bytes;
  last_entry.at(bytes.rfind("PK\1\2")) = 'x';
  for (const std::string& damaged : {bytes.substr(0, bytes.size() - 2), last_entry})
    EXPECT_EQ(Workbook(damaged, "x.xlsx").text(1), "412\n");
}

TEST(Workbook, AMissingPartIsRefusedIfTheTableNeedsIt) {
  const auto without = [](const std::string& part) -> std::string {
    Parts parts = parts_of("<row r='1'><c t='s'><v>0</v></c><c s='2'><v>0.5</v></c></row>");
    std::erase_if(parts, [&](const auto& each) { return each.first == part; });
    try {
      const auto fits = [](std::string_view sheet) { return sheet.starts_with("time"); };
      return std::string(Text(packed(parts), "x.xlsx", fits).view());
    } catch (const base::Error& error) {
      return error.what();
    }
  };
  EXPECT_EQ(without("xl/worksheets/sheet1.xml"), "time,50%\n");
  EXPECT_THAT(without("xl/worksheets/sheet2.xml"), HasSubstr("its sheet 'Log' is missing"));
  EXPECT_THAT(without("xl/_rels/workbook.xml.rels"), HasSubstr("its sheet 'Notes' is missing"));
  EXPECT_THAT(without("xl/sharedStrings.xml"), HasSubstr("the text of a cell is missing"));
  EXPECT_THAT(without("xl/styles.xml"), HasSubstr("the formats of its cells are missing"));
}

// Python's zipfile packed both. Each has a comment, a stored part, and a name in another case.
TEST(Workbook, StreamedAndZip64ArchivesAreReadAndNoDamageChangesACell) {
  for (const std::string name : {"workbook_streamed", "workbook_zip64"}) {
    const std::string bytes = base::plain_text(PARAJOULE_SOURCE "/test/corpus/table/" + name, 9999);
    EXPECT_EQ(first_sheet(bytes), "412\n");
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      std::string flipped = bytes;
      flipped[at] = char(~flipped[at]);
      for (const std::string& damaged : {flipped, bytes.substr(0, at)})
        EXPECT_THAT(first_sheet(damaged), testing::AnyOf("412\n", "refused")) << name << " " << at;
    }
  }
}

}  // namespace workbook_test
}  // namespace parajoule::tables

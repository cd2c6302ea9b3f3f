#include "base/tables/lines.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::tables {
namespace lines_test {

using testing::ElementsAre;

std::vector<std::string_view> cells_of(std::string_view row, char separator) {
  std::vector<std::string_view> cells;
  split(row, separator, cells);
  return cells;
}

TEST(Lines, CellsHaveNoBlanksAndNoQuotes) {
  EXPECT_THAT(cells_of("a, b ,,\"c,d\" , \"e", ','), ElementsAre("a", "b", "", "c,d", "e"));
  EXPECT_THAT(cells_of("", ','), ElementsAre(""));
  EXPECT_THAT(cells_of("1|2|", '|'), ElementsAre("1", "2", ""));
  EXPECT_THAT(cells_of("a\t\t\"b\tc\"\t", '\t'), ElementsAre("a", "", "b\tc", ""));
  EXPECT_EQ(unquoted(cells_of("\"a\"\"b\",c", ',')[0]), "a\"b");
}

TEST(Lines, BlankOnesAreCountedAndPassedOver) {
  Lines lines("\xEF\xBB\xBFone\r\n\n  \nfour");
  std::string_view line;
  ASSERT_TRUE(lines.next(line));
  EXPECT_EQ(line, "one");
  EXPECT_EQ(lines.number(), 1u);
  ASSERT_TRUE(lines.next(line));
  EXPECT_EQ(line, "four");
  EXPECT_EQ(lines.number(), 4u);
  EXPECT_FALSE(lines.next(line));
}

TEST(Rows, AQuotedCellGoesOnOverLineEnds) {
  Rows rows("a,\"b\nc, \"\"d\"\"\n\"\n\ne,f", ',');
  std::string_view row;
  ASSERT_TRUE(rows.next(row));
  EXPECT_EQ(row, "a,\"b\nc, \"\"d\"\"\n\"");
  EXPECT_EQ(rows.lines(), 3u);
  EXPECT_TRUE(rows.ended());
  ASSERT_TRUE(rows.next(row));
  EXPECT_EQ(row, "e,f");
  EXPECT_EQ(rows.number(), 5u);
  EXPECT_FALSE(rows.ended());
  EXPECT_EQ(rows.open_quote(), 0u);
}

TEST(Rows, AQuoteThatNeverEndsEndsWithItsLine) {
  Rows rows("a,b\n\"c,d\ne,f\n", ',');
  std::string_view row;
  std::vector<std::string> all;
  while (rows.next(row)) all.emplace_back(row);
  EXPECT_THAT(all, ElementsAre("a,b", "\"c,d", "e,f"));
  EXPECT_EQ(rows.open_quote(), 2u);
}

}  // namespace lines_test
}  // namespace parajoule::tables

#include "analysis/show/report/html.h"

#include <sstream>

#include <gtest/gtest.h>

namespace parajoule::report {
namespace html_test {

TEST(Csv, HasOneColumnForAValueAndOneForItsSpread) {
  const Table table{.id = "t",
                    .title = "T",
                    .columns = {{"what", "what"}, {"energy, kWh", "energy_kwh", true}},
                    .rows = {{{"a, \"b\""}, {"1.50", "0.20"}}, {{"1 †"}, {"-"}}}};
  std::ostringstream out;
  write_csv(table, out);
  EXPECT_EQ(out.str(),
            "what,energy_kwh,energy_kwh_half_width_95\n\"a, \"\"b\"\"\",1.50,0.20\n1,,\n");
}

TEST(Html, NoFileHasControlCharactersOrBytesThatAreNotUtf8) {
  const std::string name = "a\x1b[2J\xe9\n中";
  std::ostringstream csv, markdown;
  write_csv({.id = "t", .title = "T", .columns = {{"what", "what"}}, .rows = {{{name}}}}, csv);
  write_markdown({.title = name}, markdown);
  EXPECT_EQ(csv.str(), "what\na [2J\uFFFD 中\n");
  EXPECT_TRUE(markdown.str().starts_with("# a \\[2J\uFFFD 中\n"));
  EXPECT_EQ(escaped(name), "a [2J\uFFFD 中");
}

TEST(Html, AVerdictWithoutALineIsNotAnnounced) {
  const Page page{.title = "A page",
                  .answer = {"Yes.", "Surely."},
                  .supported = {"It is so."},
                  .not_supported = {}};
  std::ostringstream html, markdown;
  write_html(page, html);
  write_markdown(page, markdown);
  EXPECT_NE(html.str().find("What these runs show"), std::string::npos);
  EXPECT_EQ(html.str().find("What to keep in mind"), std::string::npos);
  EXPECT_EQ(markdown.str(), "# A page\n\nYes. Surely.\n\nWhat these runs show:\n\n- It is so.\n");
}

TEST(Html, TextStaysTextInMarkdown) {
  std::ostringstream markdown;
  write_markdown({.title = "\\<img src=x> a|b [c](d)"}, markdown);
  EXPECT_EQ(markdown.str().substr(0, markdown.str().find('\n')),
            "# \\\\\\<img src=x\\> a\\|b \\[c\\](d)");
}

TEST(Html, EscapesWhatSteers) { EXPECT_EQ(escaped("a<b>&\"\n"), "a&lt;b&gt;&amp;&quot; "); }

}  // namespace html_test
}  // namespace parajoule::report

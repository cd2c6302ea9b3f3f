#include "analysis/show/report/gnuplot.h"

#include <cmath>
#include <filesystem>
#include <fstream>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include "analysis/show/report/svg.h"
#include "base/plain_file.h"

namespace parajoule::report {
namespace gnuplot_test {

using testing::HasSubstr;
using testing::Not;

Figure example() {
  return {.id = "a-figure",
          .title = "T",
          .x = "it's",
          .y = "kWh",
          .log_x = true,
          .curves = {{"one'\nset output '/etc/x", {{1, 2, 0.1}, {0, 3}, {4, 5, 0}}}}};
}

class Gnuplot : public testing::Test {
 protected:
  void SetUp() override {
    std::string name = std::filesystem::temp_directory_path() / "parajoule-figures-XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    folder_ = name;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }
  std::filesystem::path folder_;
};

TEST_F(Gnuplot, NamesStayInTheirQuotesAndLogarithmsHaveNoZero) {
  const std::string script = script_of(example(), "svg", "f.svg");
  EXPECT_THAT(script, HasSubstr("\"one' set output '/etc/x\""));
  EXPECT_THAT(script, HasSubstr("set xlabel \"it's\""));
  EXPECT_THAT(script, Not(HasSubstr("0 3 0")));
}

TEST_F(Gnuplot, NamesAndUnitsAreDrawnAsTheyAreWritten) {
  Figure figure = example();
  figure.curves.clear();
  for (const char* name : {"'small' net", "a''b", "3\"5 #1; @2", "`echo x`1", "a\\n\\", "ü_1^{2}"})
    figure.curves.push_back({name, {{1, 2, 0}, {2, 3, 0}}});
  Figure maps = example();
  maps.id = "maps";
  maps.maps = Maps{"'' of rain", {1, 0}, {0, 1}, {1, 2, 3, 4}, {2, 2, 3, 3}};
  const std::vector<Figure*> figures = {&figure, &maps};
  ASSERT_EQ(draw(figures, folder_ / "Jo''s"), "");
  const std::string file = base::text_if_any(folder_ / "Jo''s/a-figure.svg");
  for (const Curve& curve : figure.curves) EXPECT_THAT(file, HasSubstr(curve.name + "<"));
  EXPECT_THAT(maps.svg, HasSubstr("'' of rain<"));
}

TEST_F(Gnuplot, ANameThatIsNotUtf8IsMendedInAFigureButNotInItsPath) {
  Figure figure = example();
  figure.curves = {{"caf\xe9", {{1, 2, 0}, {2, 3, 0}}}};
  Figure* const figures[] = {&figure};
  const std::filesystem::path folder = folder_ / "caf\xe9\t1";
  ASSERT_EQ(draw(figures, folder), "");
  EXPECT_THAT(base::text_if_any(folder / "a-figure.svg"), HasSubstr("caf\uFFFD<"));
}

TEST_F(Gnuplot, NumbersBesideAnAxisAreFewWhateverItsLength) {
  Figure figure = example();
  figure.curves = {{"far apart", {{1e-320, 2}, {1e308, 3}}}};
  EXPECT_LT(script_of(figure, "svg", "f.svg").size(), 20'000u);
}

TEST_F(Gnuplot, EachOfTwentySeriesHasAPairOfColourAndMarkOfItsOwn) {
  Figure figure = example();
  figure.curves.clear();
  for (int i = 0; i < 20; ++i) figure.curves.push_back({"s", {{double(i + 1), 2, 0}}});
  const std::string script = script_of(figure, "svg", "f.svg");
  std::set<std::string> pairs;
  for (std::size_t at = script.find("lc rgb '#", script.find("plot $c0")); at != std::string::npos;
       at = script.find("lc rgb '#", at + 1))
    pairs.insert(script.substr(at, script.find(" ps", at) - at));
  EXPECT_EQ(pairs.size(), 20u);
}

TEST_F(Gnuplot, ConstantPowerIsDrawn) {
  Figure figure = example();
  figure.curves = {{"a", {{1, 0.1, 0}, {3, 0.3 / 3, 0}}}};  // equal but for the last bit
  Figure other = example();
  other.id = "other";
  other.curves = {{"a", {{1, 0.275, 0}, {3, 0.2750001, 0}}}};
  Figure* const figures[] = {&figure, &other};
  EXPECT_EQ(draw(figures, folder_), "");
  EXPECT_NE(figure.svg, "");
}

TEST_F(Gnuplot, ACurveIsInterruptedWhereNothingIsKnown) {
  Figure figure = example();
  figure.log_x = false;
  figure.curves = {
      {.name = "a", .marks = {{1, 2}, {2, 2}, {3, std::nan("")}, {4, 2}, {5, 2}}, .line = true}};
  EXPECT_THAT(script_of(figure, "svg", "f.svg"), HasSubstr("2 2 0\n\n4 2 0"));
}

TEST_F(Gnuplot, AShortLogarithmicAxisHasNumbersToo) {
  Figure figure = example();
  figure.log_x = true;
  figure.curves = {{"a", {{1.73, 1, 0}, {1.81, 2, 0}, {2.17, 3, 0}}}};
  EXPECT_THAT(script_of(figure, "svg", "f.svg"), HasSubstr("set xtics (1.6, 1.8, 2, 2.2, 2.4)"));
}

TEST_F(Gnuplot, DrawsBothFormats) {
  Figure figure = example();
  Figure* const figures[] = {&figure};
  EXPECT_EQ(draw(figures, folder_), "");
  EXPECT_TRUE(figure.svg.starts_with("<svg"));
  EXPECT_GT(std::filesystem::file_size(folder_ / "a-figure.png"), 1000u);
}

TEST_F(Gnuplot, WhereItIsMissingOnlyThePngIsLeftOut) {
  Figure figure = example();
  Figure* const figures[] = {&figure};
  draw(figures, folder_);
  const std::string path = getenv("PATH");
  setenv("PATH", folder_.c_str(), 1);
  const std::string said = draw(figures, folder_);
  setenv("PATH", path.c_str(), 1);
  EXPECT_THAT(said,
              testing::StartsWith("PNG copies of the figures are left out: they need gnuplot"));
  EXPECT_EQ(figure.svg, svg_of(figure));
  EXPECT_EQ(std::filesystem::file_size(folder_ / "a-figure.svg"), figure.svg.size());
  EXPECT_FALSE(std::filesystem::exists(folder_ / "a-figure.png"));
}

TEST_F(Gnuplot, AFigureOfAFormerReportIsNotShown) {
  Figure figure = example();
  Figure* const figures[] = {&figure};
  EXPECT_EQ(draw(figures, folder_), "");
  Figure empty = example(), other = example();
  empty.curves.clear();
  empty.svg.clear();
  other.id = "other";
  Figure* const later[] = {&empty, &other};
  EXPECT_EQ(draw(later, folder_), "");
  EXPECT_EQ(empty.svg, "");
  EXPECT_NE(other.svg, "");
}

/// The folder may have the figure of an earlier page.
TEST_F(Gnuplot, MoreCurvesThanCanBeToldApartAreNoFigure) {
  Figure figure = example();
  Figure* const figures[] = {&figure};
  draw(figures, folder_);
  figure.svg.clear();
  figure.curves = std::vector<Curve>(1000, {"a", {{1, 2, 0}}});
  EXPECT_EQ(draw(figures, folder_), "");
  EXPECT_EQ(figure.svg, "");
}

TEST_F(Gnuplot, WithoutMarksThereIsNoFigure) {
  Figure figure{.id = "empty", .title = "", .x = "", .y = ""};
  Figure* const figures[] = {&figure};
  EXPECT_EQ(draw(figures, folder_), "");
  EXPECT_EQ(figure.svg, "");
}

}  // namespace gnuplot_test
}  // namespace parajoule::report

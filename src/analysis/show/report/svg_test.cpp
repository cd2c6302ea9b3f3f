#include "analysis/show/report/svg.h"

#include <cmath>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::report {
namespace svg_test {

using testing::HasSubstr;
using testing::Not;

Figure line_through(std::vector<Mark> marks) {
  return {.id = "a",
          .title = "T",
          .x = "x",
          .y = "y",
          .curves = {{.name = "a", .marks = std::move(marks), .line = true, .solid = true}}};
}

/// The attribute x of the number below the plot.
std::string place_of(const std::string& number, const std::string& svg) {
  const std::size_t end = svg.find(fmt::format("text-anchor='middle'>{}<", number));
  const std::size_t begin = svg.rfind("<text x='", end) + 9;
  return end == svg.npos ? "none" : svg.substr(begin, svg.find('\'', begin) - begin);
}

TEST(Svg, APointLiesAboveItsNumberOnBothKindsOfAxis) {
  Figure figure = line_through({{1, 5}, {20, 6}, {100, 7}});
  for (const bool logarithmic : {false, true}) {
    figure.log_x = logarithmic;
    const std::string svg = svg_of(figure);
    EXPECT_THAT(svg, HasSubstr(fmt::format("L{} ", place_of("20", svg))));
    const double part = (std::stod(place_of("20", svg)) - 76) / (464 - 76);
    EXPECT_NEAR(part, logarithmic ? std::log(20) / std::log(100) : 0.19, 0.05);
  }
}

TEST(Svg, ACurveIsInterruptedWhereNothingIsKnown) {
  const std::string svg = svg_of(line_through({{1, 2}, {2, 2}, {3, std::nan("")}, {4, 2}, {5, 2}}));
  EXPECT_THAT(svg, testing::ContainsRegex("d='M[0-9. ]+L[0-9. ]+M[0-9. ]+L[0-9. ]+'"));
}

TEST(Svg, NamesStayText) {
  Figure figure = line_through({{1, 2}});
  figure.curves[0].name = figure.x = figure.y = "<script>&\xff\uFFFF";
  figure.stretches = {{1, 1, figure.x}};
  const std::string svg = svg_of(figure);
  EXPECT_THAT(svg, HasSubstr("&lt;script&gt;&amp;"));
  EXPECT_THAT(svg,
              Not(testing::AnyOf(HasSubstr("<script"), HasSubstr("\xff"), HasSubstr("\uFFFF"))));
}

TEST(Svg, ExtremeValuesHaveAPlace) {
  for (const bool logarithmic : {false, true}) {
    Figure figure = line_through({{1e-320, 0.1, 5}, {1e308, 0.3 / 3, INFINITY}});
    figure.curves[0].line = false;
    figure.log_x = figure.log_y = logarithmic;
    const std::string svg = svg_of(figure);
    EXPECT_THAT(svg, Not(testing::AnyOf(HasSubstr("nan"), HasSubstr("inf"))));
    EXPECT_LT(svg.size(), 10'000u);
  }
}

TEST(Svg, LongNumbersOnAnAxisDoNotTouch) {
  Figure figure = line_through({{1e-4, 1}, {5e-4, 2}});
  figure.log_x = true;
  EXPECT_THAT(svg_of(figure), testing::AllOf(HasSubstr(">0.0002<"), HasSubstr(">0.0003<"),
                                             Not(HasSubstr(">0.00025<"))));
}

}  // namespace svg_test
}  // namespace parajoule::report

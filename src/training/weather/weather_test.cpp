#include <array>
#include <cmath>
#include <limits>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "training/testing/made_weather.h"
#include "training/testing/weather_folders.h"
#include "training/weather/npy.h"

namespace parajoule::weather {
namespace weather_test {

using made::Numbers;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr double nan = std::numeric_limits<double>::quiet_NaN();

/// So many steps of 6 h with one value a cell: 100 * step + latitude + longitude / 1000.
void write_part(const std::filesystem::path& path, const std::string& begin, int steps,
                const Numbers& latitudes, const Numbers& longitudes) {
  made::Netcdf file(path);
  Numbers times, values;
  for (int step = 0; step < steps; ++step) {
    times.push_back(6 * step);
    for (const double latitude : latitudes)
      for (const double longitude : longitudes)
        values.push_back(100 * step + latitude + std::fmod(longitude + 360, 360) / 1000);
  }
  file.axis("time", times, "hours since " + begin);
  file.axis("lat", latitudes, "degrees_north");
  file.axis("lon", longitudes, "degrees_east");
  file.variable({.name = "x", .axes = {"time", "lat", "lon"}}, values);
}

TEST_F(WeatherFiles, CoordinatesDecideNotPositions) {
  write_part(folder_ / "a.nc", "2000-01-01", 4, {90, 0, -90}, {0, 90, 180, 270});
  write_part(folder_ / "b.nc", "2000-01-02", 4, {-90, 0, 90}, {-180, -90, 0, 90});
  prepare();
  const auto training = open_series(prepared_.path(), Period::training);
  EXPECT_THAT(training->grid().latitudes, ElementsAre(90, 0, -90));
  EXPECT_THAT(training->grid().longitudes, ElementsAre(0, 90, 180, 270));
  ASSERT_EQ(training->size(), 6);
  const std::vector<float> of_a = read(*training, 1);
  const std::vector<float> of_b = read(*training, 5);
  for (std::size_t i = 0; i < 12; ++i) {
    const double expected = 100 + 90 - 90 * double(i / 4) + 0.09 * double(i % 4);
    EXPECT_NEAR(in_unit(*training, of_a[i]), expected, 1e-3) << i;
    EXPECT_NEAR(in_unit(*training, of_b[i]), expected, 1e-3) << i;
  }
}

TEST_F(WeatherFiles, NamesWithBlanksStandInQuotes) {
  const Numbers latitudes = {90, 0, -90}, longitudes = {0, 90, 180, 270};
  write_part(folder_ / "my own.nc", "2000-01-01", 4, latitudes, longitudes);
  write_part(folder_ / "b.nc", "2000-01-02", 4, latitudes, longitudes);
  const std::string at = folder_.path().string();
  const auto steps = [&](const std::string& files) {
    const base::Settings settings("weather", weather_options(), Options{{"files", files}});
    return check_weather(settings, [](const std::filesystem::path&) {}).timeline.steps;
  };
  EXPECT_EQ(steps(fmt::format("\"{}/my own.nc\" {}/b.nc", at, at)), 8);
  EXPECT_EQ(steps(fmt::format("'{}/my own.nc'", at)), 4);
  EXPECT_EQ(steps(fmt::format("'{}/my o*'", at)), 4);
  EXPECT_THAT(refusal([&] { steps(at + "/my own.nc"); }),
              HasSubstr("/my: no such file; quote names with spaces"));
}

TEST_F(WeatherFiles, WhatIsWrongWithAFileIsSaidOnceWithAWayOut) {
  const Numbers latitudes = {90, 0, -90}, longitudes = {0, 90, 180, 270};
  const auto why = [&] { return refusal([&] { check(); }); };
  made::write(folder_ / "a.nc", "");
  EXPECT_THAT(why(), testing::EndsWith("a.nc: is empty"));
  made::write(folder_ / "a.nc", "\x89HDF\r\n\x1a\n and no more");
  EXPECT_THAT(why(), testing::EndsWith("a.nc: HDF5 cannot open it: it is damaged or cut short"));

  write_part(folder_ / "a.nc", "2000-01-01", 0, latitudes, longitudes);
  const std::string empty = why();
  EXPECT_THAT(empty, HasSubstr("a.nc: its coordinate 'time' has no values"));
  EXPECT_EQ(empty.find("a.nc"), empty.rfind("a.nc")) << empty;

  write_part(folder_ / "a.nc", "2000-01-01", 4, latitudes, longitudes);
  write_part(folder_ / "b.nc", "2000-01-01 06:00", 4, latitudes, longitudes);
  EXPECT_THAT(why(), testing::AllOf(HasSubstr("a.nc also has 2000-01-01 06:00"),
                                    HasSubstr("leave one of them out of `files`")));
  write_part(folder_ / "b.nc", "2000-01-02", 4, {80, 0, -80}, longitudes);
  EXPECT_THAT(why(), testing::AllOf(HasSubstr("lacks latitudes of"), HasSubstr("cdo remapbil,")));
}

TEST_F(WeatherFiles, WhatIsMissingIsCountedForEachVariable) {
  {
    made::Netcdf file(folder_ / "made.nc");
    file.axis("time", {0, 6, 12, 24, 30, 36, 42}, "hours since 2000-01-01");  // 18 h is not there
    file.axis("lat", {1}, "degrees_north");
    file.axis("lon", {0, 1}, "degrees_east");
    const std::vector<std::string> axes = {"time", "lat", "lon"};
    file.variable({.name = "good", .axes = axes}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14});
    file.variable(
        {.name = "gaps", .axes = axes, .attributes = {{"missing_value", Numbers{-9}, NC_FLOAT}}},
        {1, -9, 3, -9, 5, -9, -9, -9, 9, -9, 11, nan, 13, -9});
    file.variable({.name = "flat", .axes = axes}, Numbers(14, 250.0));
  }
  const Weather weather = check();
  EXPECT_EQ(weather.timeline.steps, 8);
  ASSERT_EQ(weather.found.size(), 3u);
  const Surveyed& good = weather.found[0].surveyed;
  EXPECT_EQ(good.absent, 1);
  EXPECT_EQ(good.marked + good.not_a_number, 0);
  EXPECT_EQ(good.values, 10);  // 5 of the first 6 steps
  EXPECT_DOUBLE_EQ(good.mean, 5.5);
  EXPECT_DOUBLE_EQ(good.deviation, std::sqrt(8.25));
  const Surveyed& gaps = weather.found[1].surveyed;
  EXPECT_EQ(gaps.absent, 2);  // that of 24 h has neither value
  EXPECT_EQ(gaps.marked, 5);
  EXPECT_EQ(gaps.not_a_number, 1);
  EXPECT_EQ(weather.found[2].surveyed.deviation, 0);
  EXPECT_THAT(weather.obstacles(), testing::Contains(HasSubstr("flat is 250 everywhere")));
}

/// Two steps of a variable `t` at one level.
void write_level(const std::filesystem::path& path, const std::string& begin, double level,
                 std::size_t members = 1) {
  made::Netcdf file(path);
  file.axis("time", {0, 6, 12, 18}, "hours since " + begin);
  file.axis("level", {level}, "hPa");
  file.dimension("member", members);
  file.axis("lat", {1}, "degrees_north");
  file.axis("lon", {0, 1}, "degrees_east");
  Numbers values;
  for (std::size_t i = 0; i < 8 * members; ++i) values.push_back(level + double(i));
  file.variable({.name = "t", .axes = {"time", "level", "member", "lat", "lon"}}, values);
  if (members > 1)
    file.variable({.name = "u", .axes = {"time", "lat", "lon"}}, {1, 2, 3, 4, 5, 6, 7, 8});
}

TEST_F(WeatherFiles, LevelsOfSeveralFilesAreVariablesOfTheirOwn) {
  write_level(folder_ / "a.nc", "2000-01-01", 850);
  EXPECT_EQ(check().found[0].variable.name, "t");
  write_level(folder_ / "b.nc", "2000-01-01", 500);
  write_level(folder_ / "c.nc", "2000-01-02", 850);
  write_level(folder_ / "d.nc", "2000-01-02", 500);
  const Weather weather = check();
  ASSERT_EQ(weather.found.size(), 2u);
  EXPECT_EQ(weather.found[0].variable.name, "t850");
  EXPECT_EQ(weather.found[1].variable.name, "t500");
  EXPECT_EQ(weather.found[1].surveyed.least, 500);
  EXPECT_THAT(weather.left_out, IsEmpty());
}

TEST_F(WeatherFiles, AVariableOfSeveralValuesAPlaceIsLeftOutAloud) {
  write_level(folder_ / "a.nc", "2000-01-01", 850, 2);
  const Weather weather = check();
  ASSERT_EQ(weather.found.size(), 1u);
  EXPECT_EQ(weather.found[0].variable.name, "u");
  EXPECT_THAT(weather.remarks, testing::Contains(HasSubstr("a.nc is left out: it has 2 values of "
                                                           "'member' at each place")));
  EXPECT_THAT(refusal([&] { check({{"variables", "t"}}); }),
              HasSubstr("choose one: ncks -d member"));
}

TEST_F(WeatherFiles, NoTwoVariablesHaveOneName) {
  write_part(folder_ / "a.nc", "2000-01-01", 4, {90, 0, -90}, {0, 90, 180, 270});
  EXPECT_THROW(check({{"variables", "y=x y=x"}}), base::Error);
}

TEST_F(WeatherFiles, FoldersAreSearchedThroughLinksAndForAnySpelling) {
  const made::Folder other;
  write_part(other / "a.NC", "2000-01-01", 4, {90, 0, -90}, {0, 90, 180, 270});
  std::filesystem::create_symlink(other.path(), folder_ / "linked");
  EXPECT_EQ(check().timeline.steps, 4);
  std::filesystem::create_symlink(folder_.path(), other / "round");
  std::filesystem::create_symlink(other.path(), folder_ / "again");
  EXPECT_EQ(check().timeline.steps, 4);
}

TEST_F(WeatherFiles, ACellWithoutValuesIsMaskedAndAStepThatLacksOneIsLeftOut) {
  Numbers values;
  for (int step = 0; step < 24; ++step)
    for (const double value : {double(step), nan, step == 7 ? nan : double(2 * step)})
      values.push_back(value);
  {
    made::Netcdf file(folder_ / "made.nc");
    Numbers times;
    for (int step = 0; step < 24; ++step) times.push_back(step);
    file.axis("time", times, "days since 2000-02-20");
    file.axis("lat", {1}, "degrees_north");
    file.axis("lon", {0, 1, 2}, "degrees_east");
    file.variable({.name = "x", .axes = {"time", "lat", "lon"}}, values);
  }
  const Weather weather = prepare();
  EXPECT_EQ(weather.found[0].surveyed.not_a_number, 25);
  EXPECT_EQ(weather.found[0].masked, 1);
  EXPECT_THAT(weather.left_out, ElementsAre(7));
  const auto training = open_series(prepared_.path(), Period::training);
  const auto direct = read_series(settings(), Period::training);
  EXPECT_EQ(training->size(), 17);
  EXPECT_EQ(training->starts(1).size(), 15u);
  EXPECT_THAT(training->grid().mask, ElementsAre(1, 0, 1));
  for (std::int64_t i = 0; i < training->size(); ++i) {
    const std::vector<float> state = read(*training, i);
    EXPECT_EQ(state[1], 0);
    EXPECT_NEAR(in_unit(*training, state[0]), double(training->times().steps[std::size_t(i)]),
                1e-4);
    EXPECT_EQ(state, read(*direct, i));
  }
  EXPECT_EQ(direct->grid().climatology, training->grid().climatology);
}

}  // namespace weather_test
}  // namespace parajoule::weather

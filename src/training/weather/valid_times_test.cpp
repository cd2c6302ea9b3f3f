// Forecasts, and ERA5 with its preliminary months.
#include <cmath>
#include <limits>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "training/testing/made_files.h"
#include "training/testing/made_weather.h"
#include "training/weather/field.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {
namespace valid_times_test {

using made::Numbers;
using testing::ElementsAre;
using testing::HasSubstr;

class ValidTimes : public testing::Test {
 protected:
  static void add_plane(made::Netcdf& file) {
    file.axis("latitude", {50}, "degrees_north");
    file.axis("longitude", {0, 90}, "degrees_east");
  }

  static void add_time(made::Netcdf& file, const std::string& name, const Numbers& values,
                       const std::string& unit, const std::string& standard_name) {
    file.dimension(name, values.size());
    file.variable({name, {name}, NC_INT, {{"units", unit}, {"standard_name", standard_name}}},
                  values);
  }

  std::vector<std::string> times() const {
    const Fields fields = netcdf_fields(path_, {});
    EXPECT_EQ(fields.size(), 1U);
    EXPECT_EQ(fields[0]->facts().obstacle, "");
    std::vector<std::string> texts;
    for (const auto time : fields[0]->facts().times) texts.push_back(written(time));
    return texts;
  }

  made::Folder folder_;
  std::filesystem::path path_ = folder_ / "made.nc";
  const std::vector<std::string> axes_ = {"forecast_reference_time", "forecast_period", "latitude",
                                          "longitude"};
};

// The layout of the Climate Data Store: a forecast a day ahead is of the next day.
TEST_F(ValidTimes, OfAForecastAreNotThoseOfItsBeginning) {
  for (const bool told : {true, false}) {
    {
      made::Netcdf file(path_, NC_NETCDF4);
      add_plane(file);
      add_time(file, axes_[0], {0, 6}, "hours since 2024-01-01", axes_[0]);
      add_time(file, axes_[1], {1}, "days", axes_[1]);
      if (told)
        file.variable({"valid_time",
                       {axes_[0], axes_[1]},
                       NC_INT,
                       {{"units", "hours since 2024-01-02"}, {"standard_name", "time"}}},
                      {1, 7});
      file.variable({"t2m", axes_}, {1, 2, 3, 4});
    }
    EXPECT_THAT(times(), told ? ElementsAre("2024-01-02 01:00", "2024-01-02 07:00")
                              : ElementsAre("2024-01-02 00:00", "2024-01-02 06:00"));
  }
}

TEST_F(ValidTimes, OfOneForecastAreItsSteps) {
  {
    made::Netcdf file(path_);
    add_plane(file);
    add_time(file, axes_[0], {0}, "hours since 2024-01-01", axes_[0]);
    add_time(file, axes_[1], {6, 12, 18}, "hours", axes_[1]);
    file.variable({"t2m", axes_}, {1, 2, 3, 4, 5, 6});
  }
  EXPECT_THAT(times(), ElementsAre("2024-01-01 06:00", "2024-01-01 12:00", "2024-01-01 18:00"));
  std::vector<float> values(2);
  netcdf_fields(path_, {})[0]->read(1, values);
  EXPECT_THAT(values, ElementsAre(3, 4));
}

TEST_F(ValidTimes, OfSeveralForecastsWithSeveralStepsMustBeChosen) {
  {
    made::Netcdf file(path_);
    add_plane(file);
    add_time(file, axes_[0], {0, 6}, "hours since 2024-01-01", axes_[0]);
    add_time(file, axes_[1], {6, 12}, "hours", axes_[1]);
    file.variable({"t2m", axes_}, Numbers(8, 1.0));
  }
  EXPECT_THAT(netcdf_fields(path_, {})[0]->facts().obstacle,
              HasSubstr("2 forecasts of 2 steps each; choose one of the steps: ncks -d "
                        "forecast_period,0"));
}

// The layout of cfgrib: `time` is when the forecast began.
TEST_F(ValidTimes, StandBesideTheTimeThatAForecastBegan) {
  {
    made::Netcdf file(path_);
    add_plane(file);
    add_time(file, "time", {0, 6}, "hours since 2024-01-01", "forecast_reference_time");
    file.variable({"valid_time", {"time"}, NC_INT, {{"units", "hours since 2024-01-01"}}}, {3, 9});
    file.variable({"t2m", {"time", "latitude", "longitude"}}, {1, 2, 3, 4});
  }
  EXPECT_THAT(times(), ElementsAre("2024-01-01 03:00", "2024-01-01 09:00"));
}

// ERA5 with its last months: final values under 1, preliminary ones under 5, the other missing.
// Some files have a mark for what is missing, others no number.
class PreliminaryValues : public ValidTimes, public testing::WithParamInterface<double> {};

TEST_P(PreliminaryValues, FollowTheFinalOnes) {
  const double none = GetParam();
  const made::Netcdf::Variable marked{"t2m",
                                      {"time", "expver", "latitude", "longitude"},
                                      NC_SHORT,
                                      {{"_FillValue", Numbers{none}, NC_SHORT}}};
  const made::Netcdf::Variable unmarked{"t2m", marked.axes};
  for (const Numbers& versions : {Numbers{1, 5}, Numbers{5, 1}}) {
    const Numbers final = {10, 11, none, none}, preliminary = {none, 99, 12, 13};
    const Numbers& first = versions[0] == 1 ? final : preliminary;
    const Numbers& second = versions[0] == 1 ? preliminary : final;
    {
      made::Netcdf file(path_);
      add_plane(file);
      file.axis("time", {0, 6}, "hours since 2024-01-01");
      file.axis("expver", versions);
      Numbers values;
      for (const std::size_t time : {std::size_t(0), std::size_t(2)})
        for (const Numbers* version : {&first, &second})
          values.insert(values.end(), {(*version)[time], (*version)[time + 1]});
      file.variable(std::isnan(none) ? unmarked : marked, values);
    }
    EXPECT_EQ(times().size(), 2U);
    const Fields fields = netcdf_fields(path_, {});
    std::vector<float> values(2);
    EXPECT_EQ(fields[0]->read(0, values), 0);
    EXPECT_THAT(values, ElementsAre(10, 11));
    EXPECT_EQ(fields[0]->read(1, values), 0);
    EXPECT_THAT(values, ElementsAre(12, 13));
  }
}

INSTANTIATE_TEST_SUITE_P(Missing, PreliminaryValues,
                         testing::Values(-32767, std::numeric_limits<double>::quiet_NaN()));

}  // namespace valid_times_test
}  // namespace parajoule::weather

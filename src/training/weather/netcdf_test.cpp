#include <cmath>
#include <limits>
#include <numbers>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/made_files.h"
#include "training/testing/made_weather.h"
#include "training/weather/field.h"

namespace parajoule::weather {
namespace netcdf_test {

using made::Numbers;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsNan;

constexpr const char* hours = "hours since 2000-02-28 12:00";

class NetcdfReader : public testing::Test {
 protected:
  /// With a time, one latitude and three longitudes.
  static void add_axes(made::Netcdf& file, const std::string& time_unit = hours) {
    file.axis("time", {0, 6}, time_unit);
    file.axis("lat", {10}, "degrees_north");
    file.axis("lon", {0, 1, 2}, "degrees_east");
  }

  /// The only field of the file, at its second time.
  std::vector<float> second(std::int64_t missing) const {
    const Fields fields = netcdf_fields(path_, {});
    EXPECT_EQ(fields.size(), 1u);
    std::vector<float> values(3);
    EXPECT_EQ(fields[0]->read(1, values), missing);
    return values;
  }

  std::string refusal(const Untold& untold = {}) const {
    try {
      netcdf_fields(path_, untold);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::input);
      EXPECT_THAT(error.what(), HasSubstr(path_.string()));
      return error.what();
    }
    return "it was read";
  }

  made::Folder folder_;
  std::filesystem::path path_ = folder_ / "made.nc";
  const std::vector<std::string> axes_ = {"time", "lat", "lon"};
};

TEST_F(NetcdfReader, EachFormatIsUnpackedAndItsMarksAreMissing) {
  for (const int format : {0, NC_64BIT_OFFSET, NC_64BIT_DATA, NC_NETCDF4}) {
    {
      made::Netcdf file(path_, format);
      add_axes(file);
      file.variable({.name = "t2m",
                     .axes = axes_,
                     .type = NC_SHORT,
                     .attributes = {{"units", "K"},
                                    {"scale_factor", Numbers{0.5}},
                                    {"add_offset", Numbers{250}},
                                    {"_FillValue", Numbers{-32767}, NC_SHORT},
                                    {"missing_value", Numbers{-1}, NC_SHORT}}},
                    {0, 0, 0, 40, -32767, -1});
    }
    EXPECT_THAT(second(2), ElementsAre(270, IsNan(), IsNan())) << format;
  }
  const Fields fields = netcdf_fields(path_, {});
  EXPECT_EQ(fields[0]->facts().name, "t2m");
  EXPECT_EQ(fields[0]->facts().unit, "K");
  EXPECT_EQ(fields[0]->facts().times[1] - fields[0]->facts().times[0], std::chrono::hours(6));
}

TEST_F(NetcdfReader, AMarkWrittenInDoubleIsFoundInFloat) {
  {
    made::Netcdf file(path_);
    add_axes(file);
    file.variable({"x", axes_, NC_FLOAT, {{"missing_value", Numbers{1e20}}}},
                  {0, 0, 0, 1e20, 5, 1e19});
  }
  EXPECT_THAT(second(1), ElementsAre(IsNan(), 5, float(1e19)));
}

TEST_F(NetcdfReader, NoNumberMayBeTheMark) {
  constexpr double nan = std::numeric_limits<double>::quiet_NaN();
  {
    made::Netcdf file(path_, NC_NETCDF4);
    add_axes(file);
    file.variable({"x", axes_, NC_FLOAT, {{"_FillValue", Numbers{nan}, NC_FLOAT}}},
                  {0, 0, 0, nan, 5, 6});
  }
  EXPECT_THAT(second(1), ElementsAre(IsNan(), 5, 6));
}

TEST_F(NetcdfReader, WhatIsOutsideOfTheValidRangeIsMissing) {
  {
    made::Netcdf file(path_);
    add_axes(file);
    file.variable({"x", axes_, NC_FLOAT, {{"valid_range", Numbers{0, 100}, NC_FLOAT}}},
                  {0, 0, 0, -1, 100, 101});
  }
  EXPECT_THAT(second(2), ElementsAre(IsNan(), 100, IsNan()));
}

TEST_F(NetcdfReader, BytesMeantAsPositiveAre) {
  {
    made::Netcdf file(path_);
    add_axes(file);
    file.variable(
        {"x", axes_, NC_BYTE, {{"_Unsigned", "true"}, {"_FillValue", Numbers{-1}, NC_BYTE}}},
        {0, 0, 0, -2, 100, -1});
  }
  EXPECT_THAT(second(1), ElementsAre(254, 100, IsNan()));
}

TEST_F(NetcdfReader, WhatWasNeverWrittenIsMissing) {
  {
    made::Netcdf file(path_);
    add_axes(file);
    file.variable({"x", axes_}, {});
  }
  EXPECT_THAT(second(3), ElementsAre(IsNan(), IsNan(), IsNan()));
}

TEST_F(NetcdfReader, UnitsSayWhichDimensionIsWhichAndLevelsBecomeNames) {
  {
    made::Netcdf file(path_, NC_NETCDF4);
    file.axis("x", {0, 90, 180}, "degrees_east");
    file.axis("p", {50000, 85000}, "Pa");
    file.axis("y", {10, -10}, "degrees_north");
    file.dimension("member", 1);
    file.axis("t", {0}, hours);
    Numbers values;
    for (int i = 0; i < 12; ++i) values.push_back(i);
    file.variable({"z", {"x", "p", "member", "y", "t"}}, values);
    file.variable({"orography", {"y", "x"}}, {0, 0, 0, 0, 0, 0});
  }
  const Fields fields = netcdf_fields(path_, {});
  ASSERT_EQ(fields.size(), 2u);
  EXPECT_EQ(fields[0]->facts().name, "z");
  EXPECT_EQ(fields[0]->facts().level, "500");
  EXPECT_EQ(fields[1]->facts().level, "850");
  std::vector<float> values(6);
  fields[1]->read(0, values);  // value = (x * 2 + p) * 2 + y
  EXPECT_THAT(values, ElementsAre(2, 6, 10, 3, 7, 11));
}

TEST_F(NetcdfReader, TimesWithoutAUnitMustBeTold) {
  {
    made::Netcdf file(path_);
    add_axes(file, "");
    file.variable({"x", axes_}, {1, 2, 3, 4, 5, 6});
  }
  EXPECT_THAT(refusal(), HasSubstr("--set time_unit='hours since"));
  const Fields fields = netcdf_fields(path_, {.time_unit = "days since 2001-01-01"});
  EXPECT_EQ(fields[0]->facts().times[1], std::chrono::sys_days(std::chrono::year(2001) / 1 / 7));
}

// The library would give zeros.
TEST_F(NetcdfReader, AFileThatIsCutShortIsRefused) {
  Numbers times, values;
  for (int i = 0; i < 2000; ++i) {
    times.push_back(6 * i);
    values.insert(values.end(), {1.0 * i, 2.0 * i, 3.0 * i});
  }
  for (const int format : {0, NC_64BIT_OFFSET, NC_64BIT_DATA, NC_NETCDF4}) {
    for (const bool grows : {false, true}) {
      {
        made::Netcdf file(path_, format);
        grows ? file.records("time", times, hours) : file.axis("time", times, hours);
        file.axis("lat", {10}, "degrees_north");
        file.axis("lon", {0, 1, 2}, "degrees_east");
        file.variable({"x", axes_}, values);
      }
      EXPECT_THAT(second(0), ElementsAre(1, 2, 3)) << format;
      const auto size = std::filesystem::file_size(path_);
      // The library may leave up to a page of nothing at the end.
      for (const auto cut : {size - 4100, size / 2, std::uintmax_t(60)}) {
        std::filesystem::resize_file(path_, cut);
        EXPECT_THAT(refusal(), testing::AnyOf(HasSubstr("cut short"), HasSubstr("not a valid")))
            << format << " " << cut;
      }
    }
  }
}

TEST_F(NetcdfReader, WhatHoldsNoWeatherIsRefused) {
  {
    made::Netcdf file(path_);
    file.axis("lat", {10}, "degrees_north");
    file.variable({"x", {"lat"}}, {1});
  }
  EXPECT_THAT(refusal(), HasSubstr("no variable with time, latitude and longitude"));
  made::write(path_, "CDF\1 and nothing of use");
  EXPECT_THAT(refusal(), HasSubstr("is not a valid NetCDF file"));
}

TEST_F(NetcdfReader, CoordinatesAreUnpackedAsValuesAre) {
  {
    made::Netcdf file(path_);
    file.axis("lon", {0, std::numbers::pi}, "radians");
    for (const char* name : {"lat", "time"}) file.dimension(name, 2);
    const std::vector<made::Attribute> packed = {{"scale_factor", Numbers{0.5}},
                                                 {"add_offset", Numbers{10}}};
    for (const auto& [name, unit] : {std::pair("lat", "degrees_north"), {"time", hours}}) {
      std::vector<made::Attribute> attributes = packed;
      attributes.push_back({"units", unit});
      file.variable({.name = name, .axes = {name}, .type = NC_SHORT, .attributes = attributes},
                    {4, 16});
    }
    file.variable({"t", {"time", "lat", "lon"}}, Numbers(8, 1.0));
  }
  const Fields fields = netcdf_fields(path_, {});
  ASSERT_EQ(fields.size(), 1u);
  EXPECT_THAT(fields[0]->facts().latitudes, ElementsAre(12, 18));
  EXPECT_THAT(fields[0]->facts().longitudes, ElementsAre(0, 180));
  EXPECT_EQ(fields[0]->facts().times[1] - fields[0]->facts().times[0], std::chrono::hours(6));
}

}  // namespace netcdf_test
}  // namespace parajoule::weather

// Weather in the layout of FourCastNet, and what was made ready of it.

#include <array>
#include <csignal>

#include <gmock/gmock.h>
#include <sys/resource.h>

#include "training/testing/made_weather.h"
#include "training/testing/weather_folders.h"
#include "training/weather/npy.h"
#include "training/weather/series_index.h"

namespace parajoule::weather {
namespace years_test {

using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

/// A file each, whose values count the steps of all years.
class Years : public WeatherFiles {
 protected:
  void write(int year, std::size_t steps, std::size_t before, bool chunked = false) const {
    made::write(folder_ / (std::to_string(year) + ".h5"),
                {.steps = steps, .chunked = chunked, .value = [&](auto step, auto, auto cell) {
                   return float(before + step) + float(cell) / 100;
                 }});
  }
};

TEST_F(Years, FollowEachOtherAlsoWhereOneIsALeapYear) {
  for (const bool chunked : {false, true}) {
    write(1999, 1460, 0, chunked);
    write(2000, 1464, 1460, chunked);
    write(2001, 1460, 2924, chunked);
    const std::string states = chunked ? "were copied" : "stay in their files";
    const Weather weather = prepare({{"validation_from", "2001"}});
    EXPECT_THAT(weather.left_out, IsEmpty());
    EXPECT_THAT(weather.remarks.back(), HasSubstr(states));
    const auto training = open_series(prepared_.path(), Period::training);
    ASSERT_EQ(training->size(), 2924);
    const std::vector<std::int64_t> pairs = training->starts(1);
    ASSERT_EQ(pairs.size(), 2923u);
    for (const std::int64_t first : {0, 1458, 1459, 1460, 2922}) {
      // The next state is that of 6 h later, never the same again.
      EXPECT_NEAR(in_unit(*training, read(*training, pairs[std::size_t(first)])[0]), first, 0.01);
      EXPECT_NEAR(in_unit(*training, read(*training, pairs[std::size_t(first)] + 1)[0]), first + 1,
                  0.01);
    }
    EXPECT_EQ(training->times().times[1460],
              std::chrono::sys_days(std::chrono::year(2000) / 1 / 1));
    const auto validation = open_series(prepared_.path(), Period::validation);
    EXPECT_EQ(validation->size(), 1460);
    EXPECT_EQ(validation->times().times.front(),
              std::chrono::sys_days(std::chrono::year(2001) / 1 / 1));
    std::filesystem::remove_all(prepared_.path());
  }
}

TEST_F(Years, StepsThatNobodyHasWrittenAreMissing) {
  made::write(
      folder_ / "1999.h5",
      {.steps = 20, .chunked = true, .unwritten = 6, .value = [](auto step, auto, auto cell) {
         return float(step * cell);  // once wholly 0, and often 0
       }});
  const Weather weather = check();
  EXPECT_THAT(weather.left_out, ElementsAre(0, 14, 15, 16, 17, 18, 19));
  EXPECT_EQ(weather.found[0].surveyed.absent, 7);
}

TEST_F(Years, AMissingOneIsAGapThatNoPairCrosses) {
  write(1999, 1460, 0);
  write(2001, 1460, 0);
  prepare({{"validation_from", "2001-12-01"}});
  const auto training = open_series(prepared_.path(), Period::training);
  EXPECT_EQ(training->size(), 1460 + 334 * 4);
  EXPECT_EQ(training->starts(1).size(), std::size_t(training->size()) - 2);
}

TEST_F(Years, StatisticsAreOfTheTrainingPeriodAlone) {
  write(1999, 1460, 0);
  write(2000, 1464, 100'000);
  const Weather weather = prepare({{"validation_from", "2000"}});
  EXPECT_NEAR(weather.found[0].surveyed.mean, 1459 / 2.0 + 0.055, 1e-3);
  EXPECT_EQ(weather.found[0].surveyed.least, 0);
  EXPECT_NEAR(weather.found[0].surveyed.most, 1459.11, 1e-3);
}

TEST_F(Years, StatisticsOfOthersAreTakenIfAsked) {
  made::write(folder_ / "1999.h5",
              {.steps = 8, .channels = 3, .value = [](auto step, auto c, auto) {
                 return float(step + 100 * c);
               }});
  const std::vector<std::int64_t> shape = {1, 3, 1, 1};
  write_npy(folder_ / "global_means.npy", shape, std::vector<float>{1, 2, 3});
  write_npy(folder_ / "global_stds.npy", shape, std::vector<float>{4, 5, 6});
  const Options options = {{"variables", "b=channel1"}, {"statistics", folder_.path().string()}};
  prepare(options);
  const auto training = open_series(prepared_.path(), Period::training);
  EXPECT_EQ(training->grid().variables[0].mean, 2);
  EXPECT_THAT(read(*training, 3), Each(testing::FloatEq((103 - 2) / 5.0f)));
  // A map has values enough, of something else.
  for (const auto& other : {std::vector<std::int64_t>{3, 3, 4}, std::vector<std::int64_t>{1, 4}}) {
    const std::size_t values = std::size_t(other.size() == 2 ? 4 : 36);
    write_npy(folder_ / "global_means.npy", other, std::vector<float>(values, 1));
    std::filesystem::remove_all(prepared_.path());
    EXPECT_THAT(refusal([&] { prepare(options); }), HasSubstr("the data have 3 channels"));
  }
}

TEST_F(Years, ARowIsCutOffOnlyIfAskedAndTold) {
  write(1999, 1460, 0);
  EXPECT_EQ(prepare().latitudes.size(), 3u);
  std::filesystem::remove_all(prepared_.path());
  const Weather weather = prepare({{"multiple", std::int64_t(2)}});
  EXPECT_THAT(weather.latitudes, ElementsAre(90, 0));
  EXPECT_THAT(weather.remarks, testing::Contains(HasSubstr("latitude -90")));
  EXPECT_THAT(read(*open_series(prepared_.path(), Period::training), 0), testing::SizeIs(8));
}

TEST_F(Years, AFileThatChangedSinceIsRefused) {
  write(1999, 1460, 0);
  prepare();
  const auto file = folder_ / "1999.h5";
  const auto open = [&] { open_series(prepared_.path(), Period::training); };
  EXPECT_EQ(refusal(open), "");
  const auto time = std::filesystem::last_write_time(file);
  std::filesystem::last_write_time(file, time + std::chrono::nanoseconds(1));
  const std::string why = refusal(open);
  EXPECT_THAT(why, HasSubstr("1999.h5: has changed since"));
  // What the message says helps with a copy.
  ASSERT_EQ(std::system(why.substr(why.find("touch -d")).c_str()), 0);
  EXPECT_EQ(refusal(open), "");
  std::filesystem::resize_file(file, 5000);
  EXPECT_THAT(refusal(open), HasSubstr("1999.h5: has 5000 bytes, but had"));
}

/// What this process has used at most, in kB.
long peak() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_maxrss;
}

/// 2 GiB of zeros in states of 4 MiB.
void write_much(const std::filesystem::path& folder) {
  constexpr std::int64_t side = 1024, states = 512, state = side * side * sizeof(float);
  SeriesIndex index{.begin = std::chrono::sys_days(std::chrono::year(2000) / 1 / 1),
                    .interval = {.span = std::chrono::hours(6)},
                    .variables = {{.name = "x", .unit = ""}},
                    .state_bytes = state,
                    .planes = {0},
                    .files = {{.path = "states", .bytes = state * states}},
                    .runs = {{.states = states}}};
  for (int i = 0; i < side; ++i) {
    index.latitudes.push_back(80 - 0.1 * i);
    index.longitudes.push_back(0.1 * i);
  }
  made::write(folder / series_index_name, written(index));
  made::write(folder / "states", "");
  std::filesystem::resize_file(folder / "states", state * states);
  const std::vector<float> ones(side * side, 1);
  for (const char* name : {"mask.npy", "climatology.npy"})
    write_npy(folder / name, std::array{std::int64_t(1), side, side}, ones);
}

TEST(PreparedWeather, TakesMemoryForWhatIsReadAlone) {
  const made::Folder folder;
  write_much(folder.path());
  const std::string grown = base::isolated([&](const base::NowReading&) {
    const long before = peak();
    const auto series = open_series(folder.path(), Period::training);
    std::vector<float> state(series->shape().count());
    for (std::int64_t i = 0; i < series->size(); i += 4) series->read(i, state);
    return std::to_string(peak() - before);
  });
  EXPECT_LT(std::stol(grown), 100'000);  // kB, of 2 000 000
}

TEST(PreparedWeather, ADeadReaderIsAnErrorThatNamesTheFile) {
  try {
    base::isolated([](const base::NowReading& reading) -> std::string {
      reading("broken.nc");
      std::raise(SIGSEGV);
      return "";
    });
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    EXPECT_THAT(error.what(),
                HasSubstr("broken.nc: is damaged: the library for its format crashed"));
  }
}

}  // namespace years_test
}  // namespace parajoule::weather

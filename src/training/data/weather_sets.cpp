// Weather: what `parajoule data prepare weather` has made ready, and two small real sets of
// Debian's that are read as they are.

#include "training/data/following.h"
#include "training/data/sets.h"
#include "training/weather/packaged_weather.h"
#include "training/weather/series.h"

namespace parajoule::data {

namespace {

using Open = std::unique_ptr<weather::Series> (*)(const std::filesystem::path& folder,
                                                  weather::Period period);

template <Open open>
std::unique_ptr<Dataset> following(const base::Settings& settings, Split split) {
  constexpr weather::Period periods[] = {weather::Period::training, weather::Period::validation,
                                         weather::Period::test};
  return std::make_unique<Following>(open(settings.word("folder"), periods[std::size_t(split)]),
                                     settings.whole("ahead"));
}

std::vector<base::Option> weather_options(std::string_view folder, std::string_view help) {
  return {
      {.name = "folder", .kind = base::Option::Kind::word, .fallback = folder, .help = help},
      {.name = "ahead",
       .kind = base::Option::Kind::whole,
       .fallback = "1",
       .help =
           "forecast steps, each starting from the previous forecast: 1 to train, 2 to fine-tune",
       .least = 1,
       .most = 100}};
}

}  // namespace

Kind weather() {
  return {
      .name = "weather",
      .summary = "series of weather states made by `parajoule data prepare weather`",
      .options = weather_options("weather", "folder that `parajoule data prepare weather` wrote"),
      .open = following<weather::open_series>};
}

Kind storm() {
  return {.name = "storm",
          .summary = "snow storm of January 1996 over North America: 6 variables every 6 hours",
          .options = weather_options(weather::storm_folder, "folder of the files of libncarg-data"),
          .open = following<weather::open_storm>};
}

Kind navy_winds() {
  return {.name = "navy_winds",
          .summary = "global winds at sea level, 132 monthly means from 1982 on (FNOC)",
          .options =
              weather_options(weather::navy_winds_folder, "folder of the files of ferret-datasets"),
          .open = following<weather::open_navy_winds>};
}

}  // namespace parajoule::data

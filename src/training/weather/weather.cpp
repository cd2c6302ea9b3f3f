#include "training/weather/weather.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/shape.h"
#include "base/text.h"
#include "training/weather/joined.h"
#include "training/weather/npy.h"
#include "training/weather/positioned_file.h"
#include "training/weather/series_index.h"
#include "training/weather/standard.h"
#include "training/weather/time_text.h"
#include "training/weather/weather_files.h"

namespace parajoule::weather {
namespace {

namespace fs = std::filesystem;

// All values of files of weather, looked at once in the order of their times.

/// Where validation and test begin, as steps.
struct Periods {
  std::int64_t validation = 0;
  std::int64_t test = 0;
  Period of(std::int64_t step) const {
    if (step < validation) return Period::training;
    return step < test ? Period::validation : Period::test;
  }
};

/// The first step that is not before the time in `text`.
std::int64_t step_from(const Timeline& timeline, std::string_view key, std::string_view text) {
  const auto time = time_in(text);
  if (!time)
    throw base::Error(base::Fault::usage,
                      fmt::format("weather.{} = {}: must be a time like 2016-01-01 00:00", key,
                                  base::shown(text)));
  std::int64_t step = 0;
  while (step < timeline.steps && after(timeline.begin, timeline.interval, step) < *time) ++step;
  return step;
}

Periods periods_of(const Timeline& timeline, const base::Settings& settings) {
  const std::string& validation = settings.word("validation_from");
  const std::string& test = settings.word("test_from");
  Periods periods{.validation = timeline.steps, .test = timeline.steps};
  if (!test.empty()) periods.test = step_from(timeline, "test_from", test);
  periods.validation = validation.empty() ? periods.test - periods.test / 4
                                          : step_from(timeline, "validation_from", validation);
  if (periods.validation > 0 && periods.validation < periods.test) return periods;
  throw base::Error(
      base::Fault::usage,
      fmt::format("weather.validation_from leaves {} steps for training and {} for validation; the "
                  "data cover {} to {}",
                  std::min(periods.validation, periods.test),
                  std::max<std::int64_t>(periods.test - periods.validation, 0),
                  written(timeline.begin),
                  written(after(timeline.begin, timeline.interval, timeline.steps - 1))));
}

class Tour {
 public:
  /// `settings` are those of weather_options(). Throws Error{usage} for them, Error{input} that
  /// names the file.
  Tour(const base::Settings& settings, base::NowReading reading)
      : reading_(std::move(reading)),
        joined_(weather_fields(settings.word("files"), {.time_unit = settings.word("time_unit")},
                               reading_),
                {.variables = settings.word("variables"), .multiple = settings.whole("multiple")}),
        periods_(periods_of(joined_.timeline(), settings)),
        survey_(joined_.shape(), joined_.timeline().steps),
        plane_(joined_.latitudes().size() * joined_.longitudes().size()) {}

  const Joined& joined() const { return joined_; }
  const Periods& periods() const { return periods_; }

  /// Given each plane (H,W) as it was read, in the unit of its variable.
  using Taking =
      std::function<void(std::int64_t step, std::size_t variable, std::span<const float>)>;

  void go(const Taking& taking = [](std::int64_t, std::size_t, std::span<const float>) {}) {
    for (std::int64_t step = 0; step < joined_.timeline().steps; ++step)
      for (std::size_t v = 0; v < joined_.variables().size(); ++v) {
        const std::int64_t marked = read(step, v);
        const bool training = periods_.of(step) == Period::training;
        survey_.add({.step = step, .variable = v, .training = training, .marked = marked}, plane_);
        taking(step, v, plane_);
      }
    mask_ = survey_.mask();
    const bool masked = std::ranges::find(mask_, 0) != mask_.end();
    for (std::int64_t step = 0; step < joined_.timeline().steps; ++step)
      used_.push_back(survey_.complete(step) ||
                      (masked && !survey_.absent(step) && has_all_others(step)));
  }

  /// What was found on the way.
  const Survey& survey() const { return survey_; }
  const std::vector<float>& mask() const { return mask_; }
  /// By step: whether it has all values but those of masked cells.
  const std::vector<bool>& used() const { return used_; }

 private:
  std::int64_t read(std::int64_t step, std::size_t variable) {
    if (joined_.has(step, variable)) reading_(joined_.file(step, variable));
    return joined_.read(step, variable, plane_);
  }

  /// Reads a step again, which lacks some values: whether only masked cells do.
  bool has_all_others(std::int64_t step) {
    for (std::size_t v = 0; v < joined_.variables().size(); ++v) {
      read(step, v);
      const float* const mask = mask_.data() + v * plane_.size();
      for (std::size_t i = 0; i < plane_.size(); ++i)
        if (mask[i] != 0 && std::isnan(plane_[i])) return false;
    }
    return true;
  }

  base::NowReading reading_;
  Joined joined_;
  Periods periods_;
  Survey survey_;
  std::vector<float> plane_;
  std::vector<float> mask_;
  std::vector<bool> used_;
};

// Where in which file the states of a series lie.

struct Layout {
  struct Place {
    std::optional<std::size_t> file = {};  ///< of `files`; none: some variable is not there
    std::int64_t offset = 0;
  };
  std::vector<SeriesIndex::File> files = {};
  std::vector<Place> places = {};  ///< by step
  std::int64_t state_bytes = 0;
  std::vector<std::int64_t> planes = {};
};

bool is_whole(const Joined& joined, std::int64_t step) {
  for (std::size_t v = 0; v < joined.variables().size(); ++v)
    if (!joined.has(step, v)) return false;
  return true;
}

std::size_t number_of(std::vector<SeriesIndex::File>& files, const std::filesystem::path& path) {
  const std::string name = std::filesystem::absolute(path).lexically_normal().string();
  // Steps come in the order of the files.
  if (files.empty() || files.back().path != name) {
    const PositionedFile file(path, PositionedFile::For::reading);
    files.push_back({.path = name, .bytes = file.size(), .changed = file.changed()});
  }
  return files.size() - 1;
}

/// Of files that hold all values already as training reads them; nothing if one does not.
std::optional<Layout> layout_in_place(const Joined& joined) {
  Layout layout{.places = std::vector<Layout::Place>(std::size_t(joined.timeline().steps))};
  for (std::int64_t step = 0; step < joined.timeline().steps; ++step) {
    if (!is_whole(joined, step)) continue;
    std::optional<Joined::Place> place = joined.place(step);
    if (!place) return std::nullopt;
    const std::int64_t first = std::ranges::min(place->planes);
    for (std::int64_t& plane : place->planes) plane -= first;
    if (!layout.planes.empty() && layout.planes != place->planes) return std::nullopt;
    layout.planes = place->planes;
    const std::size_t file = number_of(layout.files, place->file);
    layout.places[std::size_t(step)] = {file, first};
    const Layout::Place before = step > 0 ? layout.places[std::size_t(step - 1)] : Layout::Place{};
    if (before.file != file) continue;
    const std::int64_t apart = first - before.offset;
    if (layout.state_bytes != 0 && layout.state_bytes != apart) return std::nullopt;
    layout.state_bytes = apart;
  }
  const std::int64_t plane =
      joined.shape().height * joined.shape().width * std::int64_t(sizeof(float));
  const bool apart =
      !layout.planes.empty() && layout.state_bytes >= std::ranges::max(layout.planes) + plane;
  return apart ? std::optional(layout) : std::nullopt;
}

/// Of one file `name`, to be written, whose first state begins at `begin`.
Layout layout_of_copy(const Joined& joined, const std::string& name, std::int64_t begin) {
  const base::Shape shape = joined.shape();
  const std::int64_t plane = shape.height * shape.width * std::int64_t(sizeof(float));
  Layout layout{.files = {{.path = name, .bytes = begin}},
                .places = std::vector<Layout::Place>(std::size_t(joined.timeline().steps)),
                .state_bytes = plane * shape.channels,
                .planes = {}};
  for (std::int64_t v = 0; v < shape.channels; ++v) layout.planes.push_back(v * plane);
  std::int64_t& end = layout.files[0].bytes;
  for (std::int64_t step = 0; step < joined.timeline().steps; ++step) {
    if (!is_whole(joined, step)) continue;
    layout.places[std::size_t(step)] = {0, end};
    end += layout.state_bytes;
  }
  return layout;
}

/// `index` with files, planes and runs: of the steps that are `used`.
void set_runs(SeriesIndex& index, const Layout& layout, const std::vector<bool>& used,
              const std::function<Period(std::int64_t)>& period_of) {
  index.files = layout.files;
  index.planes = layout.planes;
  index.state_bytes = layout.state_bytes;
  for (std::int64_t step = 0; step < std::int64_t(used.size()); ++step) {
    if (!used[std::size_t(step)]) continue;
    const Layout::Place place = layout.places[std::size_t(step)];
    const Period period = period_of(step);
    SeriesIndex::Run* const last = index.runs.empty() ? nullptr : &index.runs.back();
    if (last && last->period == period && last->file == *place.file &&
        last->step + last->states == step &&
        last->offset + last->states * layout.state_bytes == place.offset)
      ++last->states;
    else
      index.runs.push_back({period, *place.file, place.offset, step, 1});
  }
}

constexpr std::string_view states_name = "states.npy";

/// What `read_series` holds in memory at most.
constexpr std::size_t most_in_memory = std::size_t(1) << 30;

Weather::Part part_of(const Tour& tour, Period period) {
  Weather::Part part{.period = period};
  bool before = false;
  for (std::size_t step = 0; step < tour.used().size(); ++step) {
    const bool here = tour.used()[step] && tour.periods().of(std::int64_t(step)) == period;
    part.states += here ? 1 : 0;
    part.pairs += here && before ? 1 : 0;
    before = here;
  }
  return part;
}

Weather weather_of(const Tour& tour) {
  const Joined& joined = tour.joined();
  Weather weather{.latitudes = joined.latitudes(),
                  .longitudes = joined.longitudes(),
                  .timeline = joined.timeline(),
                  .remarks = joined.remarks()};
  const std::size_t cells = weather.latitudes.size() * weather.longitudes.size();
  for (std::size_t v = 0; v < joined.variables().size(); ++v) {
    Weather::Found found{.variable = joined.variables()[v], .surveyed = tour.survey().of(v)};
    found.variable.mean = found.surveyed.mean;
    found.variable.deviation = found.surveyed.deviation;
    const auto mask = std::span(tour.mask()).subspan(v * cells, cells);
    found.masked = std::ranges::count(mask, 0.0f);
    weather.found.push_back(std::move(found));
  }
  for (std::size_t step = 0; step < tour.used().size(); ++step)
    if (!tour.used()[step]) weather.left_out.push_back(std::int64_t(step));
  for (const Period period : {Period::training, Period::validation, Period::test})
    weather.parts.push_back(part_of(tour, period));
  return weather;
}

/// One value a channel, as (C) or (1,C,1,1).
std::vector<float> statistics_in(const fs::path& path, std::size_t channels) {
  NpyArray array = read_npy(path);
  const bool of_channels =
      !array.shape.empty() && std::ranges::max(array.shape) == std::int64_t(array.values.size());
  // Published with 21 values, for data that are published with 20 or 21 channels.
  const bool published = channels == 20 && array.values.size() == 21;
  if (!of_channels || (array.values.size() != channels && !published))
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: has values ({}), but the data have {} channels: one per channel is needed",
                    path.string(), fmt::join(array.shape, ", "), channels));
  return std::move(array.values);
}

/// Puts mean and deviation as others have found them in place of ours.
void take_statistics(Weather& weather, const Joined& joined, const fs::path& folder) {
  std::vector<std::size_t> channels;
  for (std::size_t v = 0; v < weather.found.size(); ++v) {
    const std::optional<std::size_t> channel = joined.channel(v);
    if (!channel)
      throw base::Error(base::Fault::usage,
                        "weather.statistics can only be set for files in FourCastNet's layout; for "
                        "other files they are computed");
    channels.push_back(*channel);
  }
  const std::size_t all = joined.channels();
  const std::vector<float> means = statistics_in(folder / "global_means.npy", all);
  const std::vector<float> deviations = statistics_in(folder / "global_stds.npy", all);
  for (std::size_t v = 0; v < channels.size(); ++v) {
    Variable& variable = weather.found[v].variable;
    variable.mean = means[channels[v]];
    variable.deviation = deviations[channels[v]];
    if (!std::isfinite(variable.mean) || !(variable.deviation > 0) ||
        !std::isfinite(variable.deviation))
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: mean {} and standard deviation {} of {} are not valid", folder.string(),
                      variable.mean, variable.deviation, base::shown(variable.name)));
  }
}

void need_usable(const Weather& weather) {
  if (const auto obstacles = weather.obstacles(); !obstacles.empty())
    throw base::Error(base::Fault::input, obstacles[0]);
}

/// Writes the states to one file as they are read.
Layout copied(Tour& tour, const fs::path& folder) {
  const base::Shape shape = tour.joined().shape();
  const std::string name(states_name);
  const Layout counted = layout_of_copy(tour.joined(), name, 0);
  const std::array extents = {counted.files[0].bytes / counted.state_bytes, shape.channels,
                              shape.height, shape.width};
  const std::string beginning = npy_beginning(extents);
  Layout layout = layout_of_copy(tour.joined(), name, std::int64_t(beginning.size()));
  const PositionedFile file(folder / name, PositionedFile::For::writing);
  file.write(0, std::as_bytes(std::span(beginning)));
  tour.go([&](std::int64_t step, std::size_t variable, std::span<const float> values) {
    const Layout::Place place = layout.places[std::size_t(step)];
    if (place.file) file.write(place.offset + layout.planes[variable], std::as_bytes(values));
  });
  return layout;
}

void write_index(const Tour& tour, const Weather& weather, const Layout& layout,
                 const fs::path& folder) {
  SeriesIndex index{.begin = weather.timeline.begin,
                    .interval = weather.timeline.interval,
                    .latitudes = weather.latitudes,
                    .longitudes = weather.longitudes};
  for (const Weather::Found& found : weather.found) index.variables.push_back(found.variable);
  set_runs(index, layout, tour.used(), [&](std::int64_t step) { return tour.periods().of(step); });
  const base::Shape shape = tour.joined().shape();
  const std::array extents = {shape.channels, shape.height, shape.width};
  write_npy(folder / "mask.npy", extents, tour.mask());
  write_npy(folder / "climatology.npy", extents, tour.survey().climatology());
  // Last: without it the folder holds nothing yet.
  const PositionedFile file(folder / series_index_name, PositionedFile::For::writing);
  const std::string text = written(index);
  file.write(0, std::as_bytes(std::span(text)));
}

Grid grid_of(const Tour& tour, const Weather& weather) {
  Grid grid{.variables = {},
            .latitudes = weather.latitudes,
            .longitudes = weather.longitudes,
            .mask = tour.mask(),
            .climatology = tour.survey().climatology()};
  for (const Weather::Found& found : weather.found) grid.variables.push_back(found.variable);
  standardise(grid, grid.climatology);
  return grid;
}

/// The states of one period; `states` has one for each step, in units.
std::unique_ptr<Series> part_of(const Tour& tour, Grid grid, std::span<const float> states,
                                Period period) {
  const Timeline& timeline = tour.joined().timeline();
  const std::size_t count = grid.shape().count();
  Times times{.interval = timeline.interval, .steps = {}, .times = {}};
  std::vector<float> kept;
  for (std::int64_t step = 0; step < timeline.steps; ++step) {
    if (!tour.used()[std::size_t(step)] || tour.periods().of(step) != period) continue;
    times.steps.push_back(step);
    times.times.push_back(after(timeline.begin, timeline.interval, step));
    const auto state = states.subspan(std::size_t(step) * count, count);
    kept.insert(kept.end(), state.begin(), state.end());
    standardise(grid, std::span(kept).last(count));
  }
  return series_of(std::move(grid), std::move(times), std::move(kept));
}

}  // namespace

std::vector<std::string> Weather::obstacles() const {
  std::vector<std::string> all;
  for (const Found& one : found) {
    const std::string name = base::shown(one.variable.name);
    if (one.surveyed.values == 0)
      all.push_back(fmt::format(
          "{} has no values in the training period; leave it out: variables = \"...\"", name));
    else if (!(one.surveyed.deviation > 0))
      all.push_back(
          fmt::format("{} is {} everywhere in the training period; leave it out: variables "
                      "= \"...\"",
                      name, one.surveyed.mean));
  }
  for (const Part& part : parts)
    if (part.pairs == 0 && part.period != Period::test)
      all.push_back(
          fmt::format("no two consecutive steps in the {} period are complete: `parajoule data "
                      "check weather` shows what is missing",
                      part.period == Period::training ? "training" : "validation"));
  return all;
}

std::vector<base::Option> weather_options() {
  using Kind = base::Option::Kind;
  return {{.name = "files",
           .kind = Kind::word,
           .fallback = "",
           .help = "files, patterns and folders, such as 'era5/*.nc'; quote names with spaces"},
          {.name = "variables",
           .kind = Kind::word,
           .fallback = "",
           .help = "variables to use, in this order, such as 't850 z500 gust=i10fg'; empty: all"},
          {.name = "time_unit",
           .kind = Kind::word,
           .fallback = "",
           .help = "unit of times that have none, such as 'hours since 1996-01-05'"},
          {.name = "validation_from",
           .kind = Kind::word,
           .fallback = "",
           .help = "start of the validation period; empty: the last quarter"},
          {.name = "test_from",
           .kind = Kind::word,
           .fallback = "",
           .help = "start of the test period, kept for forecasts at the end; empty: none"},
          {.name = "statistics",
           .kind = Kind::word,
           .fallback = "",
           .help = "folder with global_means.npy and global_stds.npy, as in FourCastNet's data; "
                   "empty: computed from the training period"},
          {.name = "multiple",
           .kind = Kind::whole,
           .fallback = "1",
           .help = "the numbers of rows and columns are cut to a multiple of this, such as a "
                   "model's patch size",
           .least = 1,
           .most = 10000}};
}

Weather check_weather(const base::Settings& settings, const base::NowReading& reading) {
  Tour tour(settings, reading);
  tour.go();
  return weather_of(tour);
}

Weather prepare_weather(const base::Settings& settings, const fs::path& folder,
                        const base::NowReading& reading) {
  Tour tour(settings, reading);
  std::optional<Layout> layout = layout_in_place(tour.joined());
  const bool in_place = layout.has_value();
  if (in_place)
    tour.go();
  else
    layout = copied(tour, folder);
  Weather weather = weather_of(tour);
  need_usable(weather);
  if (const std::string& folder = settings.word("statistics"); !folder.empty())
    take_statistics(weather, tour.joined(), folder);
  write_index(tour, weather, *layout, folder);
  weather.remarks.emplace_back(in_place
                                   ? "the values stay in their files, and training reads them there"
                                   : "the values were copied into the folder");
  return weather;
}

std::unique_ptr<Series> read_series(const base::Settings& settings, Period period) {
  Tour tour(settings, [](const fs::path&) {});
  const std::size_t count = tour.joined().shape().count();
  const std::size_t values = count * std::size_t(tour.joined().timeline().steps);
  if (values > most_in_memory / sizeof(float))
    throw base::Error(base::Fault::usage,
                      fmt::format("{}: {} MB are too much to keep in memory; prepare them with "
                                  "`parajoule data prepare weather`",
                                  settings.word("files"), values * sizeof(float) >> 20));
  std::vector<float> states(values);
  tour.go([&](std::int64_t step, std::size_t variable, std::span<const float> plane) {
    std::ranges::copy(plane, states.begin() + std::ptrdiff_t(std::size_t(step) * count +
                                                             variable * plane.size()));
  });
  const Weather weather = weather_of(tour);
  need_usable(weather);
  return part_of(tour, grid_of(tour, weather), states, period);
}

}  // namespace parajoule::weather

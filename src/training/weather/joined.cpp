#include "training/weather/joined.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <numeric>
#include <set>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/text.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

/// How many steps there may be for each time that a file has: more, and a time is wrong.
constexpr std::int64_t most_steps_a_time = 1000;

[[noreturn]] void refuse(const Field& field, std::string_view why) {
  throw base::Error(base::Fault::input, fmt::format("{}: {}: {}", field.facts().file.string(),
                                                    base::shown(field.facts().name), why));
}

/// Fields of one name, in the order of the files.
using Named = std::vector<std::pair<std::string, std::vector<Field*>>>;

Named grouped(const Fields& fields, const std::function<std::string(const Field&)>& name_of) {
  Named groups;
  std::map<std::string, std::size_t> places;
  for (const auto& field : fields) {
    const auto [at, fresh] = places.emplace(name_of(*field), groups.size());
    if (fresh) groups.push_back({at->first, {}});
    groups[at->second].second.push_back(field.get());
  }
  return groups;
}

/// Two of the same times are two variables, whose names are their files'.
bool is_of_several(const std::vector<Field*>& fields) {
  std::set<std::vector<std::chrono::sys_seconds>> seen;
  return !std::ranges::all_of(
      fields, [&](const Field* field) { return seen.insert(field->facts().times).second; });
}

Named named(const Fields& fields) {
  std::map<std::string, std::set<std::string>> levels;
  for (const auto& field : fields) levels[field->facts().name].insert(field->facts().level);
  const auto own = [&](const Field& field) {
    const Field::Facts& facts = field.facts();
    return levels[facts.name].size() > 1 ? facts.name + facts.level : facts.name;
  };
  std::set<std::string> ambiguous;
  for (const auto& [name, same] : grouped(fields, own))
    if (is_of_several(same)) ambiguous.insert(name);
  return grouped(fields, [&](const Field& field) {
    const std::string name = own(field);
    return ambiguous.contains(name) ? field.facts().file.stem().string() + "." + name : name;
  });
}

/// The first that cannot be read.
const Field* obstacle_of(const std::vector<Field*>& fields) {
  const auto bad = std::ranges::find_if(
      fields, [](const Field* field) { return !field->facts().obstacle.empty(); });
  return bad == fields.end() ? nullptr : *bad;
}

void check_coordinates(const Field& field) {
  const auto within = [](double most) {
    return [most](double value) { return std::abs(value) <= most; };  // not if it is no number
  };
  if (!std::ranges::all_of(field.facts().latitudes, within(90.01)))
    refuse(field, "has latitudes outside -90 to 90");
  if (!std::ranges::all_of(field.facts().longitudes, within(1080)))
    refuse(field, "has impossible longitudes");
}

bool counts_up(const std::vector<std::size_t>& places) {
  for (std::size_t i = 0; i < places.size(); ++i)
    if (places[i] != i) return false;
  return true;
}

}  // namespace

Joined::Joined(Fields fields, const Taken& taken) : fields_(std::move(fields)) {
  const std::vector<std::vector<Field*>> groups = chosen(taken);
  std::vector<std::chrono::sys_seconds> times;
  for (const auto& group : groups)
    for (const Field* field : group)
      times.insert(times.end(), field->facts().times.begin(), field->facts().times.end());
  const auto most = std::int64_t(times.size()) * most_steps_a_time;
  timeline_ = weather::timeline(std::move(times));
  if (timeline_.steps > most)
    throw base::Error(
        base::Fault::input,
        fmt::format("from {} on, nearly all of {} steps of {} are missing in the files: one of the "
                    "times must be wrong",
                    written(timeline_.begin), timeline_.steps, timeline_.interval.text()));
  set_grid(*groups[0][0], taken);
  for (const auto& group : groups) place_times(group);
}

std::vector<std::vector<Field*>> Joined::chosen(const Taken& taken) {
  const Named all = named(fields_);
  std::vector<std::string_view> names;
  for (const auto& [name, fields] : all) names.push_back(name);
  std::string wanted = taken.variables;
  std::ranges::replace(wanted, ',', ' ');
  std::vector<std::vector<Field*>> found;
  const auto take = [&](const std::string& name, const std::vector<Field*>& fields) {
    if (std::ranges::find(variables_, name, &Variable::name) != variables_.end())
      throw base::Error(
          base::Fault::usage,
          fmt::format("variables: two are called '{}'; rename one: OTHER={}", name, name));
    variables_.push_back({.name = name, .unit = fields[0]->facts().unit});
    found.push_back(fields);
  };
  std::istringstream words(wanted);
  for (std::string word; words >> word;) {
    const std::size_t equals = word.find('=');
    const std::string theirs = equals == word.npos ? word : word.substr(equals + 1);
    const auto at = std::ranges::find(names, theirs);
    if (at == names.end())
      throw base::Error(base::Fault::usage, fmt::format("variables: '{}' is in none of the files{}",
                                                        theirs, base::hint(theirs, names)));
    const std::vector<Field*>& fields = all[std::size_t(at - names.begin())].second;
    if (const Field* const bad = obstacle_of(fields)) refuse(*bad, bad->facts().obstacle);
    take(word.substr(0, equals), fields);
  }
  const bool all_are_wanted = found.empty();
  for (const auto& [name, fields] : all)
    if (all_are_wanted && !obstacle_of(fields)) take(name, fields);
  for (const auto& [name, fields] : all)
    if (const Field* const bad = obstacle_of(fields); bad && all_are_wanted)
      remarks_.push_back(fmt::format("{} of {} is left out: {}", name, bad->facts().file.string(),
                                     bad->facts().obstacle));
  if (found.empty()) refuse(*fields_[0], fields_[0]->facts().obstacle);
  return found;
}

void Joined::set_grid(const Field& first, const Taken& taken) {
  check_coordinates(first);
  latitudes_ = common_latitudes(first.facts().latitudes);
  longitudes_ = common_longitudes(first.facts().longitudes);
  const auto cut = [&](std::vector<double>& values, std::string_view what) {
    const std::size_t left = values.size() / std::size_t(taken.multiple) * taken.multiple;
    if (left == values.size()) return;
    if (left == 0)
      throw base::Error(base::Fault::usage, fmt::format("multiple = {}: there are {} {}s",
                                                        taken.multiple, values.size(), what));
    const bool one = values.size() - left == 1;
    remarks_.push_back(
        fmt::format("{0}{1} {2} {3} left out to make the number of {0}s a multiple of {4}", what,
                    one ? "" : "s", fmt::join(values.begin() + long(left), values.end(), ", "),
                    one ? "is" : "are", taken.multiple));
    values.resize(left);
  };
  const bool globe = around_the_globe(longitudes_);
  if (globe && longitudes_.size() % std::size_t(taken.multiple) != 0)
    throw base::Error(
        base::Fault::usage,
        fmt::format(
            "multiple = {}: the {} longitudes cover the whole globe, so none can be left out",
            taken.multiple, longitudes_.size()));
  cut(latitudes_, "latitude");
  cut(longitudes_, "longitude");
}

std::int32_t Joined::source_of(Field& field) {
  const bool as_before = !sources_.empty() &&
                         sources_.back().field->facts().latitudes == field.facts().latitudes &&
                         sources_.back().field->facts().longitudes == field.facts().longitudes;
  Source source = as_before ? sources_.back() : Source{};
  source.field = &field;
  if (!as_before) {
    check_coordinates(field);
    const std::string first = sources_.empty() ? "" : sources_.front().field->facts().file.string();
    const auto rows = places(latitudes_, field.facts().latitudes, 0);
    const auto columns = places(longitudes_, field.facts().longitudes, 360);
    if (!rows || !columns)
      refuse(field,
             fmt::format("lacks {} of {}; bring it to that grid (`cdo remapbil,{} {} NEW.nc`) "
                         "or leave it out of `files`",
                         rows ? "longitudes" : "latitudes", first, first,
                         field.facts().file.string()));
    source.rows = *rows;
    source.columns = *columns;
    source.in_order = counts_up(*rows) && counts_up(*columns) &&
                      columns->size() == field.facts().longitudes.size();
  }
  sources_.push_back(std::move(source));
  return std::int32_t(sources_.size()) - 1;
}

void Joined::place_times(std::span<Field* const> fields) {
  std::vector<At>& at = at_.emplace_back(std::size_t(timeline_.steps));
  for (Field* const field : fields) {
    const Field::Facts& first = fields[0]->facts();
    if (field->facts().unit != first.unit)
      refuse(*field, fmt::format("is in '{}', but in '{}' in {}", base::shown(field->facts().unit),
                                 base::shown(first.unit), first.file.string()));
    const std::int32_t source = source_of(*field);
    const auto& times = field->facts().times;
    for (std::size_t i = 0; i < times.size(); ++i) {
      At& here = at[std::size_t(timeline_.step(times[i]).value())];
      if (here.source >= 0)
        refuse(*field, fmt::format("{} also has {}; leave one of them out of `files`",
                                   sources_[std::size_t(here.source)].field->facts().file.string(),
                                   written(times[i])));
      here = {source, std::int32_t(i)};
    }
  }
}

bool Joined::has(std::int64_t step, std::size_t variable) const {
  return at_[variable][std::size_t(step)].source >= 0;
}

std::optional<std::size_t> Joined::channel(std::size_t variable) const {
  const auto there = std::ranges::find_if(at_[variable], [](At at) { return at.source >= 0; });
  return sources_[std::size_t(there->source)].field->facts().channel;
}

std::size_t Joined::channels() const {
  std::size_t count = 0;
  for (const auto& field : fields_)
    if (const auto channel = field->facts().channel) count = std::max(count, *channel + 1);
  return count;
}

const std::filesystem::path& Joined::file(std::int64_t step, std::size_t variable) const {
  base::ensure(has(step, variable), "some file has it");
  const std::int32_t source = at_[variable][std::size_t(step)].source;
  return sources_[std::size_t(source)].field->facts().file;
}

std::int64_t Joined::read(std::int64_t step, std::size_t variable, std::span<float> out) {
  base::ensure(out.size() == latitudes_.size() * longitudes_.size(), "there is room for a plane");
  const At at = at_[variable][std::size_t(step)];
  if (at.source < 0) {
    std::ranges::fill(out, std::numeric_limits<float>::quiet_NaN());
    return 0;
  }
  const Source& source = sources_[std::size_t(at.source)];
  const Field::Facts& facts = source.field->facts();
  const std::size_t across = facts.longitudes.size();
  plane_.resize(facts.latitudes.size() * across);
  const std::int64_t marked = source.field->read(std::size_t(at.time), plane_);
  if (std::size_t(at.time) + 1 == facts.times.size()) source.field->rest();
  float* to = out.data();
  for (const std::size_t row : source.rows)
    for (const std::size_t column : source.columns) {
      const float value = plane_[row * across + column];
      *to++ = std::isfinite(value) ? value : std::numeric_limits<float>::quiet_NaN();
    }
  return marked;
}

std::optional<Joined::Place> Joined::place(std::int64_t step) const {
  Place place;
  for (const std::vector<At>& variable : at_) {
    const At at = variable[std::size_t(step)];
    const Source* const source = at.source < 0 ? nullptr : &sources_[std::size_t(at.source)];
    if (source == nullptr || !source->in_order) return std::nullopt;
    const auto offset = source->field->offset(std::size_t(at.time));
    const bool same_file = place.planes.empty() || source->field->facts().file == place.file;
    if (!offset || !same_file) return std::nullopt;
    place.file = source->field->facts().file;
    place.planes.push_back(*offset);
  }
  return place;
}

}  // namespace parajoule::weather

#include "training/weather/series_index.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"
#include "base/text.h"
#include "training/weather/time_text.h"

namespace parajoule::weather {

namespace {

using nlohmann::json;

constexpr std::int64_t known_version = 1;
constexpr std::int64_t most_whole = std::int64_t(1) << 53;  // whole numbers that JSON keeps exactly
constexpr std::array<std::string_view, 3> period_names = {"training", "validation", "test"};

[[noreturn]] void refuse_index(const std::string& why) {
  throw base::Error(base::Fault::input, why);
}

/// One key of an object, read with its type.
class Key {
 public:
  Key(const json& object, std::string_view name) : name_(name) {
    const auto found = object.is_object() ? object.find(name) : object.end();
    if (!object.is_object() || found == object.end())
      refuse_index(fmt::format("has no \"{}\"", name));
    value_ = &*found;
  }

  std::int64_t whole(std::int64_t least) const {
    if (value_->is_number_integer()) {
      const auto value = value_->get<std::int64_t>();
      if (value >= least && value <= most_whole) return value;
    }
    wrong();
  }
  double number() const { return number(*value_); }
  std::string text() const {
    if (value_->is_string()) return value_->get<std::string>();
    wrong();
  }
  const json& list() const {
    if (value_->is_array() && !value_->empty()) return *value_;
    wrong();
  }
  std::vector<double> numbers() const {
    std::vector<double> values;
    for (const json& value : list()) values.push_back(number(value));
    return values;
  }

  [[noreturn]] void wrong() const {
    refuse_index(
        fmt::format("\"{}\": {} is not a valid value", name_,
                    base::shown(value_->dump(-1, ' ', true, json::error_handler_t::replace))));
  }

 private:
  double number(const json& value) const {
    if (value.is_number() && std::isfinite(value.get<double>())) return value.get<double>();
    wrong();
  }

  std::string name_;
  const json* value_;
};

Period period_in(const Key& key) {
  const auto found = std::ranges::find(period_names, key.text());
  if (found == period_names.end()) key.wrong();
  return Period(found - period_names.begin());
}

Interval interval_in(const json& object) {
  constexpr std::int64_t century = 1200;
  const Key months(object, "interval_months");
  const Key seconds(object, "interval_seconds");
  const Interval interval{.months = int(std::min(months.whole(0), century)),
                          .span = std::chrono::seconds(seconds.whole(0))};
  if ((interval.months == 0) == (interval.span.count() == 0)) seconds.wrong();
  return interval;
}

Variable variable_in(const json& object) {
  const Variable variable{.name = Key(object, "name").text(),
                          .unit = Key(object, "unit").text(),
                          .mean = Key(object, "mean").number(),
                          .deviation = Key(object, "deviation").number()};
  if (!(variable.deviation > 0)) Key(object, "deviation").wrong();
  return variable;
}

void read_planes(SeriesIndex& index, const json& all) {
  const Key planes(all, "planes");
  const auto extent = std::int64_t(index.latitudes.size() * index.longitudes.size());
  const std::int64_t bytes = extent * std::int64_t(sizeof(float));
  index.state_bytes = Key(all, "state_bytes").whole(bytes);
  for (const double plane : planes.numbers()) {
    if (plane < 0 || plane > double(index.state_bytes - bytes)) planes.wrong();
    index.planes.push_back(std::int64_t(plane));
  }
  if (index.planes.size() != index.variables.size()) planes.wrong();
}

/// From the begin of a state to the end of its last plane.
std::int64_t extent_of(const SeriesIndex& index) {
  return std::ranges::max(index.planes) +
         std::int64_t(index.latitudes.size() * index.longitudes.size() * sizeof(float));
}

void read_run(SeriesIndex& index, const json& object) {
  SeriesIndex::Run run{.period = period_in(Key(object, "period")),
                       .file = std::size_t(Key(object, "file").whole(0)),
                       .offset = Key(object, "offset").whole(0),
                       .step = Key(object, "step").whole(0),
                       .states = Key(object, "states").whole(1)};
  if (run.file >= index.files.size()) Key(object, "file").wrong();
  const std::int64_t behind_first = index.files[run.file].bytes - run.offset - extent_of(index);
  if (behind_first < 0 || run.states - 1 > behind_first / index.state_bytes)
    Key(object, "states").wrong();
  // A product beyond this is no time any more.
  constexpr double most_seconds = 4e11;
  const double interval = index.interval.months != 0 ? index.interval.months * 2.7e6
                                                     : double(index.interval.span.count());
  if (double(run.step + run.states) * interval > most_seconds) Key(object, "step").wrong();
  if (!index.runs.empty() && run.step < index.runs.back().step + index.runs.back().states)
    Key(object, "step").wrong();
  index.runs.push_back(run);
}

}  // namespace

std::string written(const SeriesIndex& index) {
  json all = {{"version", known_version},
              {"begin", written(index.begin)},
              {"interval_months", index.interval.months},
              {"interval_seconds", index.interval.span.count()},
              {"latitudes", index.latitudes},
              {"longitudes", index.longitudes},
              {"state_bytes", index.state_bytes},
              {"planes", index.planes}};
  for (const Variable& variable : index.variables)
    all["variables"].push_back({{"name", variable.name},
                                {"unit", variable.unit},
                                {"mean", variable.mean},
                                {"deviation", variable.deviation}});
  for (const SeriesIndex::File& file : index.files) {
    json& one = all["files"].emplace_back(json{{"path", file.path}, {"bytes", file.bytes}});
    if (!file.changed.empty()) one["changed"] = file.changed;
  }
  for (const SeriesIndex::Run& run : index.runs)
    all["runs"].push_back({{"period", period_names[std::size_t(run.period)]},
                           {"file", run.file},
                           {"offset", run.offset},
                           {"step", run.step},
                           {"states", run.states}});
  return base::json_text(all, 1) + "\n";
}

SeriesIndex series_index(std::string_view text) {
  const json all = base::parse_json(text);
  if (all.is_discarded()) refuse_index("is not JSON");
  if (Key(all, "version").whole(0) != known_version)
    refuse_index(fmt::format("has version {}, but this program reads version {}",
                             Key(all, "version").whole(0), known_version));
  const auto begin = time_in(Key(all, "begin").text());
  if (!begin) Key(all, "begin").wrong();
  SeriesIndex index{.begin = *begin, .interval = interval_in(all)};
  for (const json& variable : Key(all, "variables").list())
    index.variables.push_back(variable_in(variable));
  index.latitudes = Key(all, "latitudes").numbers();
  index.longitudes = Key(all, "longitudes").numbers();
  read_planes(index, all);
  for (const json& file : Key(all, "files").list())
    index.files.push_back({.path = Key(file, "path").text(),
                           .bytes = Key(file, "bytes").whole(0),
                           .changed = file.contains("changed") ? Key(file, "changed").text() : ""});
  for (const json& run : Key(all, "runs").list()) read_run(index, run);
  return index;
}

}  // namespace parajoule::weather

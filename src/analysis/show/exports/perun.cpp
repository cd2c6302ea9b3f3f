#include "analysis/show/exports/perun.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <limits>
#include <map>
#include <memory>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "analysis/importers/hdf5_library.h"
#include "analysis/run/run.h"
#include "analysis/show/exports/array_file.h"
#include "analysis/show/summary/energy_text.h"
#include "base/error.h"
#include "base/shared_library.h"
#include "base/utf8.h"

namespace parajoule::exports {
namespace {

using base::Joules;
using energy::Quantity;

// An HDF5 file as it is made: groups, attributes and rows of numbers, by the HDF5 library, loaded
// when the program runs. The library does not survive a full disk, so it only lays the file out, in
// a child process, and closes nothing after a failure.

// Of H5public.h, H5Tpublic.h, H5Spublic.h, H5Fpublic.h, H5Dpublic.h, the same since version 1.10.
using Id = std::int64_t;
constexpr Id standard = 0;              // H5P_DEFAULT
constexpr int scalar = 0;               // H5S_SCALAR
constexpr std::size_t variable = ~0UL;  // H5T_VARIABLE
constexpr int utf8 = 1;                 // H5T_CSET_UTF8
constexpr unsigned replace = 2;         // H5F_ACC_TRUNC
constexpr int everywhere = 1;           // H5F_SCOPE_GLOBAL
constexpr int allocate_early = 1;       // H5D_ALLOC_TIME_EARLY
constexpr int fill_never = 1;           // H5D_FILL_TIME_NEVER

struct Functions {
  Id (*create_choice)(Id);
  int (*choose_allocation)(Id, int);
  int (*choose_filling)(Id, int);
  Id (*create_file)(const char*, unsigned, Id, Id);
  int (*flush)(Id, int);
  Id (*create_group)(Id, const char*, Id, Id, Id);
  Id (*create_attribute)(Id, const char*, Id type, Id space, Id, Id);
  int (*write_attribute)(Id, Id type, const void*);
  int (*close_attribute)(Id);
  Id (*create_row)(Id, const char*, Id type, Id space, Id, Id, Id);
  std::uint64_t (*row_offset)(Id);
  int (*close_row)(Id);
  Id (*create_space)(int);
  Id (*create_line)(int rank, const unsigned long long* sizes, const unsigned long long* most);
  int (*close_space)(Id);
  Id (*copy_type)(Id);
  int (*set_size)(Id, std::size_t);
  int (*set_letters)(Id, int);
  int (*close_group)(Id);
  int (*close_file)(Id);
  Id* row_choices;
  Id* text_type;
  Id* number_type;
  Id* whole_type;
};

base::Error failed(const std::string& why) { return {base::Fault::environment, why}; }

Functions found(const base::SharedLibrary& library) {
  Functions functions{};
  const auto find = [&](auto*& to, const char* name) {
    to = library.symbol<std::remove_pointer_t<std::remove_reference_t<decltype(to)>>>(name);
    if (!to) throw failed(fmt::format("the HDF5 library has no {}", name));
  };
  find(functions.create_choice, "H5Pcreate");
  find(functions.choose_allocation, "H5Pset_alloc_time");
  find(functions.choose_filling, "H5Pset_fill_time");
  find(functions.create_file, "H5Fcreate");
  find(functions.flush, "H5Fflush");
  find(functions.create_group, "H5Gcreate2");
  find(functions.create_attribute, "H5Acreate2");
  find(functions.write_attribute, "H5Awrite");
  find(functions.close_attribute, "H5Aclose");
  find(functions.create_row, "H5Dcreate2");
  find(functions.row_offset, "H5Dget_offset");
  find(functions.close_row, "H5Dclose");
  find(functions.create_space, "H5Screate");
  find(functions.create_line, "H5Screate_simple");
  find(functions.close_space, "H5Sclose");
  find(functions.copy_type, "H5Tcopy");
  find(functions.set_size, "H5Tset_size");
  find(functions.set_letters, "H5Tset_cset");
  find(functions.close_group, "H5Gclose");
  find(functions.close_file, "H5Fclose");
  find(functions.row_choices, "H5P_CLS_DATASET_CREATE_ID_g");
  find(functions.text_type, "H5T_C_S1_g");
  find(functions.number_type, "H5T_NATIVE_DOUBLE_g");
  find(functions.whole_type, "H5T_NATIVE_INT64_g");
  return functions;
}

/// The library and the file. A lack of room is a `std::system_error`, and whatever else is wrong an
/// Error{environment}.
class Hdf5 {
 public:
  Hdf5(const base::SharedLibrary& library, const std::string& file) : call(found(library)) {
    text_type = checked(call.copy_type(*call.text_type), "a type of text");
    call.set_size(text_type, variable);
    call.set_letters(text_type, utf8);
    unfilled = checked(call.create_choice(*call.row_choices), "a list of properties");
    call.choose_allocation(unfilled, allocate_early);
    call.choose_filling(unfilled, fill_never);
    id = checked(call.create_file(file.c_str(), replace, standard, standard), "a file");
  }
  Hdf5(const Hdf5&) = delete;
  Hdf5& operator=(const Hdf5&) = delete;

  void finish() const {
    checked(call.flush(id, everywhere), "the file");
    checked(call.close_file(id), "the file");
  }

  Id checked(Id id, std::string_view what) const {
    if (id < 0 && (errno == ENOSPC || errno == EDQUOT || errno == EFBIG))
      throw std::system_error(errno, std::generic_category());
    if (id < 0) throw failed(fmt::format("HDF5 cannot make {}", what));
    return id;
  }

  /// An attribute of one value.
  void attribute(Id object, const char* key, Id type, const void* value) const {
    const Id space = checked(call.create_space(scalar), "a space");
    const Id attribute = call.create_attribute(object, key, type, space, standard, standard);
    const bool written = attribute >= 0 && call.write_attribute(attribute, type, value) >= 0;
    if (attribute >= 0) call.close_attribute(attribute);
    call.close_space(space);
    if (!written) throw failed(fmt::format("HDF5 cannot write the attribute {}", key));
  }

  const Functions call;
  Id id = -1;
  Id text_type = -1;
  Id unfilled = -1;  ///< Rows with these properties get their place, but no content.
};

/// A group or a row of numbers in the file.
class Hdf5Object {
 public:
  Hdf5Object(std::shared_ptr<const Hdf5> file, std::int64_t id, bool is_group)
      : file_(std::move(file)), id_(id), is_group_(is_group) {}

  ~Hdf5Object() {
    if (!file_ || id_ < 0 || std::uncaught_exceptions() > 0) return;
    is_group_ ? file_->call.close_group(id_) : file_->call.close_row(id_);
  }

  Hdf5Object(Hdf5Object&& other) noexcept
      : file_(std::move(other.file_)),
        id_(std::exchange(other.id_, -1)),
        is_group_(other.is_group_) {}

  Hdf5Object& operator=(Hdf5Object&&) = delete;

  /// A new one in this. A slash in a name becomes `_`, for it would part it.
  Hdf5Object group(std::string_view name) const {
    std::string plain(name);
    std::ranges::replace(plain, '/', '_');
    if (plain.empty() || plain == ".") plain = "_";
    const Id id = file_->call.create_group(id_, plain.c_str(), standard, standard, standard);
    return {file_, file_->checked(id, plain), true};
  }

  /// Sets the offset of the array.
  Hdf5Object row(std::string_view name, ArrayFile::Array& array) const {
    const unsigned long long size = array.size;
    const Id space = file_->checked(file_->call.create_line(1, &size, nullptr), "a space");
    const Id type = *file_->call.number_type;
    const Id id = file_->call.create_row(id_, std::string(name).c_str(), type, space, standard,
                                         file_->unfilled, standard);
    file_->call.close_space(space);
    Hdf5Object row(file_, file_->checked(id, name), false);
    if (size > 0)
      array.offset = std::uint64_t(file_->checked(Id(file_->call.row_offset(id)), name));
    return row;
  }

  void text(const char* key, const std::string& value) const {
    const char* letters = value.c_str();
    file_->attribute(id_, key, file_->text_type, &letters);
  }

  void number(const char* key, double value) const {
    file_->attribute(id_, key, *file_->call.number_type, &value);
  }

  void whole(const char* key, std::int64_t value) const {
    file_->attribute(id_, key, *file_->call.whole_type, &value);
  }

 private:
  std::shared_ptr<const Hdf5> file_;
  std::int64_t id_;
  bool is_group_;
};

// perun's layout.

/// perun's kinds of groups, by their numbers.
enum class Kind { application = 1, runs, run, node, devices, sensor };

/// A group with the two that each of perun's has.
struct Place {
  Place(const Hdf5Object& in, const std::string& name, Kind kind)
      : group(in.group(name)), metrics(group.group("metrics")), nodes(group.group("nodes")) {
    group.whole("type", std::int64_t(kind));
  }
  Hdf5Object group;
  Hdf5Object metrics;
  Hdf5Object nodes;
};

void describe(const Hdf5Object& object, const std::string& unit) {
  object.text("unit", unit);
  object.number("mag", 1);
  object.text("dtype", "float64");
  object.number("valid_min", 0);
  object.number("valid_max", std::numeric_limits<double>::max());
  object.number("fill", -1);
}

struct Metric {
  const char* name;  ///< of its group
  const char* type;  ///< perun's word
  const char* unit;
  const char* over;  ///< how it is put together from its parts
};
constexpr Metric energy_metric{"ENERGY", "energy", "J", "sum"};
constexpr Metric power{"POWER", "power", "W", "mean"};
constexpr Metric run_time{"RUNTIME", "runtime", "s", "max"};
constexpr Metric runs{"N_RUNS", "n_runs", "", "sum"};

void add(const Hdf5Object& metrics, const Metric& metric, double value) {
  const Hdf5Object group = metrics.group(metric.name);
  describe(group, metric.unit);
  group.text("type", metric.type);
  group.text("agg_type", metric.over);
  group.number("value", value);
}

/// The squares are those of the deviations, by Welford's method.
struct RunningStatistics {
  double count = 0, sum = 0, squares = 0, least = INFINITY, most = -INFINITY;

  RunningStatistics(std::initializer_list<double> values = {}) {
    for (const double value : values) add(value);
  }
  void add(double value) {
    if (count > 0) squares += std::pow(value - sum / count, 2) * count / (count + 1);
    ++count;
    sum += value;
    least = std::min(least, value);
    most = std::max(most, value);
  }
};

void add_statistics(const Hdf5Object& metrics, const Metric& metric,
                    const RunningStatistics& values) {
  const Hdf5Object group = metrics.group(metric.name);
  describe(group, metric.unit);
  group.text("type", metric.type);
  group.number("sum", values.sum);
  group.number("mean", values.sum / values.count);
  group.number("min", values.least);
  group.number("max", values.most);
  group.number("std", std::sqrt(values.squares / values.count));
}

void add_measured(const Hdf5Object& metrics, const energy::Totals& totals, base::Seconds wall) {
  add(metrics, run_time, wall.count());
  if (!totals.measured) return;
  add(metrics, energy_metric, totals.measured->energy().value);
  if (wall > base::Seconds(0)) add(metrics, power, (totals.measured->energy() / wall).value);
}

/// What `perun export` looks for (its io/io.py, text_report.py and bench.py): when the runs were,
/// and the part of its configuration that says how to show them. Without a time zone, as Python's
/// `datetime.min` has none and is compared with them.
void add_metadata(const Hdf5Object& application, const Hdf5Object& runs, const store::Run& run) {
  const std::string start = run.started_utc.substr(0, run.started_utc.find('Z'));
  application.text("creation_dt", start);
  application.text("last_execution_dt", start);
  runs.text("execution_dt", start);
  runs.text("n_runs", "1");
  for (const auto& [key, value] : {std::pair("post-processing.price_unit", "€"),
                                   {"post-processing.power_overhead", "0"},
                                   {"post-processing.pue", "1.0"},
                                   {"benchmarking.metrics", "runtime,energy,power"},
                                   {"benchmarking.region_metrics", "runtime,power"},
                                   {"benchmarking.units.joule", "k"},
                                   {"benchmarking.units.second", ""},
                                   {"benchmarking.units.watt", ""},
                                   {"benchmarking.units.percent", ""},
                                   {"benchmarking.units.byte", "G"}})
    runs.text(key, value);
}

/// Of the only run. The application has no such numbers: with an energy there, perun asks for its
/// price and emissions too.
void add_over_runs(const Hdf5Object& metrics, const energy::Totals& totals, base::Seconds wall) {
  add_statistics(metrics, run_time, {wall.count()});
  if (!totals.measured) return;
  add_statistics(metrics, energy_metric, {totals.measured->energy().value});
  if (wall > base::Seconds(0))
    add_statistics(metrics, power, {(totals.measured->energy() / wall).value});
}

std::string device_type(const std::string& kind) {
  if (kind == "cpu" || kind == "gpu" || kind == "node") return kind;
  if (kind == "memory") return "ram";
  return kind == "outlet" ? "rack" : "other";
}

/// perun's sign for the unit of a source, and what of it one of ours is; none: it has none.
struct Unit {
  std::string sign;
  double factor = 1;
};
std::optional<Unit> unit_of(const energy::Description& description) {
  if (description.unit == "joules") return Unit{"J"};
  if (description.unit == "watts") return Unit{"W"};
  if (description.unit == "bytes") return Unit{"B"};
  if (description.unit == "hertz") return Unit{"Hz"};
  if (description.unit == "fraction") return Unit{"%", 100};
  return {};
}

/// The arrays that a record's readings and phases need. Numbers are places in `arrays`.
struct RawData {
  struct Sensor {
    std::size_t times, values;
    std::optional<Unit> unit;
  };
  struct Region {
    std::map<int, std::size_t> ranks;
    RunningStatistics lengths;
  };
  std::vector<ArrayFile::Array> arrays;
  std::map<int, Sensor> sensors;            ///< by source
  std::map<int, std::vector<int>> sources;  ///< by node, in the order of its account
  std::map<std::string, Region> regions;
};

template <class Append>
void each_reading(const store::Reader& record, const RawData& data, const Append& append) {
  record.each<store::Reading>([&](const store::Reading& row) {
    const auto sensor = data.sensors.find(row.source);
    if (sensor == data.sensors.end() || !sensor->second.unit || !row.value) return;
    append(sensor->second.times, row.seconds.count());
    append(sensor->second.values, *row.value * sensor->second.unit->factor);
  });
}

RawData count_raw_data(const store::Reader& record) {
  RawData data;
  for (const store::Source& source : record.rows<store::Source>()) {
    data.sensors[source.source] = {data.arrays.size(), data.arrays.size() + 1, unit_of(source)};
    data.sources[source.node].push_back(source.source);
    data.arrays.resize(data.arrays.size() + 2);
  }
  each_reading(record, data, [&](std::size_t array, double) { ++data.arrays[array].size; });
  if (record.run().kind != store::Kind::measure) return data;
  record.each<store::Phase>([&](const store::Phase& phase) {
    RawData::Region& region = data.regions[phase.name];
    const auto [rank, is_new] = region.ranks.try_emplace(phase.rank, data.arrays.size());
    if (is_new) data.arrays.emplace_back();
    data.arrays[rank->second].size += 2;
    region.lengths.add((phase.end - phase.begin).count());
  });
  return data;
}

/// Rows that a running job has added since the count are left out.
void write_raw_data(const store::Reader& record, const RawData& data, ArrayFile& file) {
  each_reading(record, data, [&](std::size_t array, double number) { file.append(array, number); });
  if (data.regions.empty()) return;
  record.each<store::Phase>([&](const store::Phase& phase) {
    const auto region = data.regions.find(phase.name);
    if (region == data.regions.end() || !region->second.ranks.contains(phase.rank)) return;
    for (const base::Seconds at : {phase.begin, phase.end})
      file.append(region->second.ranks.at(phase.rank), at.count());
  });
}

/// Returns the group for its readings.
Hdf5Object add_sensor(const Hdf5Object& devices, const std::string& name,
                      const energy::SourceAccount& source) {
  const Place sensor(devices, name, Kind::sensor);
  const energy::Description& description = source.description;
  sensor.group.text("device_type", device_type(description.device_kind));
  sensor.group.text("label", std::string(energy::name_of(description.label)));
  sensor.group.text("device", base::valid_utf8(description.device));
  sensor.group.text("device_kind", description.device_kind);
  sensor.group.text("covers", base::valid_utf8(description.covers));
  if (description.part_of) sensor.group.text("part_of", base::valid_utf8(*description.part_of));
  if (description.formula) sensor.group.text("formula", base::valid_utf8(*description.formula));
  const auto add_number = [&](const char* key, const std::optional<double>& number) {
    if (number) sensor.group.number(key, *number);
  };
  const auto seconds = [](const std::optional<base::Seconds>& time) {
    return time ? std::optional(time->count()) : std::nullopt;
  };
  add_number("bias_relative", description.bias_relative);
  add_number("resolution", description.resolution);
  add_number("update_period_seconds", seconds(description.update_period));
  add_number("window_seconds", seconds(description.window));
  if (source.energy) {
    add(sensor.metrics, energy_metric, source.energy->value);
    sensor.group.number("uncertainty_joules", source.uncertainty.whole().value);
  }
  if (source.mean_power) add(sensor.metrics, power, source.mean_power->value);
  return sensor.group.group("raw_data");
}

/// Sources of one device have names of their own.
class Names {
 public:
  std::string of(const energy::Description& description) {
    const std::string name = fmt::format("{}_{}", base::valid_utf8(description.device),
                                         energy::name_of(description.quantity));
    const int number = ++used_[name];
    return number == 1 ? name : fmt::format("{}_{}", name, number);
  }

 private:
  std::map<std::string, int> used_;
};

void add_node(const Hdf5Object& run, const store::Node& machine, const energy::NodeAccount& account,
              RawData& data) {
  const std::string name = fmt::format("{}_{}", machine.node, base::valid_utf8(machine.host));
  const std::vector<int>& sources = data.sources[machine.node];
  const Place node(run, name, Kind::node);
  add_measured(node.metrics, account.totals, account.span.length());
  std::map<std::string, Place> groups;
  Names names;
  for (std::size_t i = 0; i < std::min(account.sources.size(), sources.size()); ++i) {
    const energy::SourceAccount& source = account.sources[i];
    const auto& [times, values, unit] = data.sensors.at(sources[i]);
    if (!unit) continue;
    const std::string type = device_type(source.description.device_kind);
    auto group = groups.find(type);
    if (group == groups.end()) {
      group = groups.try_emplace(type, node.nodes, type, Kind::devices).first;
      group->second.group.text("device_type", type);
    }
    const Hdf5Object raw = add_sensor(group->second.nodes, names.of(source.description), source);
    describe(raw.row("timesteps", data.arrays[times]), "s");
    describe(raw.row("values", data.arrays[values]), unit->sign);
  }
}

/// The times of each process in each region, begin and end in turn.
void add_regions(const Hdf5Object& run, RawData& data) {
  if (data.regions.empty()) return;
  const Hdf5Object all = run.group("regions");
  for (const auto& [name, counted] : data.regions) {
    const auto& [ranks, lengths] = counted;
    const Hdf5Object region = all.group(base::valid_utf8(name));
    region.text("id", base::valid_utf8(name));
    region.whole("processed", 1);
    region.whole("world_size", std::int64_t(ranks.size()));
    const Hdf5Object raw = region.group("raw_data");
    RunningStatistics counts;
    for (const auto& [rank, array] : ranks) {
      raw.row(std::to_string(rank), data.arrays[array]);
      counts.add(double(data.arrays[array].size) / 2);
    }
    add_statistics(region, runs, counts);
    add_statistics(region.group("metrics"), run_time, lengths);
  }
}

void add_application(const Hdf5Object& root, const run::Run& loaded, RawData& data) {
  const store::Run& run = loaded.header;
  const Place application(root, run.name.empty() ? "parajoule" : base::valid_utf8(run.name),
                          Kind::application);
  const Place multi(application.nodes, run.started_utc, Kind::runs);
  const Place one(multi.nodes, "0", Kind::run);
  for (const auto& [key, value] : {std::pair("parajoule", run.version),
                                   {"id", run.id},
                                   {"command", run.command},
                                   {"started_utc", run.started_utc}})
    one.group.text(key, base::valid_utf8(value));
  add_metadata(application.group, multi.group, run);
  add_measured(one.metrics, loaded.whole.totals, loaded.wall());
  add_over_runs(multi.metrics, loaded.whole.totals, loaded.wall());
  for (const run::Node& node : loaded.nodes)
    if (!node.account.sources.empty()) add_node(one.nodes, node.machine, node.account, data);
  add_regions(one.group, data);
}

}  // namespace

void write_perun(const store::Reader& record, const std::filesystem::path& file,
                 const std::string& library) {
  const run::Run loaded = run::load_run(record);
  if (loaded.simulation && loaded.is_of_trainer())
    throw base::Error(base::Fault::usage,
                      fmt::format("the run {} is simulated, but perun would show its time as "
                                  "measured; export it with --json or --csv",
                                  loaded.header.id));
  RawData data = count_raw_data(record);
  std::optional<base::SharedLibrary>
      opened;  // The child never unloads it, which would close files.
  ArrayFile output(file, [&](const std::string& draft) {
    setenv("HDF5_USE_FILE_LOCKING", "FALSE", 1);  // Some shared file systems have no locks.
    const auto hdf5 =
        std::make_shared<const Hdf5>(opened.emplace(importers::hdf5_library(library)), draft);
    add_application({hdf5, hdf5->id, true}, loaded, data);  // HDF5 takes a file for its root group.
    hdf5->finish();
    return data.arrays;
  });
  write_raw_data(record, data, output);
  output.finish();
}

}  // namespace parajoule::exports

#pragma once

// A configuration of a study with what its repeats gave: the rows all tables are made of.

#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/statistics/moments.h"

namespace parajoule::results {

/// The mean over the repeats of a configuration.
struct Measured {
  double mean;
  double half_unit = 0;                  ///< what the input's last digit leaves open
  std::optional<double> deviation = {};  ///< the sample's; none of a single run
};

/// One run, where a study tells of each.
struct Single {
  double energy_kwh;
  double device_hours;
};

/// How good a run was at a moment, and what it had taken until then. Unknown numbers are NaN.
struct Evaluation {
  double wall_hours;
  double energy_kwh;
  double error = NAN;
  double loss = NAN;
  double start_up_hours = NAN;  ///< a part of `wall_hours`
};

/// An evaluation reaches the target if it is at or below either value.
struct Target {
  std::optional<double> error = {};
  std::optional<double> loss = {};

  bool is_set() const { return error || loss; }
  bool operator==(const Target&) const = default;
};

struct Point {
  std::string series;
  std::string variant = {};   ///< the end of `series` that says how runs of one name differ
  std::string hardware = {};  ///< empty: not told
  std::string label = "as published";  ///< measured, modelled ...: never put together
  int devices = 0;
  bool gpus = false;  ///< whether the input calls the devices so; their kind need not be told
  std::optional<double> devices_per_node = {};
  std::optional<double> local_batch = {};
  std::optional<double> global_batch = {};
  std::optional<double> data_set = {};  ///< samples of one epoch
  std::optional<double> samples = {};   ///< taken in training, over all epochs
  std::optional<double> passes = {};    ///< forward and backward passes of all devices
  std::optional<double> epochs = {};
  std::optional<double> sent_bytes = {};  ///< of all ranks, with servers
  std::optional<double> peak_bytes = {};  ///< resident memory of the rank that had most
  std::optional<double> waiting = {};     ///< the part of the time in which devices wait for others
  int repeats = 1;
  std::optional<Measured> energy_kwh = {};
  std::optional<Measured> modelled_kwh = {};  ///< where it has no other, and others are measured
  std::optional<Measured> device_hours = {};
  std::optional<Measured> wall = {};              ///< hours; where there are devices, they give it
  std::vector<std::string> partial = {};          ///< `GPU 1: 301.00 s of 599.00 s` were metered
  std::vector<std::string> partial_devices = {};  ///< their names
  std::optional<Measured> whole_kwh = {};    ///< of the nodes, by a meter of the node or its outlet
  bool of_nodes = false;                     ///< the energy is that of whole nodes
  std::map<std::string, double> kinds = {};  ///< kWh of `gpu`, `cpu`, `memory`: parts of the energy
  std::optional<Measured> error = {};        ///< of the last epoch; larger is worse
  std::string error_name = {};               ///< with its unit
  std::optional<double> bias = {};           ///< relative, common to all sensors of the type, 95 %
  std::vector<Single> singles = {};          ///< of each repeat, where it is known
  std::vector<double> errors = {};           ///< the same
  std::vector<std::vector<Evaluation>> evaluations = {};  ///< the same, in the order of time
  std::vector<std::string> seeds = {};                    ///< the different ones
  std::vector<std::string> behind = {};  ///< the records, or lines of a file, it is made of
  int servers = 0;                       ///< ranks beside `devices`
  std::string data = {};                 ///< the name of the data set
  Target target = {};  ///< at which its runs end; they then have no `data_set` and no `epochs`
  std::optional<double> start_up_hours = {};  ///< before the first step
  bool was_continued = false;                 ///< A command has several records, in any repeat.
  bool ranks_changed = false;                 ///< in any repeat; `devices` are those at the start
  std::optional<double> tokens = {};          ///< in `samples`, of a language model
  std::string method = {};
  std::vector<std::string> ids = {};  ///< of the records in `behind`
  bool on_processors = false;         ///< Its devices are ranks without a GPU.
  std::string program = {};           ///< the script or executable of a measured command
  std::string script_folder = {};     ///< as far as the command gives it
  bool has_steps = false;
  bool is_incomplete = false;  ///< It is only a part of its job, such as an interrupted run.

  bool preliminary() const { return repeats < 2; }
  /// Without `devices_per_node`, none.
  std::optional<double> nodes() const;
  std::optional<double> wall_hours() const;
};

/// What its energy is of: `whole nodes`, `GPUs alone`, `GPUs and processors`. Empty where nobody
/// tells, and of a run without GPUs, which may have used none. Energies of different parts say
/// nothing against each other.
std::string_view metered_parts(const Point& point);
bool of_different_parts(const Point& a, const Point& b);

/// Runs of the same configuration become one point, in the order in which each comes first. Points
/// that are means already stay as they are.
std::vector<Point> grouped(const std::vector<Point>& rows);

/// Each once, though it may stand in several series: the same numbers of the same configuration, or
/// the same records.
std::vector<Point> distinct(const std::vector<Point>& points);

/// Those that stand in one series only: what tells series apart must not know a run from both.
std::vector<Point> of_one_series(const std::vector<Point>& points);

/// The series in the order in which they come, each with its points by number of devices.
struct Series {
  std::string name;
  std::vector<Point> points;
};
std::vector<Series> series_of(const std::vector<Point>& points);

}  // namespace parajoule::results

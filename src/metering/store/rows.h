#pragma once

// The rows of a run's record: one struct a table, one member a column (docs/record.md). Moments are
// seconds of the node's monotonic clock since the record was opened.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/quantity.h"
#include "metering/energy/reading.h"

namespace parajoule::store {

// The words stand in the record, so they are promises. None of them is zero: a member that was
// forgotten cannot pass for the first word.
enum class Kind { run = 1, measure, rehearsal, import };
enum class State { running = 1, done, stopped, failed };  ///< stopped: can be resumed
enum class Severity { note = 1, warning, error };

struct Run {
  std::string id;    ///< eight letters, unique among a user's records
  std::string name;  ///< the experiment's
  Kind kind;
  State state;
  std::string started_utc;  ///< 2025-11-30T10:11:12.123Z
  std::string version;      ///< of the parajoule that wrote it
  std::string command;      ///< as typed, quoted for a shell
  bool operator==(const Run&) const = default;
};

/// The origin of a setting that is not in the file: it held when the record was written
/// (upgrade.h).
inline constexpr std::string_view implied_origin = "implied";

/// One key with the value that held and where it came from: default, file, command line ...
struct Setting {
  std::string key;  ///< `local_batch_size`, `sgd.momentum`
  std::string value;
  std::string origin;

  bool is_default() const { return origin == "default" || origin == implied_origin; }
  bool operator==(const Setting&) const = default;
};

struct Node {
  int node;             ///< from 0
  std::string boot_id;  ///< of /proc/sys/kernel/random: differs after each start of the machine
  std::string host;
  int cpus;
  std::int64_t memory_bytes;
  bool operator==(const Node&) const = default;
};

using energy::Label;
using energy::Quantity;

/// Where numbers come from: what is read, with its place in the record.
struct Source : energy::Description {
  int source;  ///< from 0, unique in the record
  int node;
  bool operator==(const Source&) const = default;
};

/// Either a value or the cause of its absence, never both. Energy is a counter that only grows.
struct Reading {
  int source;
  base::Seconds seconds;
  std::optional<double> value = {};
  std::optional<std::string> gap = {};
  bool operator==(const Reading&) const = default;
};

/// A stretch of one rank's time. Those of a rank do not overlap; spans of a phase that are shorter
/// than a quarter of a second may be put together into one.
struct Phase {
  int rank;
  std::string name;  ///< one of `phases` in training; a region's name in `measure`
  base::Seconds begin;
  base::Seconds end;
  bool operator==(const Phase&) const = default;
};

/// The phases of training, in the order in which they are shown.
inline constexpr std::string_view phases[] = {
    "data_wait", "forward",    "backward",  "exposed_communication",
    "update",    "evaluation", "checkpoint"};

/// One batch of one rank.
struct Step {
  int rank;
  std::int64_t step;        ///< of this rank, from 0, over all epochs
  base::Seconds seconds;    ///< when it ended
  std::int64_t samples;     ///< this rank took; 0: none were left for it
  double loss;              ///< mean over them; NaN: there are none, or it was not a number
  std::int64_t sent_bytes;  ///< to other ranks in this step
  base::Seconds waited;     ///< for other ranks in this step
  bool operator==(const Step&) const = default;
};

/// One metric of one evaluation: a fraction over all samples of a set. The top-1 error in percent
/// is 100 numerator / denominator of `top1_error`.
struct Epoch {
  std::int64_t epoch;     ///< from 0
  base::Seconds seconds;  ///< when the evaluation ended
  std::string set;        ///< `training`, `validation`
  std::string metric;     ///< `loss`, `top1_error`, `top5_error`
  double numerator;
  double denominator;
  bool operator==(const Epoch&) const = default;
};

enum class Topic {
  not_metered = 1,
  modelled,
  no_meter,
  metering_cost,
  skipped_sample,
  replaced_sample,
  mended_damage,
  peak_memory,
  cap_lost,
  saving_stopped,
  failure,
};

/// What a note says, for readers that count it or show it apart (notes.h).
struct NoteFact {
  Topic topic;
  std::string part = {}, reason = {};  ///< a part of the machine, and why it is not measured
  std::int64_t amount = 0;             ///< repairs, or bytes
  bool operator==(const NoteFact&) const = default;
};

/// What a reader of the record should know: a fallback, a gap, why the run ended.
struct Note {
  base::Seconds seconds;
  std::optional<int> rank = {};  ///< none: the run as a whole
  Severity severity;
  std::string text;                   ///< one line
  std::optional<NoteFact> fact = {};  ///< It has a table of its own.

  bool is_about(Topic topic) const { return fact && fact->topic == topic; }
  bool operator==(const Note&) const = default;
};

}  // namespace parajoule::store

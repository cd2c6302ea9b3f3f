#pragma once

// What is asked of `parajoule plan`, as it is typed.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/hardware/tariff.h"
#include "analysis/predict/plan/answer.h"
#include "base/quantity.h"

namespace parajoule::plan {

/// `45s`, `90min`, `12h`, `2.5d`. Throws Error{usage} that names the option.
base::Seconds time_in(std::string_view option, std::string_view text);

/// `1..64`: 1, 2, 4 ... 64; or `1,3,6`. Each once, the smallest first. Throws Error{usage} that
/// names the option.
std::vector<std::int64_t> counts_in(std::string_view option, std::string_view text);

/// Watts, separated by commas; in the same order. Throws Error{usage} that names the option.
std::vector<double> watts_in(std::string_view option, std::string_view text);

struct Request {
  std::string nodes = "1";
  std::string batches = {};   ///< empty: those of the pilot runs, and half way between
  std::string caps = {};      ///< the same
  std::string deadline = {};  ///< empty: none
  std::optional<double> most_kwh = {};
  std::optional<double> most_node_hours = {};
  std::optional<std::int64_t> largest_global_batch = {};
  std::optional<double> samples = {};      ///< none: those of the experiment
  std::optional<double> network = {};      ///< GB a second of a node
  std::optional<std::int64_t> steps = {};  ///< instead of samples
  bool nodes_given = false;
  std::optional<double> target_loss = {};
  std::optional<double> target_error = {};
  std::string target_score = {};  ///< It is `NAME>=VALUE`, `NAME<=VALUE` or empty.
};

/// Throws Error{usage} that names the option.
std::optional<Target> target_of(const Request& request);

/// What an experiment says of itself.
struct Planned {
  std::string name = "plan";
  std::map<std::string, std::string> settings = {};  ///< that hold; empty: there is no experiment
  std::int64_t training_set = 0;                     ///< samples that are used; 0: not known
};

/// Throws Error{usage} that names the option.
Question question_of(const Request& request, const Planned& planned);
Wanted wanted_of(const Request& request, const Planned& planned);

/// The question with what only the pilot runs tell: its nodes if none were given, and its steps as
/// samples. Throws Error{usage} if the size of the steps is not clear.
Question completed(Question question, const Request& request, const Known& known);

/// Why nothing can be told, or why no run is left, in one line.
std::string cannot_tell(const Unknown& unknown);
std::string nothing_left(const Answer& answer);

/// Of the best run, or the first one. None if the table covers no start.
std::optional<hardware::Start> best_start(const Answer& answer, const hardware::Tariff& tariff,
                                          hardware::Moment earliest);

/// When the best run, or the first one, costs least: a line for each tariff that changes, else its
/// cost. `earliest`: when it could begin.
std::string start_text(const Answer& answer, const hardware::Tariff& tariff,
                       hardware::Tariff::Of of, hardware::Moment earliest);

}  // namespace parajoule::plan

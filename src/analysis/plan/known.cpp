// Which of the gathered pilot runs count, and what they say of each method.

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <limits>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "analysis/plan/gather.h"
#include "analysis/plan/program_run.h"
#include "base/quantity.h"

namespace parajoule::plan {
namespace {

// How much the speed of a machine varies.

/// The pooled standard deviation of the logarithms of times.
class Variation {
 public:
  /// Times that would be equal on a steady machine.
  void add(std::span<const base::Seconds> times) {
    if (times.empty()) return;
    double mean = 0;
    for (const base::Seconds time : times) mean += std::log(time.count()) / double(times.size());
    for (const base::Seconds time : times) squares_ += std::pow(std::log(time.count()) - mean, 2);
    freedom_ += double(times.size() - 1);
  }

  /// Two such times differ by a factor of less than exp(this) in about 95 % of all cases.
  double exponent() const { return freedom_ > 0 ? 2 * std::sqrt(2 * squares_ / freedom_) : 0; }

 private:
  double squares_ = 0;
  double freedom_ = 0;
};

namespace fs = std::filesystem;
using energy::Label;

/// Whether a setting decides how long a step takes, whatever the method.
bool decides(const std::string& key, const std::map<std::string, std::string>& settings) {
  constexpr std::array<std::string_view, 6> always = {"model",     "data",    "precision",
                                                      "optimizer", "threads", "loader_threads"};
  if (std::ranges::find(always, key) != always.end()) return true;
  for (const char* choice : {"model", "data"}) {
    const auto name = settings.find(choice);
    if (name != settings.end() && key.starts_with(name->second + "."))
      return !key.ends_with(".folder");
  }
  return false;
}

/// Without its options, as experiment files spell it.
std::string method_name(std::string method) {
  method.erase(std::min(method.find(','), method.size()));
  for (char& c : method) c = c == '-' || c == ' ' ? '_' : char(std::tolower((unsigned char)c));
  return method;
}

Unknown of_servers(const std::string& method) {
  return {.why = method + " uses parameter servers, which small runs do not predict",
          .pilot = "all nodes of the large run, and read its speed in its record"};
}

bool among(const std::vector<std::string>& methods, const Pilot& pilot) {
  return std::ranges::find(methods, method_name(pilot.method), method_name) != methods.end();
}

/// Why a pilot run says nothing of the experiment; none: it does.
std::optional<std::string> unlike(const Pilot& pilot,
                                  const std::map<std::string, std::string>& settings,
                                  std::string_view whose) {
  for (const auto& [key, value] : settings) {
    const auto own = pilot.settings.find(key);
    if (own != pilot.settings.end() && own->second != value && decides(key, settings))
      return fmt::format("had {} = {}, {} has {}", key, own->second, whose, value);
  }
  return {};
}

template <class Number>
class Mean {
 public:
  void add(Number number) {
    sum_ += number;
    ++count_;
  }
  bool empty() const { return count_ == 0; }
  Number value() const { return sum_ / double(count_); }

 private:
  Number sum_{};
  int count_ = 0;
};

struct MeanStep {
  Mean<base::Seconds> time;
  Mean<base::Watts> power;
  MeasuredStep value() const { return {time.value(), power.value()}; }
};

/// The pilot runs of one method, repeats put together.
class Sorted {
 public:
  Sorted(Label label, int devices, double no_cap)
      : devices_(devices), label_(label), no_cap_(no_cap) {}

  void add(const Pilot& pilot) {
    const double limit = pilot.limit.value_or(no_cap_);
    if (pilot.nodes > 1 && limit < no_cap_) return;
    within_runs_.add(pilot.quarters);
    repeats_[{pilot.nodes, pilot.batch, limit}].push_back(pilot.step);
    if (pilot.nodes > 1) {
      wide_[pilot.nodes][pilot.batch].add(pilot.step);
    } else {
      MeanStep& step = limit < no_cap_ ? caps_[limit][pilot.batch] : full_[pilot.batch];
      step.time.add(pilot.step);
      step.power.add(pilot.power.at(label_));
    }
    once_.add(pilot.once);
    const Evaluations& evaluations = pilot.evaluations;
    if (evaluations.number == 0) return;
    evaluation_.add(evaluations.each);
    const Power& power = evaluations.power.contains(label_) ? evaluations.power : pilot.power;
    if (const auto own = power.find(label_); own != power.end()) evaluating_.add(own->second);
  }

  bool has_full_node() const { return !full_.empty(); }

  Pilots pilots(const Mean<base::Watts>& waiting) const {
    Pilots pilots{.devices = devices_};
    for (const auto& [batch, step] : full_) pilots.full[batch] = step.value();
    Variation between_runs;
    for (const auto& [setup, steps] : repeats_) between_runs.add(steps);
    pilots.variation = std::max(within_runs_.exponent(), between_runs.exponent());
    // Boards that wait draw about a third of what they draw at work.
    constexpr double usual = 0.3;
    pilots.waiting_guessed = waiting.empty();
    pilots.waiting = waiting.empty() ? usual * pilots.full.rbegin()->second.power : waiting.value();
    for (const auto& [cap, steps] : caps_)
      for (const auto& [batch, step] : steps) pilots.caps[cap][batch] = step.value();
    if (wide_.empty()) return pilots;
    pilots.nodes = wide_.rbegin()->first;
    for (const auto& [nodes, steps] : wide_)
      for (const auto& [batch, time] : steps)
        (nodes == pilots.nodes ? pilots.wide : pilots.narrower[nodes])[batch] = time.value();
    return pilots;
  }

  Beside beside(int evaluations) const {
    Beside beside{.once = once_.value()};
    if (evaluation_.empty()) return beside;
    beside.evaluation = evaluation_.value() * evaluations;
    beside.evaluating =
        evaluating_.empty() ? full_.rbegin()->second.value().power : evaluating_.value();
    return beside;
  }

 private:
  int devices_;
  Label label_;
  double no_cap_;
  std::map<std::int64_t, MeanStep> full_;
  std::map<double, std::map<std::int64_t, MeanStep>> caps_;
  std::map<int, std::map<std::int64_t, Mean<base::Seconds>>> wide_;
  /// By nodes, batch and power limit.
  std::map<std::tuple<int, std::int64_t, double>, std::vector<base::Seconds>> repeats_;
  Variation within_runs_;
  Mean<base::Seconds> once_;
  Mean<base::Seconds> evaluation_;
  Mean<base::Watts> evaluating_;
};

/// The settings that make a method, of a run that had them.
std::map<std::string, std::string> settings_of_method(const Pilot& pilot, const Wanted& wanted) {
  if (pilot.settings.empty() && among(wanted.strategies, pilot))
    return {{"strategy", method_name(pilot.method)}};
  std::map<std::string, std::string> own;
  for (const char* choice : {"strategy", "overlap", "sum"}) {
    const auto name = pilot.settings.find(choice);
    if (name == pilot.settings.end()) continue;
    own.insert(*name);
    for (const auto& setting : pilot.settings)
      if (setting.first.starts_with(name->second + ".")) own.insert(setting);
  }
  return own;
}

/// Goes from many pilot runs to methods.
class Assembly {
 public:
  Assembly(const Gathered& gathered, const Wanted& wanted) : wanted_(wanted) {
    known_.left_out = gathered.left_out;
    known_.counted = !wanted.in_steps || std::ranges::any_of(gathered.pilots, [](auto& pilot) {
      return pilot.counted && pilot.batch > 0;
    });
    for (const Pilot& pilot : gathered.pilots) take(pilot);
  }

  std::variant<Known, Unknown> all() && {
    if (auto why = missing_method()) return *why;
    if (runs_.empty()) return servers_.value_or(none_left());
    if (auto why = unlike_experiments()) return *why;
    if (auto why = unlike_machines()) return *why;
    if (auto why = choose_label()) return *why;
    return assembled();
  }

 private:
  void take(const Pilot& pilot) {
    known_.unread_columns.insert(pilot.unread_columns.begin(), pilot.unread_columns.end());
    if (auto why = unlike(pilot, wanted_.settings, "the experiment"))
      leave_out(pilot, *why);
    else if (pilot.batch == 0)
      idle_.push_back(&pilot);
    else if (known_.counted && !pilot.counted)
      leave_out(pilot, wanted_.in_steps ? "its samples are unknown, unlike those of other runs"
                                        : "its samples are unknown; plan with --steps, or measure "
                                          "with --samples-per-step");
    else if (among(wanted_.with_servers, pilot))
      leave_out(pilot, servers_.emplace(of_servers(pilot.method)).why);
    else if (wanted_.methods.empty() || among(wanted_.methods, pilot))
      runs_.push_back(&pilot);
  }

  std::variant<Known, Unknown> assembled() {
    keep_full_nodes();
    no_cap_ = no_cap();
    if (std::isfinite(no_cap_)) known_.limit = no_cap_;
    for (const std::string& name : names()) add(name);
    if (known_.methods.empty())
      return Unknown{.why = "no pilot run was made on one full node without a power cap",
                     .pilot = "one full node with the local batch size of the experiment"};
    return std::move(known_);
  }

  void leave_out(const Pilot& pilot, const std::string& why) {
    known_.left_out.push_back(
        fmt::format("{}: {}", fs::path(pilot.source).filename().string(), why));
  }

  Unknown none_left() const {
    std::string why = "there is no pilot run of this experiment";
    if (!known_.left_out.empty()) why += fmt::format(" ({})", known_.left_out.back());
    return {.why = why,
            .pilot = wanted_.settings.empty()
                         ? "one full node, with `parajoule measure --torch` or `parajoule plan "
                           "FILE --run-pilots`"
                         : "one full node, as `parajoule plan --run-pilots` makes it"};
  }

  std::optional<Unknown> missing_method() const {
    std::vector<std::string> methods = wanted_.methods;
    const auto own = wanted_.settings.find("strategy");
    const bool named = !methods.empty();
    if (!named && own != wanted_.settings.end()) methods = {own->second};
    for (const std::string& method : methods) {
      if (among(wanted_.with_servers, {.method = method})) return of_servers(method);
      // A table may call its methods anything, but ours are known by their names.
      const auto fits = [&](const Pilot* run) {
        return among({method}, *run) ||
               (!named && run->settings.empty() && !among(wanted_.strategies, *run));
      };
      if ((named || !runs_.empty()) && std::ranges::none_of(runs_, fits))
        return Unknown{.why = "no pilot run used the method " + method,
                       .pilot = "one full node with this method"};
    }
    return {};
  }

  std::optional<Unknown> unlike_experiments() const {
    std::map<std::string, std::string> seen;
    for (const Pilot* run : runs_) {
      if (const auto why = unlike(*run, seen, "another"))
        return Unknown{.why = "the pilot runs are of different experiments: one " + *why,
                       .pilot = "one full node and name only that, or name the experiment file"};
      seen.insert(run->settings.begin(), run->settings.end());
    }
    return {};
  }

  std::optional<Unknown> unlike_machines() {
    for (const auto& pilots : {runs_, idle_})
      for (const Pilot* pilot : pilots) {
        if (pilot->machine.empty()) continue;
        if (known_.machine.empty()) known_.machine = pilot->machine;
        if (pilot->machine != known_.machine)
          return Unknown{
              .why = fmt::format("the pilot runs were made on nodes of two kinds: {}; {}",
                                 known_.machine, pilot->machine),
              .pilot = "nodes of the kind that the large run gets, and name no others"};
      }
    return {};
  }

  /// The best one that all have; of those on several nodes the time alone counts.
  std::optional<Unknown> choose_label() {
    for (const Label label : {Label::measured, Label::modelled}) {
      known_.label = label;
      if (std::ranges::all_of(runs_, [&](const Pilot* run) {
            return run->nodes > 1 || run->power.contains(label);
          }))
        return {};
    }
    return Unknown{
        .why =
            "some of the pilot runs have no energy, or only a measured and others only "
            "a modelled one",
        .pilot = "one full node whose power meters work; `parajoule doctor` checks them"};
  }

  void keep_full_nodes() {
    for (const Pilot* run : runs_) devices_ = std::max(devices_, run->devices);
    std::erase_if(runs_, [&](const Pilot* run) {
      if (run->devices == devices_) return false;
      leave_out(*run, fmt::format("ran on {} of a node's {} devices", run->devices, devices_));
      return true;
    });
  }

  std::set<std::string> names() const {
    std::set<std::string> names;
    for (const Pilot* run : runs_) names.insert(run->method);
    return names;
  }

  /// What devices may draw without a cap: nothing limits those that say nothing.
  double no_cap() const {
    double highest = 0;
    for (const Pilot* run : runs_)
      highest = std::max(highest, run->limit.value_or(std::numeric_limits<double>::infinity()));
    return highest;
  }

  Mean<base::Watts> waiting() const {
    Mean<base::Watts> mean;
    for (const auto& pilots : {runs_, idle_})
      for (const Pilot* pilot : pilots)
        if (const auto power = pilot->waiting.find(known_.label); power != pilot->waiting.end())
          mean.add(power->second);
    return mean;
  }

  /// Why a run tells nothing beside the others of its method.
  std::optional<std::string> alone(const Pilot& run, const Pilots& pilots) const {
    const auto& full = pilots.full;
    const double limit = run.limit.value_or(no_cap_);
    const bool capped = limit < no_cap_;
    if (run.nodes > 1 && capped)
      return fmt::format("had a cap on {} nodes; caps are measured on one node", run.nodes);
    if (capped && !full.contains(run.batch))
      return fmt::format("had a cap of {} W, and no run without one had its local batch of {}",
                         limit, run.batch);
    const bool between = full.begin()->first <= run.batch && run.batch <= full.rbegin()->first;
    if (run.nodes > 1 && !between)
      return fmt::format("ran on {} nodes, and no run on one node tells of its local batch of {}",
                         run.nodes, run.batch);
    return {};
  }

  void list(const Pilot& run, const Pilots& pilots) {
    if (const auto why = alone(run, pilots))
      leave_out(run, *why);
    else
      known_.sources.push_back(run.source);
  }

  void add_network(Pilots& pilots, double traffic) const {
    if (wanted_.network && traffic > 0) pilots.sum = base::Seconds(traffic / *wanted_.network);
  }

  void add(const std::string& name) {
    Sorted sorted(known_.label, devices_, no_cap_);
    const Pilot* first = nullptr;
    double traffic = 0;
    for (const Pilot* run : runs_) {
      if (run->method != name) continue;
      if (!first) first = run;
      sorted.add(*run);
      traffic = std::max(traffic, run->traffic);
      known_.programs = known_.programs || of_program(*run);
      known_.pretended = known_.pretended || run->settings.contains("ranks_per_node");
    }
    if (!first) return;  // names are those of the runs
    if (!sorted.has_full_node())
      return leave_out(*first, "no run of its method was made on one full node without a cap");
    Pilots pilots = sorted.pilots(waiting());
    for (const Pilot* run : runs_)
      if (run->method == name) list(*run, pilots);
    add_network(pilots, traffic);
    known_.methods.push_back({.name = name,
                              .model = Model(std::move(pilots)),
                              .beside = sorted.beside(wanted_.evaluations),
                              .settings = settings_of_method(*first, wanted_)});
  }

  const Wanted& wanted_;
  std::vector<const Pilot*> runs_;
  std::vector<const Pilot*> idle_;
  int devices_ = 1;
  double no_cap_ = 0;
  std::optional<Unknown> servers_;  ///< if a pilot run had parameter servers
  Known known_;
};

}  // namespace

std::variant<Known, Unknown> known_by(const Gathered& gathered, const Wanted& wanted) {
  return Assembly(gathered, wanted).all();
}

}  // namespace parajoule::plan

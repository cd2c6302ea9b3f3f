// Which of the gathered pilot runs count, and what they say of each method.

#include <algorithm>
#include <cctype>
#include <cmath>
#include <limits>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "analysis/plan/column_title.h"
#include "analysis/plan/gather.h"
#include "analysis/plan/pooled.h"
#include "analysis/plan/program_run.h"
#include "base/quantity.h"
#include "runs/experiment/keys.h"

namespace parajoule::plan {
namespace {

namespace fs = std::filesystem;
using energy::Label;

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
    // `device` says what was asked for, and `device_used` what came of it.
    if (key == "device" && value == "auto") continue;
    const auto own = pilot.settings.find(key == "device" ? "device_used" : key);
    if (own != pilot.settings.end() && own->second != value &&
        is(key == "device_used" ? "device" : key, experiment::Key::step, settings))
      return fmt::format("had {} = {}, {} has {}", key, own->second, whose, value);
  }
  return {};
}

/// Tables call methods with servers `BSP-PS`, `BytePS` or `async server`.
bool is_named_after_servers(const Pilot& pilot) {
  constexpr std::string_view names[] = {"ps",     "byteps",  "pserver",
                                        "server", "servers", "parameterserver"};
  const std::vector<std::string> words = words_of(pilot.method);
  return pilot.settings.empty() && std::ranges::find_first_of(words, names) != words.end();
}

/// The settings that make a method, of a run that had them.
std::map<std::string, std::string> settings_of_method(const Pilot& pilot, const Wanted& wanted) {
  if (pilot.settings.empty() && among(wanted.strategies, pilot))
    return {{"strategy", method_name(pilot.method)}};
  std::map<std::string, std::string> own;
  for (const auto& [key, value] : pilot.settings)
    // Older records lack the key `compression`.
    if (is(key, experiment::Key::method, pilot.settings) &&
        (key != "compression" || value != "none"))
      own.emplace(key, value);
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
  using Runs = std::vector<const Pilot*>;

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
    else if (among(wanted_.with_servers, pilot) || is_named_after_servers(pilot))
      leave_out(pilot, servers_.emplace(of_servers(pilot.method)).why);
    else if (wanted_.methods.empty() || among(wanted_.methods, pilot))
      runs_.push_back(&pilot);
  }

  std::variant<Known, Unknown> assembled() {
    keep_full_nodes();
    no_cap_ = no_cap();
    if (std::isfinite(no_cap_)) known_.limit = no_cap_;
    idle_power_ = waiting();
    std::map<std::string, Runs> methods;
    for (const Pilot* run : runs_) methods[run->method].push_back(run);
    for (auto& [name, runs] : methods) add(name, std::move(runs));
    if (known_.methods.empty())
      return Unknown{.why = "no pilot run without a power cap has an energy",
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

  /// The best label that all runs on the fewest nodes have. Runs on several need no energy.
  std::optional<Unknown> choose_label() {
    Runs metered = runs_;
    std::erase_if(metered, [](const Pilot* run) { return run->nodes > 1 && run->power.empty(); });
    std::ranges::sort(metered, {}, &Pilot::nodes);
    for (const Label label : {Label::measured, Label::modelled}) {
      known_.label = label;
      if (std::ranges::all_of(metered, [&](const Pilot* run) {
            return run->nodes > metered.front()->nodes || run->power.contains(label);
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

  /// What devices may draw without a cap: nothing limits those that say nothing.
  double no_cap() const {
    double highest = 0;
    for (const Pilot* run : runs_)
      highest = std::max(highest, run->limit.value_or(std::numeric_limits<double>::infinity()));
    return highest;
  }

  std::optional<base::Watts> waiting() const {
    base::Watts sum{};
    int count = 0;
    for (const auto& pilots : {runs_, idle_})
      for (const Pilot* pilot : pilots)
        if (const auto power = pilot->waiting.find(known_.label); power != pilot->waiting.end()) {
          sum += power->second;
          ++count;
        }
    return count > 0 ? std::optional(sum / count) : std::nullopt;
  }

  bool is_capped(const Pilot& run) const { return run.limit.value_or(no_cap_) < no_cap_; }

  /// Why a run tells nothing beside those of its method that had these batches on the base nodes.
  std::optional<std::string> alone(const Pilot& run, int base_nodes,
                                   const std::set<std::int64_t>& batches) const {
    const std::string base = base_nodes == 1 ? "one node" : nodes_text(base_nodes);
    if (run.nodes != base_nodes && is_capped(run))
      return fmt::format("had a cap on {}; caps are measured on {}", nodes_text(run.nodes), base);
    if (run.nodes <= base_nodes && !run.power.contains(known_.label))
      return "has no energy, which the runs on the fewest nodes need";
    if (is_capped(run) && !batches.contains(run.batch))
      return fmt::format("had a cap of {} W, and no run without one had its local batch of {}",
                         *run.limit, run.batch);
    if (run.batch < *batches.begin() || run.batch > *batches.rbegin())
      return fmt::format("ran on {} nodes, and no run on {} tells of its local batch of {}",
                         run.nodes, base, run.batch);
    return {};
  }

  void add(const std::string& name, Runs runs) {
    std::map<int, std::set<std::int64_t>> batches;  // by nodes
    for (const Pilot* run : runs)
      if (!is_capped(*run) && run->power.contains(known_.label))
        batches[run->nodes].insert(run->batch);
    if (batches.empty())
      return leave_out(*runs.front(), "no run of its method without a cap has an energy");
    const int base_nodes = batches.begin()->first;
    std::erase_if(runs, [&](const Pilot* run) {
      const auto why = alone(*run, base_nodes, batches.begin()->second);
      if (why) leave_out(*run, *why);
      return why.has_value();
    });
    double traffic = 0;
    for (const Pilot* run : runs) {
      known_.sources.push_back(run->source);
      traffic = std::max(traffic, run->traffic);
      known_.programs = known_.programs || of_program(*run);
      known_.pretended = known_.pretended || run->settings.contains("ranks_per_node");
    }
    Pooled all = pooled(runs, {known_.label, base_nodes, no_cap_, idle_power_, wanted_.evaluations,
                               wanted_.interims});
    if (wanted_.network && traffic > 0) all.pilots.sum = base::Seconds(traffic / *wanted_.network);
    known_.methods.push_back({.name = name,
                              .model = Model(std::move(all.pilots)),
                              .beside = all.beside,
                              .settings = settings_of_method(*runs.front(), wanted_)});
  }

  const Wanted& wanted_;
  std::vector<const Pilot*> runs_;
  std::vector<const Pilot*> idle_;
  int devices_ = 1;
  double no_cap_ = 0;
  std::optional<base::Watts> idle_power_;
  std::optional<Unknown> servers_;  ///< if a pilot run had parameter servers
  Known known_;
};

}  // namespace

std::variant<Known, Unknown> known_by(const Gathered& gathered, const Wanted& wanted) {
  return Assembly(gathered, wanted).all();
}

}  // namespace parajoule::plan

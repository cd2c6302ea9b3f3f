#include "analysis/show/report/ranking.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/show/report/target.h"

namespace parajoule::report {
namespace {

using SimulatedRuns = std::vector<const SimulatedRun*>;

bool has_finished(const SimulatedRun* run) { return run->standing == store::Standing::done; }

/// A simulation repeats exactly, so another run with the same seed and result adds nothing. Nor
/// does a failure that was tried again.
RateRuns without_copies(SimulatedRuns runs) {
  const auto result = [](const SimulatedRun* run) {
    return run->curve.empty() ? 0 : run->curve.back().energy_kwh;
  };
  std::ranges::stable_sort(runs, {}, [](const SimulatedRun* run) {
    return std::tuple(!has_finished(run), run->seed.size(), run->seed);
  });
  RateRuns kept;
  for (const SimulatedRun* run : runs)
    if (std::ranges::none_of(kept.runs, [&](const SimulatedRun* other) {
          return other->seed == run->seed && (!has_finished(run) || result(other) == result(run));
        }))
      kept.runs.push_back(run);
  return kept;
}

std::string method_with_compression(const SimulatedRun& run) {
  const std::string compression = run.setting("compression");
  return run.setting("method") +
         (compression.empty() || compression == "none" ? "" : " with " + compression);
}

std::string name_among(const SimulatedRun& run, const std::vector<RankedMethod>& methods) {
  const std::string name = method_with_compression(run);
  SimulatedRuns alike;
  for (const RankedMethod& other : methods)
    if (method_with_compression(other.first_run()) == name) alike.push_back(&other.first_run());
  std::vector<std::string> own;
  for (const auto& setting : run.settings) {
    const std::string& key = setting.first;
    // A run lacks an option if it has made another choice, which is named instead.
    const auto differs = [&](const SimulatedRun* other) {
      return other->settings.contains(key) ? other->setting(key) != setting.second
                                           : !key.contains('.');
    };
    if (key != "learning_rate" && std::ranges::any_of(alike, differs))
      own.push_back(key + ' ' + setting.second);
  }
  return own.empty() ? name : fmt::format("{} ({})", name, fmt::join(own, ", "));
}

/// The names of a study's cases are used if each method has its own.
void name_methods(std::vector<RankedMethod>& methods) {
  std::set<std::string> cases;
  for (const RankedMethod& method : methods) cases.insert(method.first_run().case_name);
  const bool has_cases = cases.size() > 1 && cases.size() == methods.size() && !cases.contains("");
  std::multiset<std::string> names;
  for (RankedMethod& method : methods) {
    method.name =
        has_cases ? method.first_run().case_name : name_among(method.first_run(), methods);
    names.insert(method.name);
  }
  for (RankedMethod& method : methods)
    if (names.count(method.name) > 1) method.name += " (" + method.first_run().id + ")";
}

std::vector<RankedMethod> methods_among(const SimulatedRuns& runs) {
  // Some options of `simulate` are no settings, and show only in its result.
  std::map<std::pair<SimulatedRun::Settings, double>, std::map<std::string, SimulatedRuns>> groups;
  for (const SimulatedRun* run : runs) {
    SimulatedRun::Settings settings = run->settings;
    settings.erase("learning_rate");
    groups[{settings, run->simulation.prediction.step.time.count()}][run->setting("learning_rate")]
        .push_back(run);
  }
  std::vector<RankedMethod> methods;
  for (const auto& [settings, rates] : groups) {
    RankedMethod& method = methods.emplace_back();
    for (const auto& [rate, seeds] : rates) method.rates.push_back(without_copies(seeds));
  }
  name_methods(methods);
  return methods;
}

double lowest_of(const SimulatedRun& run, double Evaluation::* metric) {
  double lowest = INFINITY;
  for (const Evaluation& evaluation : run.curve) lowest = std::fmin(lowest, evaluation.*metric);
  return lowest;
}

/// Returns the lowest error that a configuration reached with all its seeds.
double lowest_sure_error(const ClusterRanking& cluster) {
  double lowest = INFINITY;
  for (const RankedMethod& method : cluster.methods)
    for (const RateRuns& rate : method.rates) {
      double highest = 0;
      for (const SimulatedRun* run : rate.runs)
        highest =
            std::max(highest, has_finished(run) ? lowest_of(*run, &Evaluation::error) : HUGE_VAL);
      lowest = std::min(lowest, highest);
    }
  return lowest;
}

void choose_target(const Target& asked, const std::vector<ClusterRanking>& all,
                   ClusterRanking& cluster) {
  const SimulatedRun& first = cluster.methods.front().first_run();
  const auto shares_target = [&](const RankedMethod& method) {
    return method.first_run().target == first.target;
  };
  if (asked.is_set()) {
    cluster.target = asked;
    cluster.target_origin = "The target was set on the command line.";
  } else if (first.target.is_set() && std::ranges::all_of(cluster.methods, shares_target)) {
    cluster.target = first.target;
    cluster.target_origin = "The target is that of the experiment.";
  } else {
    double lowest = INFINITY;
    for (const ClusterRanking& other : all)
      if (other.methods.front().first_run().setting("data") == first.setting("data"))
        lowest = std::min(lowest, lowest_sure_error(other));
    if (std::isinf(lowest)) return;
    cluster.target.error = std::stod(fmt::format("{:.3g}", 1.1 * lowest));
    cluster.target_origin =
        "The target is a tenth above the lowest error that a configuration reached with all its "
        "seeds; --target-error or --target-loss sets another.";
  }
}

void count_outcomes(const ClusterRanking& cluster, RateRuns& rate) {
  for (const SimulatedRun* run : rate.runs) {
    if (!has_finished(run)) {
      ++(run->has_diverged ? rate.diverged : rate.failed);
      continue;
    }
    if (const double lowest = lowest_of(*run, cluster.metric()); std::isfinite(lowest))
      rate.lowest.push_back(lowest);
    const auto first = std::ranges::find_if(
        run->curve, [&](const Evaluation& each) { return reaches(each, cluster.target); });
    if (first != run->curve.end()) rate.reached.push_back(*first);
  }
}

/// Lower is better.
std::tuple<double, double, double> merit_of(const RateRuns& rate) {
  const SimulatedRun& run = *rate.runs.front();
  if (!run.simulation.has_trained)
    return {run.simulation.prediction.fits_memory ? 0 : 1, joules_per_sample(run), 0};
  const auto mean = [](const std::optional<Sample>& sample) {
    return sample ? sample->mean : HUGE_VAL;
  };
  return {-double(rate.reached.size()) / double(rate.runs.size()),
          mean(rate.to_target(&Evaluation::energy_kwh)), mean(sample_of(rate.lowest))};
}

void put_best_first(ClusterRanking& cluster) {
  for (RankedMethod& method : cluster.methods) {
    for (RateRuns& rate : method.rates) count_outcomes(cluster, rate);
    std::ranges::stable_sort(method.rates, {}, [](const RateRuns& rate) {
      return std::tuple(rate.reached.empty(), -std::ssize(rate.runs), merit_of(rate));
    });
  }
  std::ranges::stable_sort(cluster.methods, {},
                           [](const RankedMethod& method) { return merit_of(method.best()); });
}

}  // namespace

std::optional<Sample> RateRuns::to_target(double Evaluation::* number) const {
  std::vector<double> values;
  for (const Evaluation& evaluation : reached) values.push_back(evaluation.*number);
  return sample_of(values);
}

double joules_per_sample(const SimulatedRun& run) {
  const run::Simulation::Prediction& prediction = run.simulation.prediction;
  return prediction.samples_per_step > 0
             ? prediction.step.simulated.value / prediction.samples_per_step
             : HUGE_VAL;
}

std::vector<ClusterRanking> rank_methods(const std::vector<SimulatedRun>& runs,
                                         const Target& asked) {
  std::set<std::string> models, data;
  for (const SimulatedRun& run : runs) {
    models.insert(run.simulation.model);
    if (run.simulation.has_trained) data.insert(run.setting("data"));
  }
  std::map<std::pair<bool, std::string>, SimulatedRuns> groups;
  for (const SimulatedRun& run : runs) {
    if (run.is_resumed || !(has_finished(&run) || run.standing == store::Standing::failed))
      continue;
    std::string name = run.simulation.cluster();
    if (models.size() > 1) name += " for " + run.simulation.model;
    if (data.size() > 1 && run.simulation.has_trained) name += " with " + run.setting("data");
    groups[{!run.simulation.has_trained, name}].push_back(&run);
  }
  std::vector<ClusterRanking> clusters;
  for (const auto& [key, own] : groups) {
    clusters.push_back({.name = key.second,
                        .has_trained = !key.first,
                        .methods = methods_among(own),
                        .error_name = "validation error"});
    for (const SimulatedRun& run : runs)
      if (!run.error_name.empty() && run.setting("data") == own.front()->setting("data"))
        clusters.back().error_name = run.error_name;
  }
  for (ClusterRanking& cluster : clusters) {
    if (cluster.has_trained) choose_target(asked, clusters, cluster);
    put_best_first(cluster);
  }
  return clusters;
}

}  // namespace parajoule::report

#include "analysis/show/report/target.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"
#include "metering/store/target.h"

namespace parajoule::report {
namespace {

double lowest_common_error(const std::vector<Attempts>& all) {
  double common = NAN;
  for (const Attempts& attempts : all)
    for (const auto& run : attempts.point.evaluations) {
      double best = NAN;
      for (const Evaluation& evaluation : run) best = std::fmin(best, evaluation.error);
      common = std::fmax(common, best);
    }
  return common;
}

/// One target holds for one metric: the top-1 error if any run has it.
std::string error_name_of(const std::vector<Attempts>& all) {
  for (const Attempts& attempts : all)
    if (attempts.point.error_name.ends_with('%')) return attempts.point.error_name;
  return all.front().point.error_name;
}

bool has_loss(const Point& point) {
  return std::ranges::any_of(point.evaluations.front(),
                             [](const Evaluation& each) { return !std::isnan(each.loss); });
}

}  // namespace

bool reaches(const Evaluation& evaluation, const Target& target) {
  return store::meets_target(evaluation.error, target.error) ||
         store::meets_target(evaluation.loss, target.loss);
}

std::optional<Sample> Attempts::sample(double Evaluation::* number) const {
  if (number == &Evaluation::energy_kwh && !point.energy_kwh) return {};
  std::vector<double> values;
  for (const Evaluation& evaluation : reached) {
    if (std::isnan(evaluation.*number)) return {};
    values.push_back(evaluation.*number);
  }
  return sample_of(values);
}

std::string CostToTarget::text(const Target& values) const {
  std::string words;
  if (values.error)
    words = fmt::format("a {} of {:.4g}{}", error_name.substr(0, error_name.find(',')),
                        *values.error, error_name.ends_with('%') ? " %" : "");
  if (values.loss)
    words += fmt::format("{}a loss of {:.4g}", values.error ? " or " : "", *values.loss);
  return words;
}

std::optional<CostToTarget> cost_to_target(const Request& request) {
  std::vector<Attempts> all;
  for (auto& [name, series, point] : named_points(request))
    if (!point.evaluations.empty()) all.push_back({std::move(name), std::move(point)});
  if (all.empty()) return {};
  CostToTarget cost{.target = request.target,
                    .error_name = error_name_of(all),
                    .origin = "The target was set on the command line.",
                    .asked = true};
  const Target first = all.front().point.target;
  const bool shared =
      std::ranges::all_of(all, [&](const Attempts& each) { return each.point.target == first; });
  if (!cost.target.is_set() && shared) {
    cost.target = first;
    cost.origin = "The target is that of the experiment.";
    cost.asked = first.is_set();
  }
  std::erase_if(all, [&](const Attempts& each) {
    return cost.target.loss && !cost.target.error ? !has_loss(each.point)
                                                  : each.point.error_name != cost.error_name;
  });
  if (all.empty()) return {};
  if (!cost.target.is_set()) {
    cost.target.error = lowest_common_error(all);
    cost.origin =
        "The target is the lowest error that all runs reached; --target-error or --target-loss "
        "sets another.";
  }
  for (Attempts& attempts : all)
    for (const auto& run : attempts.point.evaluations) {
      const auto at = std::ranges::find_if(
          run, [&](const Evaluation& evaluation) { return reaches(evaluation, cost.target); });
      if (at != run.end()) attempts.reached.push_back(*at);
    }
  cost.all = std::move(all);
  return cost;
}

}  // namespace parajoule::report

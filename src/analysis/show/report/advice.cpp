#include "analysis/show/report/advice.h"

#include <algorithm>
#include <functional>
#include <map>

#include "analysis/statistics/chance.h"

namespace parajoule::report {
namespace {

const run::Finding* with_cause(const std::vector<run::Finding>& findings,
                               const std::string& cause) {
  const auto found = std::ranges::find(findings, cause, &run::Finding::cause);
  return found == findings.end() ? nullptr : &*found;
}

/// There is none with too few repeats, or for a cause that has no share of the time.
std::optional<double> p_of_small_share(std::span<const RunDigest* const> runs,
                                       const std::string& cause) {
  std::map<std::string, statistics::Group> repeats;
  for (const RunDigest* run : runs) {
    const run::Finding* finding = with_cause(run->candidates, cause);
    if (finding && !finding->share) return {};
    repeats[run->configuration].push_back(finding ? *finding->share : 0);
  }
  std::vector<statistics::Group> groups;
  for (auto& [configuration, shares] : repeats) groups.push_back(std::move(shares));
  return statistics::p_of_mean_above(groups, run::least_share);
}

Advice mean_advice(std::span<const RunDigest* const> runs, const std::string& cause) {
  Advice advice{.finding = {}, .runs = 0};
  std::map<std::vector<int>, int> blamed;
  run::Cost sum;
  for (const RunDigest* run : runs) {
    const run::Finding* finding = with_cause(run->findings, cause);
    if (finding && ++blamed[finding->ranks] > advice.runs)
      advice = {*finding, blamed[finding->ranks]};
    if (!finding) finding = with_cause(run->candidates, cause);
    if (finding && finding->saving) sum += *finding->saving;
  }
  if (advice.finding.saving) advice.finding.saving = sum * (1 / double(runs.size()));
  return advice;
}

}  // namespace

std::vector<Advice> advice_for(std::span<const RunDigest* const> runs, int series) {
  std::vector<Advice> all;
  if (runs.size() == 1) {
    for (const run::Finding& finding : runs.front()->findings) all.push_back({finding});
    return all;
  }
  std::map<std::string, std::optional<double>> tests;
  for (const RunDigest* run : runs)
    for (const run::Finding& finding : run->candidates)
      if (!tests.contains(finding.cause))
        tests[finding.cause] = p_of_small_share(runs, finding.cause);
  std::vector<double> p;
  for (const auto& [cause, found] : tests) p.push_back(found.value_or(1));
  p = statistics::by_holm(p);
  for (std::size_t i = 0; const auto& test : tests) {
    const bool holds = p[i++] * series < statistics::level || !test.second;
    const auto count = std::ranges::count_if(runs, [&](const RunDigest* run) {
      return with_cause(run->findings, test.first) != nullptr;
    });
    if (count == std::ssize(runs) || (2 * count > std::ssize(runs) && holds))
      all.push_back(mean_advice(runs, test.first));
  }
  std::ranges::stable_sort(all, std::greater<>(), [&](const Advice& one) {
    return runs.front()->saved_joules(one.finding);
  });
  return all;
}

}  // namespace parajoule::report

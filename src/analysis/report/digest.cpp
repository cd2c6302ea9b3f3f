#include "analysis/report/digest.h"

#include <algorithm>
#include <functional>

namespace parajoule::report {

energy::Uncertainty uncertainty_of(const run::Run& run, energy::Label label) {
  const energy::Totals& totals = run.whole.totals;
  if (label == energy::Label::measured && totals.measured) return totals.measured->uncertainty();
  if (label == energy::Label::modelled && totals.modelled) return totals.modelled->uncertainty();
  return {};
}

RunDigest digest_of(const run::Run& run) {
  RunDigest digest{.run = {run.header.name, run.header.id},
                   .label = run.label(),
                   .total = run.cost(),
                   .findings = run::diagnose(run),
                   .candidates = run::diagnose(run, 0),
                   .amounts = summary::amounts_of(run)};
  if (const double joules = digest.joules(digest.total); joules > 0)
    digest.uncertainty = uncertainty_of(run, *digest.label).whole().value / joules;
  if (!run.training) return digest;
  const run::Training& training = *run.training;
  digest.activities = training.whole;
  digest.has_phases = training.has_phases;
  digest.is_pipeline = training.is_pipeline;
  digest.steps = double(training.steps);
  digest.samples = double(training.samples);
  digest.tokens = double(training.tokens);
  digest.in_steps = training.step() * digest.steps;
  return digest;
}

void RunDigest::add_generation(const RunDigest& earlier) {
  // A generation can end before its first step.
  if (!activities) activities.emplace()[run::Activity::start] = total;
  // An attempt without a price or an intensity takes that of the later ones.
  for (summary::Converted& amount : amounts) {
    const auto same = std::ranges::find_if(earlier.amounts, [&](const summary::Converted& other) {
      return other.what == amount.what && other.label == amount.label;
    });
    const bool has_own = same != earlier.amounts.end();
    const double factor =
        has_own ? 1 : earlier.total.energy(amount.label) / total.energy(amount.label);
    for (const auto number : {&summary::Converted::value, &summary::Converted::half_width})
      amount.*number += factor * (has_own ? *same : amount).*number;
  }
  total += earlier.total;
  if (!label || earlier.label == energy::Label::measured) label = earlier.label;
  if (earlier.activities)
    *activities += *earlier.activities;
  else
    (*activities)[run::Activity::start] += earlier.total;
  has_phases |= earlier.has_phases;
  steps += earlier.steps;
  samples += earlier.samples;
  tokens += earlier.tokens;
  in_steps += earlier.in_steps;
  for (const auto list : {&RunDigest::findings, &RunDigest::candidates}) {
    std::vector<run::Finding>& own = this->*list;
    for (const run::Finding& finding : earlier.*list) {
      if (finding.is_of_job) continue;
      const auto same = std::ranges::find(own, finding.cause, &run::Finding::cause);
      if (same == own.end())
        own.push_back(finding);
      else if (same->saving && finding.saving)
        *same->saving += *finding.saving;
    }
    std::ranges::stable_sort(own, std::greater<>(),
                             [&](const run::Finding& one) { return saved_joules(one); });
  }
}

}  // namespace parajoule::report

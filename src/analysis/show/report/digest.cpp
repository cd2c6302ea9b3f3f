#include "analysis/show/report/digest.h"

#include <algorithm>
#include <functional>

namespace parajoule::report {

energy::Uncertainty uncertainty_of(const run::Run& run, energy::Label label) {
  const auto total = run::total_of(run.whole.totals, label);
  return total && label != energy::Label::simulated ? total->uncertainty : energy::Uncertainty();
}

RunDigest digest_of(const run::Run& run) {
  const run::Job& job = run.job;
  const run::Usage usage = job.usage();
  RunDigest digest{.run = {run.header.name, run.header.id},
                   .label = run::label_of(usage.totals),
                   .total = usage.cost(),
                   .has_phases = run.training && run.training->has_phases,
                   .is_pipeline = run.training && run.training->is_pipeline,
                   .steps = double(job.sum(&run::Attempt::steps)),
                   .samples = double(job.known_sum(&run::Attempt::samples)),
                   .work = job.work(),
                   .scores = job.scores(),
                   .in_steps = job.sum(&run::Attempt::in_steps),
                   .findings = run::diagnose(run),
                   .candidates = run::diagnose(run, 0),
                   .amounts = summary::amounts_of(job)};
  if (const double joules = digest.joules(digest.total);
      joules > 0 && digest.label != energy::Label::simulated)
    digest.uncertainty =
        run::total_of(usage.totals, *digest.label)->uncertainty.whole().value / joules;
  if (!job.records.empty())
    digest.rates = {job.per_kilowatt_hour(&run::Conversions::price, job.records.size() - 1),
                    job.per_kilowatt_hour(&run::Conversions::carbon, job.records.size() - 1)};
  if (run.training || job.records.size() > 1) digest.activities = usage.activities;
  return digest;
}

void RunDigest::add_findings(const RunDigest& earlier) {
  has_phases |= earlier.has_phases;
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

// The findings about a whole job: its start-ups, stalls and lost work.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/run/checks.h"
#include "analysis/run/wording.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {

namespace {

using base::Seconds;

std::string count_of(std::int64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

/// A job's only start-up is a finding if it is long, and once the job has had time to train.
std::optional<Finding> check_start_ups(const Run& run) {
  constexpr Seconds long_start{60};
  const Job& job = run.job;
  const Cost cost = job.sum(&Attempt::start_up);
  const bool is_long = cost.time > std::max(long_start, least_share * run.wall()) &&
                       !store::may_be_running(run.standing);
  const auto count = std::ssize(job.attempts);
  if (job.sum(&Attempt::steps) == 0 || (count < 2 && !is_long)) return {};
  const std::string lines = start_lines_text(run);
  return Finding{.cause = "start_up",
                 .title = count > 1 ? "start-up of " + count_of(count, "attempt") : "start-up",
                 .evidence = fmt::format("{} took {} until all ranks trained{}",
                                         count > 1 ? "an average attempt" : "the job",
                                         terminal::spoken(cost.time / double(count)),
                                         lines.empty() ? "" : ": " + lines),
                 .remedy = count > 1 ? "restart less often, and keep prepared data and caches"
                                     : "prepare data and weights before the job gets its devices",
                 .saving = cost,
                 .comes_once = count == 1};
}

/// A last attempt without any checkpoint is left out, because it may be a trial. So is a job's only
/// attempt if it was stopped without a scheduler, as a sample is.
std::optional<Finding> check_lost_work(const Run& run) {
  if (run.was_stopped && run.job.attempts.size() == 1 && run.configuration.slurm_job.empty())
    return {};
  Cost cost;
  std::int64_t steps = 0, deaths = 0, unsaved = 0;
  for (const Attempt& attempt : run.job.attempts) {
    const bool is_trial = &attempt == &run.job.attempts.back() && !attempt.has_checkpoint;
    if (!attempt.has_died() || attempt.unsaved_steps == 0 || is_trial) continue;
    cost += attempt.unsaved;
    steps += attempt.unsaved_steps;
    ++deaths;
    unsaved += attempt.has_checkpoint ? 0 : 1;
  }
  if (deaths == 0) return {};
  return Finding{.cause = "lost_work",
                 .title = "lost work of " + count_of(steps, "step"),
                 .evidence = fmt::format(
                     "{} died with steps after {} last checkpoint{}", count_of(deaths, "attempt"),
                     deaths == 1 ? "its" : "their",
                     unsaved > 0 ? fmt::format("; in {}, no checkpoint was seen", unsaved) : ""),
                 .remedy = "save more often, and also on the scheduler's signal",
                 .saving = cost};
}

/// The steps count on from attempt to attempt.
Stall longest_stall_of(const Job& job) {
  Stall longest;
  for (std::int64_t before = 0; const Attempt& attempt : job.attempts) {
    if (attempt.longest_stall.cost.time > longest.cost.time)
      (longest = attempt.longest_stall).step += before;
    before += attempt.steps;
  }
  return longest;
}

std::string remedy_for_standstill(const Standstill& standstill, const Run& run) {
  using enum Standstill::Cause;
  const RankPlace& place = standstill.places.front();
  const std::string ranks = numbered("rank", standstill.culprits);
  if (standstill.cause == skipped || standstill.cause == alone)
    return remedy_for("different collectives", run);
  if (standstill.cause == pause) return remedy_for("long pause", run);
  if (standstill.cause == late && place.frames.empty())
    return remedy_for(place.state == RankState::ended ? "ended rank" : "silent rank", run, ranks);
  if (place.state >= RankState::gpu) return remedy_for("all ranks wait", run);
  if (standstill.cause == late || (standstill.places.size() == 1 && !place.frames.empty()))
    return remedy_for("hang at a line", run, place.frames.back().place());
  return remedy_for("hang", run);
}

void name_standstill(const Run& run, Finding& finding) {
  if (!run.training || !run.training->standstill) return;
  const Standstill& standstill = *run.training->standstill;
  if (standstill_sentences(standstill).empty()) return;
  finding.remedy = remedy_for_standstill(standstill, run);
  if (standstill.culprits.empty()) return;
  finding.ranks = standstill.culprits;
  finding.title += ", " + culprit_text(standstill);
}

std::optional<Finding> check_stalls(const Run& run) {
  const Job& job = run.job;
  const auto hangs = std::ranges::count_if(
      job.attempts, [](const Attempt& attempt) { return attempt.hang.time > Seconds(0); });
  const int stalls = job.sum(&Attempt::stalls);
  if (stalls + hangs == 0) return {};
  const bool lasts =
      store::may_be_running(run.standing) && job.attempts.back().hang.time > Seconds(0);
  const Stall longest = longest_stall_of(job);
  std::vector<std::string> evidence;
  if (stalls > 0)
    evidence.push_back(fmt::format(
        "step {} took {} longer than usual ({})", longest.step, terminal::spoken(longest.cost.time),
        longest.ranks.empty() ? "all ranks waited for each other"
                              : fmt::format("{} on {}", names_of(longest.activity).title,
                                            numbered("rank", longest.ranks))));
  if (const auto fatal = hangs - (lasts ? 1 : 0); fatal > 0)
    evidence.push_back(count_of(fatal, "attempt") + " stood still before dying");
  if (lasts)
    evidence.emplace_back(
        "the job stands still now, unless it is in its longest evaluation or checkpoint so far");
  Finding finding{
      .cause = "stall",
      .title = stalls + hangs > 1 ? fmt::format("stalls ({})", stalls + hangs) : "stall",
      .ranks = longest.ranks,
      .evidence = fmt::to_string(fmt::join(evidence, "; ")),
      .remedy = hangs > 0 ? remedy_for("hang", run)
                          : "look in the job's and the system's logs at that step",
      .saving = job.sum(&Attempt::stalled) + job.sum(&Attempt::hang)};
  name_standstill(run, finding);
  return finding;
}

}  // namespace

std::vector<Finding> job_findings(const Run& run) {
  std::vector<Finding> findings;
  for (const auto check : {check_start_ups, check_lost_work, check_stalls})
    if (auto finding = check(run)) {
      finding->is_of_job = true;
      findings.push_back(*std::move(finding));
    }
  return findings;
}

}  // namespace parajoule::run

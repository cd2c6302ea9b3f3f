#include "analysis/run/job.h"

#include <algorithm>
#include <cmath>
#include <set>

#include "analysis/run/run.h"
#include "base/error.h"
#include "metering/measure/requeue.h"
#include "metering/store/folder.h"

namespace parajoule::run {
namespace {

template <class Value>
void add_known(std::optional<Value>& sum, const std::optional<Value>& part) {
  if (part) sum = sum.value_or(Value{}) + *part;
}

/// An earlier attempt may take a while to end, but it does not last for most of the next one.
bool went_on_beside(const std::filesystem::path& earlier, const Configuration& later) {
  constexpr base::Seconds latest_write{2};
  return later.overlap && measure::time_after(later.overlap->continued_at, earlier) >
                              std::max(latest_write, later.overlap->length / 2);
}

const Attempt& longest_of(const std::vector<Attempt>& attempts) {
  return *std::ranges::max_element(attempts, {}, &Attempt::steps);
}

double tokens_without_padding(const Attempt& attempt, const Attempt& longest) {
  return double(attempt.tokens) * (1 - attempt.padding.value_or(longest.padding.value_or(0)));
}

/// `earlier` has the work before an attempt, and `own` all of that attempt's.
ScorePoint point_of(const AttemptScore& score, const ScorePoint& earlier, const ScorePoint& own) {
  return {.steps = earlier.steps + std::round(score.share_of_steps * own.steps),
          .samples = earlier.samples + std::round(score.share_of_samples * own.samples),
          .tokens = earlier.tokens + std::round(score.share_of_samples * own.tokens),
          .value = score.value};
}

void add_point(const std::string& name, const ScorePoint& point, Scores& scores) {
  const auto known = std::ranges::find(scores, name, &ScoreSeries::name);
  auto& points = (known == scores.end() ? scores.emplace_back(ScoreSeries{name}) : *known).points;
  if (!points.empty() && points.back().steps >= point.steps) points.pop_back();
  points.push_back(point);
}

}  // namespace

std::optional<LabelTotal> total_of(const energy::Totals& totals, energy::Label label) {
  const auto of = [](const auto& total) -> std::optional<LabelTotal> {
    if (!total) return {};
    return LabelTotal{total->energy(), total->uncertainty()};
  };
  if (label == energy::Label::measured) return of(totals.measured);
  return label == energy::Label::modelled ? of(totals.modelled) : of(totals.simulated);
}

std::optional<energy::Label> label_of(const energy::Totals& totals) {
  for (const energy::Label label : labels)
    if (total_of(totals, label)) return label;
  return {};
}

Cost cost_of(base::Seconds time, const energy::Totals& totals) {
  Cost cost{.time = time};
  for (const energy::Label label : labels)
    if (const auto total = total_of(totals, label)) cost.energy(label) = total->energy;
  return cost;
}

Usage& Usage::operator+=(const Usage& other) {
  wall += other.wall;
  device_time += other.device_time;
  totals += other.totals;
  for (const auto& [label, kinds] : other.device_kinds)
    for (const auto& [kind, energy] : kinds) device_kinds[label][kind] += energy;
  rest_of_nodes += other.rest_of_nodes;
  lacks_whole_nodes |= other.lacks_whole_nodes;
  activities += other.activities;
  has_steps |= other.has_steps;
  for (const auto count : {&Usage::samples, &Usage::tokens, &Usage::passes, &Usage::sent_bytes})
    add_known(this->*count, other.*count);
  add_known(waiting, other.waiting);
  add_known(start_up, other.start_up);
  peak_bytes = std::max(peak_bytes, other.peak_bytes);
  return *this;
}

void Job::prepend(const Job& earlier) {
  attempts.insert(attempts.begin(), earlier.attempts.begin(), earlier.attempts.end());
  records.insert(records.begin(), earlier.records.begin(), earlier.records.end());
  missing = earlier.missing;
  if (!beside) beside = earlier.beside;
}

Usage Job::usage() const {
  Usage sum = usage_before(records.size());
  for (const JobRecord& record : records)
    for (const energy::Label label : labels)
      if (total_of(sum.totals, label) && !total_of(record.usage.totals, label) &&
          record.usage.wall > base::Seconds(0))
        sum.totals.mark_partial(label,
                                {"the run " + record.id, base::Seconds(0), record.usage.wall});
  return sum;
}

Usage Job::usage_before(std::size_t record) const {
  Usage sum;
  for (std::size_t i = 0; i < record; ++i) sum += records[i].usage;
  return sum;
}

std::int64_t Job::steps_before(std::size_t record) const {
  std::int64_t steps = 0;
  for (const Attempt& attempt : attempts) {
    if (attempt.run_id == records[record].id) break;
    steps += attempt.steps;
  }
  return steps;
}

std::int64_t Job::known_sum(std::int64_t Attempt::* count) const {
  const auto lacks_it = [&](const Attempt& attempt) {
    return attempt.steps > 0 && attempt.*count == 0;
  };
  return std::ranges::any_of(attempts, lacks_it) ? 0 : sum(count);
}

std::optional<Work> Job::work() const {
  if (sum(&Attempt::steps) <= 0) return {};
  // What cannot be added up is that of the attempt with the most steps.
  const Attempt& longest = longest_of(attempts);
  Work work{
      .steps = double(sum(&Attempt::steps)),
      .samples = double(known_sum(&Attempt::samples)),
      .recurring = {.periods = longest.recurring.periods, .scatter = longest.recurring.scatter}};
  const auto trained = double(
      std::ranges::count_if(attempts, [](const Attempt& attempt) { return attempt.steps > 0; }));
  const auto places = double(known_sum(&Attempt::tokens));
  for (const Attempt& attempt : attempts) {
    if (attempt.steps <= 0) continue;
    if (places > 0) work.tokens += tokens_without_padding(attempt, longest);
    work.recurring.activities += attempt.recurring.activities;
    work.recurring.other_compilation += attempt.recurring.other_compilation;
    work.once += (attempt.cost + attempt.recurring.activities.total() * -1) * (1 / trained);
  }
  if (work.tokens > 0 && longest.padding) work.padding = 1 - work.tokens / places;
  return work;
}

std::optional<Work> Job::work_of_last_record() const {
  Job last{.attempts = attempts};
  std::erase_if(last.attempts,
                [&](const Attempt& attempt) { return attempt.run_id != attempts.back().run_id; });
  return last.work();
}

Scores Job::scores() const {
  const bool has_samples = known_sum(&Attempt::samples) > 0,
             has_tokens = known_sum(&Attempt::tokens) > 0;
  // An attempt that took no step has not replaced the work of the one before.
  std::int64_t later_steps = sum(&Attempt::steps);
  Scores scores;
  ScorePoint earlier;
  for (const Attempt& attempt : attempts) {
    const ScorePoint own{
        .steps = double(attempt.steps),
        .samples = has_samples ? double(attempt.samples) : 0,
        .tokens = has_tokens ? tokens_without_padding(attempt, longest_of(attempts)) : 0};
    later_steps -= attempt.steps;
    const bool loses = later_steps > 0 && attempt.unsaved_steps > 0;
    const double kept = loses ? 1 - double(attempt.unsaved_steps) / own.steps : 1;
    const ScorePoint end = point_of({"", 0, kept, kept}, earlier, own);
    for (const AttemptScore& score : attempt.scores)
      if (const ScorePoint point = point_of(score, earlier, own); point.steps <= end.steps)
        add_point(score.name, point, scores);
    earlier = end;
  }
  return scores;
}

Conversions Job::conversions() const {
  Conversions latest;
  for (const JobRecord& record : records)
    for (const Factor factor : {&Conversions::pue, &Conversions::carbon, &Conversions::price})
      if (record.conversions.*factor) latest.*factor = record.conversions.*factor;
  return latest;
}

std::optional<double> Job::per_kilowatt_hour(Factor factor, std::size_t record) const {
  const Conversions& own = records[record].conversions;
  const Conversions given = own.*factor ? own : conversions();
  if (!(given.*factor)) return {};
  return *(given.*factor) * (factor == &Conversions::pue ? 1 : given.pue.value_or(1));
}

bool Job::has_one_rate(Factor factor) const {
  for (std::size_t i = 1; i < records.size(); ++i)
    if (per_kilowatt_hour(factor, i) != per_kilowatt_hour(factor, 0)) return false;
  return true;
}

std::optional<double> Job::amount_before(std::size_t record, Factor factor,
                                         energy::Label label) const {
  double amount = 0;
  for (std::size_t i = 0; i < record; ++i) {
    const auto rate = per_kilowatt_hour(factor, i);
    if (!rate) return {};
    amount += *rate * base::kilowatt_hours(records[i].usage.cost().energy(label));
  }
  return amount;
}

Job earlier_attempts(const RunFacts& run, Basis basis,
                     const std::function<void(const Run&)>& visit) {
  const auto folder = run.file.has_parent_path() ? run.file.parent_path() : ".";
  std::set<std::string> seen = {run.header.id};
  Job job;
  for (Configuration later = run.configuration;
       later.continues && seen.insert(*later.continues).second;) {
    const std::string id = *later.continues;
    Run earlier{};
    bool is_beside = false;
    try {
      earlier = load_run(store::find_record(folder, id), basis);
      is_beside = went_on_beside(earlier.file, later);
    } catch (const base::Error&) {
      job.missing = id;
      break;
    }
    // Simulated times and real ones have no sum.
    if (earlier.header.kind != run.header.kind) {
      job.missing = id;
      break;
    }
    if (is_beside) {
      if (!job.beside) job.beside = id;
    } else {
      if (visit) visit(earlier);
      job.prepend(earlier.job);
    }
    later = earlier.configuration;
  }
  // A run on another machine has ended, since it was continued.
  const auto mark_as_ended = [](store::Standing& standing) {
    if (standing == store::Standing::unknown) standing = store::Standing::killed;
  };
  for (Attempt& attempt : job.attempts) mark_as_ended(attempt.standing);
  for (JobRecord& record : job.records) mark_as_ended(record.standing);
  return job;
}

}  // namespace parajoule::run

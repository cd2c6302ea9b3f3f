// Gives stalls a phase of their own, so that they pass neither for slow steps nor for slow ranks.

#include <algorithm>

#include "analysis/run/loading.h"

namespace parajoule::run {

namespace {

using base::Seconds;
using store::LongStep;
using store::ProcessSums;

constexpr std::string_view stall_phase = names_of(Activity::stall).phase;

/// Returns the part of the phase that was the stall.
double stalled_part(const LongStep& step) {
  return std::min(1.0, step.excess.count() / step.spent.front());
}

Seconds stalled_waiting(const LongStep& step, const ProcessSums& sums) {
  const bool waited = sums.phase_names[step.phase] == waiting_phase;
  return Seconds(waited ? stalled_part(step) * step.spent.front() : 0);
}

void move_stall_in_sums(const LongStep& step, ProcessRows& rows) {
  ProcessSums& sums = rows.sums;
  std::size_t place = 0;
  for (std::int64_t done = sums.blocks[0].steps; done <= step.place;)
    done += sums.blocks[++place].steps;
  if (sums.phase_names.back() != stall_phase) sums.phase_names.emplace_back(stall_phase);
  const std::size_t width = step.spent.size();
  std::vector<double>& phases = sums.blocks[place].phases;
  phases.resize(width * sums.phase_names.size());
  for (std::size_t i = 0; i < width; ++i) {
    phases[step.phase * width + i] -= stalled_part(step) * step.spent[i];
    phases[phases.size() - width + i] += stalled_part(step) * step.spent[i];
  }
  rows.steps[place].waited -= std::min(rows.steps[place].waited, stalled_waiting(step, sums));
}

/// The stall takes the beginning of each row of that phase, or of each gap between the rows.
void move_stall_in_rows(const LongStep& step, ProcessRows& rows) {
  Seconds& waited = rows.steps[std::size_t(step.place)].waited;
  waited -= std::min(waited, stalled_waiting(step, rows.sums));
  std::vector<store::Phase> phases;
  for (Seconds now = rows.phases.front().begin; store::Phase& phase : rows.phases) {
    const auto take = [&](energy::Span span) {
      const Seconds time = span.within({step.begin.at, step.end.at}).length() * stalled_part(step);
      if (time > Seconds(0))
        phases.push_back({phase.rank, std::string(stall_phase), span.begin, span.begin + time});
      return time;
    };
    if (step.phase == ProcessSums::between_steps) take({now, phase.begin});
    if (phase.name == rows.sums.phase_names[step.phase])
      phase.begin += take({phase.begin, phase.end});
    now = std::max(now, phase.end);
    phases.push_back(std::move(phase));
  }
  rows.phases = std::move(phases);
}

/// Returns each rank's view of the same long step. There is none if some rank knows its reason: an
/// evaluation, a checkpoint, or a phase that the program has named.
std::vector<const LongStep*> views_of(const LongStep& step, std::span<ProcessRows* const> ranks) {
  const Seconds middle = (step.begin.at + step.end.at) / 2;
  std::vector<const LongStep*> views;
  for (const ProcessRows* rank : ranks) {
    const ProcessSums& sums = rank->sums;
    const auto own = std::ranges::find_if(sums.long_steps, [&](const LongStep& other) {
      return other.begin.at < middle && middle < other.end.at;
    });
    const bool has_it = own != sums.long_steps.end();
    if (has_it ? activity_of(sums.phase_names[own->phase]) == Activity::custom
               : sums.long_steps.size() < ProcessSums::most_long_steps)
      return {};
    views.push_back(has_it ? &*own : nullptr);
  }
  return views;
}

void set_long_steps_apart(std::span<ProcessRows* const> ranks, bool is_summed, const Run& run,
                          Attempt& attempt) {
  const auto count = [](const ProcessRows* rank) { return rank->sums.long_steps.size(); };
  std::set<const LongStep*> moved;
  for (const LongStep& step : std::ranges::min(ranks, {}, count)->sums.long_steps) {
    const std::vector<const LongStep*> views = views_of(step, ranks);
    const energy::Span span{step.begin.at, step.end.at};
    if (views.empty() || span.length() <= Seconds(0)) continue;
    Stall stall{.step = step.place + 1,
                .cost = run.cost_within(span) * std::min(1.0, step.excess / span.length())};
    for (std::size_t i = 0; i < views.size(); ++i) {
      if (!views[i] || !moved.insert(views[i]).second) continue;
      const Activity activity = activity_of(ranks[i]->sums.phase_names[views[i]->phase]);
      if (!is_waiting(activity)) {
        stall.activity = activity;
        stall.ranks.push_back(run.training->ranks[i].rank);
      }
      (is_summed ? move_stall_in_sums : move_stall_in_rows)(*views[i], *ranks[i]);
    }
    ++attempt.stalls;
    attempt.stalled += stall.cost;
    if (stall.cost.time > attempt.longest_stall.cost.time) attempt.longest_stall = std::move(stall);
  }
}

/// A rank may have left a collective with an error at the end of the hang, so it has a phase there.
void set_hang_apart(energy::Span hang, bool is_summed, ProcessRows& rows) {
  if (rows.phases.empty()) return;
  for (store::Phase& phase : rows.phases)
    if ((phase.begin + phase.end) / 2 > hang.begin && !is_pause(activity_of(phase.name)))
      phase.name = stall_phase;
  const energy::Span rest{rows.phases.back().end, hang.end};
  if (rest.length() <= Seconds(0)) return;
  rows.phases.push_back({rows.phases.back().rank, std::string(stall_phase), rest.begin, rest.end});
  if (is_summed) rows.summed.push_back({.block = rest, .joules = {}});
}

/// A job that dies takes seconds to end, so a hang that its death has cut short needs evidence: the
/// ranks' reports, or a phase that has lasted for several steps.
bool is_short_hang(energy::Span hang, std::span<ProcessRows* const> ranks, const RecordRows& rows) {
  constexpr double least_steps = 3;
  Seconds shortest{2}, last_phase = hang.begin;
  for (const ProcessRows* rank : ranks) {
    const ProcessSums& sums = rank->sums;
    shortest = std::max({shortest, least_steps * sums.usual_step, 2 * sums.longest_pause});
    last_phase = std::max(last_phase, sums.end.at);
  }
  return hang.length() > shortest &&
         (last_phase - hang.begin > shortest || report_standstill(rows.program));
}

/// A script may end with the status 0 although its ranks have died.
bool was_fatal(const Standstill& standstill, const RecordRows& rows) {
  return !standstill.culprits.empty() &&
         std::ranges::any_of(rows.program, [](const measure::TrainingRank& rank) {
           return rank.fact("exited").empty();
         });
}

}  // namespace

Seconds last_progress(const ProcessSums& sums) {
  Seconds moment = sums.blocks.back().end;
  for (const auto pause : {ProcessSums::evaluation, ProcessSums::checkpoint})
    if (const auto spent = sums.sums_of(sums.unfinished, pause); !spent.empty())
      moment += Seconds(spent.front());
  return std::max(moment, sums.last_checkpoint.at);
}

void load_stalls(RecordRows& rows, Run& run, Attempt& attempt) {
  std::vector<ProcessRows*> ranks;
  for (const Rank& rank : run.training->ranks) ranks.push_back(&rows.processes.at(rank.process));
  set_long_steps_apart(ranks, rows.is_summed, run, attempt);
  energy::Span hang = attempt.span;
  Seconds threshold{0};
  for (ProcessRows* rank : ranks) {
    if (rows.is_summed) rank->lay_out_phases();
    hang.begin = std::max(hang.begin, last_progress(rank->sums));
    threshold = std::max({threshold, rank->sums.stall_threshold(), 2 * rank->sums.longest_pause});
  }
  const bool was_cut_short = attempt.has_died() && is_short_hang(hang, ranks, rows);
  if (hang.length() <= threshold && !was_cut_short) return;
  std::optional<Standstill> standstill;
  if (!rows.program.empty()) standstill = load_standstill(rows.program, run, hang, threshold);
  if (attempt.has_finished() && !(standstill && was_fatal(*standstill, rows))) return;
  attempt.hang = run.cost_within(hang);
  run.training->standstill = std::move(standstill);
  for (ProcessRows* rank : ranks) set_hang_apart(hang, rows.is_summed, *rank);
}

}  // namespace parajoule::run

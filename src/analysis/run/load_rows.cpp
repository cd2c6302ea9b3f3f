// A record's steps and phases by process: its own rows, or those that its overview stands for.

#include <algorithm>
#include <cmath>

#include "analysis/run/loading.h"
#include "metering/measure/series.h"
#include "metering/measure/sharing.h"
#include "metering/store/contents.h"

namespace parajoule::run {

namespace {

using base::Seconds;

void read_every_row(RecordRows& rows) {
  rows.record.each<store::Phase>(
      [&](const store::Phase& row) { rows.processes[row.rank].phases.push_back(row); });
  rows.record.each<store::Step>(
      [&](const store::Step& row) { rows.processes[row.rank].steps.push_back({row}); });
  for (auto& [number, process] : rows.processes) process.sort_and_sum();
}

void find_program(const Run& run, RecordRows& rows) {
  rows.program = measure::training_ranks(run.settings);
  for (measure::TrainingRank& rank : rows.program) {
    const std::vector<store::StepBlock>& blocks = rows.processes[rank.process].sums.blocks;
    rank.stepped.reset();
    if (!blocks.empty()) rank.stepped = {blocks.front().end, blocks.back().end};
  }
  measure::number_attempts(rows.program);
  rows.without_samples =
      measure::count_once(rows.program, measure::per_step_in(run.settings)).without_samples;
  rows.ranks_without_steps =
      std::erase_if(rows.program, [](const measure::TrainingRank& rank) { return !rank.stepped; });
  measure::number_attempts(rows.program);
  // Trainings that run side by side have no attempts in common.
  const auto place = [](const auto& rank) { return std::pair(rank.attempt, rank.rank); };
  if (std::ranges::adjacent_find(rows.program, {}, place) != rows.program.end())
    for (measure::TrainingRank& rank : rows.program) rank.attempt = 0;
}

/// Gives the ranks of each attempt the same blocks.
void match_blocks(RecordRows& rows) {
  std::map<int, int> attempt_of;
  for (const measure::TrainingRank& rank : rows.program) attempt_of[rank.process] = rank.attempt;
  std::map<int, std::int64_t> longest;
  for (const auto& [number, process] : rows.processes)
    longest[attempt_of[number]] = std::max(longest[attempt_of[number]], process.sums.block_steps);
  for (auto& [number, process] : rows.processes) process.sums.coarsen(longest[attempt_of[number]]);
}

void make_steps_of_blocks(int number, ProcessRows& rows) {
  for (const store::StepBlock& block : rows.sums.blocks) {
    const store::Step all{number, block.last_number, block.end,   block.samples,
                          NAN,    block.sent_bytes,  block.waited};
    rows.steps.push_back({all, block.steps, block.steps_with_samples});
  }
}

}  // namespace

void ProcessRows::lay_out_phases() {
  Seconds now = sums.begin.at;
  const auto lay_out = [&](const store::StepBlock& block) {
    const std::size_t first = phases.size();
    const Seconds begin = now;
    for (std::size_t phase = 0; phase < sums.phase_names.size(); ++phase) {
      const std::span<const double> spent = sums.sums_of(block, phase);
      if (spent.empty()) continue;
      phases.push_back(
          {steps.front().rank, sums.phase_names[phase], now, now + Seconds(spent.front())});
      summed.push_back({.block = {}, .joules = spent.subspan(1)});
      now = phases.back().end;
    }
    for (SummedPhase& phase : std::span(summed).subspan(first)) phase.block = {begin, now};
  };
  std::ranges::for_each(sums.blocks, lay_out);
  lay_out(sums.unfinished);
}

void ProcessRows::sort_and_sum() {
  // Of regions that begin together, the outer one comes first.
  if (steps.empty()) std::ranges::stable_sort(phases, std::greater(), &store::Phase::end);
  std::ranges::stable_sort(phases, {}, &store::Phase::begin);
  std::ranges::stable_sort(steps, {}, &store::Step::seconds);
  if (steps.empty()) return;
  std::vector<const store::Phase*> all_phases;
  std::vector<const store::Step*> all_steps;
  for (const store::Phase& phase : phases) all_phases.push_back(&phase);
  for (const store::Step& step : steps) all_steps.push_back(&step);
  sums.add(all_phases, all_steps);
}

RecordRows load_rows(const store::Reader& record, const Run& run, Basis basis) {
  RecordRows rows{.record = record, .stages = store::stages_in(record)};
  rows.is_summed = basis == Basis::overview || (basis != Basis::every_row && record.is_long());
  if (rows.is_summed) {
    store::Overview overview = basis == Basis::tables ? store::overview_of_rows(record.contents())
                                                      : record.contents().overview();
    rows.series = measure::series_of(record, &overview);
    rows.regions = std::move(overview.regions);
    for (auto& [number, sums] : overview.processes) rows.processes[number].sums = std::move(sums);
  } else {
    read_every_row(rows);
    rows.series = measure::series_of(record);
  }
  if (run.is_program()) find_program(run, rows);
  if (rows.is_summed) {
    match_blocks(rows);
    for (auto& [number, process] : rows.processes) make_steps_of_blocks(number, process);
  }
  for (const int process : rows.without_samples) {
    for (Steps& steps : rows.processes.at(process).steps) steps.samples = steps.with_samples = 0;
    for (store::SampledStep& step : rows.processes.at(process).sums.sample) step.samples = 0;
  }
  return rows;
}

}  // namespace parajoule::run

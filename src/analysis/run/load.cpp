// `load_run`, and the counts of a run's periods.

#include <algorithm>
#include <limits>

#include "analysis/run/global_steps.h"
#include "analysis/run/load_many_nodes.h"
#include "analysis/run/loading.h"
#include "metering/measure/joined_record.h"

namespace parajoule::run {
namespace {

using base::Seconds;

/// A resumed run does not begin with step 0.
std::int64_t first_step(const RecordRows& rows) {
  std::int64_t first = std::numeric_limits<std::int64_t>::max();
  for (const auto& [number, process] : rows.processes)
    for (const store::Step& step : process.steps) first = std::min(first, step.step);
  return first;
}

void count_steps(const RecordRows& rows, std::int64_t left_out, Period& period) {
  // In a pipeline or a sharded program, not every rank that trains records samples.
  const bool all_train = store::has_bubble(rows.stages) || !rows.program.empty();
  const auto trains = [&](const store::Step& step) { return all_train || step.samples > 0; };
  const std::int64_t first = first_step(rows);
  for (const auto& [number, process] : rows.processes) {
    period.ranks += std::ranges::any_of(process.steps, trains) ? 1 : 0;
    for (const Steps& step : process.steps) {
      if (step.step - first < left_out) continue;
      period.samples += step.samples;
      period.passes += all_train ? step.count : step.with_samples;
      period.sent_bytes += step.sent_bytes;
      period.waited += step.waited;
    }
  }
  const double tokens =
      number_setting(rows.record, "tokens_per_sample").value_or(0) * double(period.samples);
  if (tokens > 0) period.tokens = tokens;
}

void count_whole_run(const RecordRows& rows, Run& run) {
  Period& whole = run.whole;
  count_steps(rows, 0, whole);
  for (const auto& [number, process] : rows.processes) {
    if (process.steps.empty()) continue;
    const energy::Span own{process.steps.front().seconds, process.steps.back().seconds},
        others = run.stepped.value_or(own);
    run.stepped = {std::min(own.begin, others.begin), std::max(own.end, others.end)};
  }
  if (run.header.kind == store::Kind::import && whole.ranks == 0) {
    whole.ranks = int(count_setting(rows.record, "devices", 1e8));
    whole.samples = count_setting(rows.record, "samples");
    whole.passes = count_setting(rows.record, "passes");
  }
  if (run.is_command() && run.training && run.training->tokens > 0)
    whole.tokens = double(run.training->tokens);
  add_figures(run.is_command() ? run.accelerators : whole.ranks, whole);
}

/// The period begins when the last rank has done its settling steps.
std::optional<Period> settled_period(const RecordRows& rows, const Run& run) {
  const std::int64_t left_out = run.trainer.settling_steps, first = first_step(rows);
  std::optional<Seconds> begin;
  bool went_on = false;
  for (const auto& [number, process] : rows.processes)
    for (const store::Step& step : process.steps) {
      if (step.step - first == left_out - 1) begin = std::max(begin, std::optional(step.seconds));
      went_on = went_on || step.step - first >= left_out;
    }
  if (!went_on || !begin || *begin >= run.whole.span.end) return {};
  Period period{.span = {*begin, run.whole.span.end}};
  count_steps(rows, left_out, period);
  for (const Node& node : run.nodes)
    period.totals +=
        without_unused_gpus(energy::account(node.series, period.span), node.gpus).totals;
  add_figures(period.ranks, period);
  return period;
}

std::optional<energy::StudyAccount> study_account_of(const store::Reader& record, const Run& run) {
  if (run.simulation) return {};  // The rules of the study are about meters.
  const std::int64_t batch = count_setting(record, "local_batch_size");
  if (run.configuration.meter_profile != "study" || run.whole.ranks == 0 || batch == 0) return {};
  std::vector<std::vector<energy::Series>> series;
  for (const Node& node : run.nodes)
    if (!node.series.empty()) series.push_back(node.series);
  return energy::study_account(series, {.devices = run.whole.ranks,
                                        .updates = run.whole.passes / run.whole.ranks,
                                        .local_batch_size = batch});
}

/// Returns the sampled steps of the longest attempt, without its first.
std::vector<MedianStep> sampled_steps(const RecordRows& rows, const Run& run) {
  const Attempt& longest = *std::ranges::max_element(run.job.attempts, {}, &Attempt::steps);
  const auto given = number_setting(rows.record, "samples_per_step");
  std::map<std::int64_t, MedianStep> by_place;
  for (const auto& [number, process] : rows.processes)
    if (!run.training || std::ranges::contains(longest.processes, number))
      for (const store::SampledStep& own : process.sums.sample) {
        MedianStep& step = by_place[own.place];
        step.time += (own.whole - step.time) / ++step.ranks;
        step.samples = given.value_or(step.samples + double(own.samples));
      }
  std::vector<MedianStep> steps;
  for (const auto& [place, step] : by_place)
    if (place > 0) steps.push_back(step);
  return steps;
}

std::optional<MedianStep> median_step_of(const RecordRows& rows, const Run& run) {
  std::vector<MedianStep> steps;
  if (Seconds before{0}; rows.is_summed)
    steps = sampled_steps(rows, run);
  else
    each_global_step(rows.record, run, [&](const GlobalStep& step) {
      if (!step.begins_attempt) steps.push_back({step.end - before, step.ranks, step.samples, 0});
      before = step.end;
    });
  if (steps.empty()) return {};
  std::ranges::stable_sort(steps, {}, &MedianStep::time);
  MedianStep median = steps[(steps.size() - 1) / 2];
  median.tokens_per_sample = tokens_per_sample(run);
  return median;
}

void add_paces_of_program(const RecordRows& rows, std::span<const measure::TrainingRank> ranks,
                          Run& run) {
  const auto longest = std::ranges::max_element(run.job.attempts, {}, &Attempt::steps);
  for (const measure::TrainingRank& rank : ranks)
    if (rank.attempt == longest - run.job.attempts.begin())
      run.paces.push_back(
          {rank.rank, rank.node, own_step_of(rows.processes.at(rank.process).sums)});
}

}  // namespace

void add_figures(int devices, Period& period) {
  if (devices > 0 && period.span.length() > Seconds(0))
    period.figures = energy::figures(
        period.totals, {devices, period.span.length(), period.samples, period.passes});
}

Seconds own_step_of(const store::ProcessSums& sums) {
  if (sums.blocks.size() < 2) return Seconds(0);
  Seconds time = sums.blocks.back().end - sums.blocks.front().end;
  for (const store::StepBlock& block : std::span(sums.blocks).subspan(1)) {
    time -= block.waited;
    for (const auto pause : {store::ProcessSums::evaluation, store::ProcessSums::checkpoint})
      if (const auto spent = sums.sums_of(block, pause); !spent.empty())
        time -= Seconds(spent.front());
  }
  return std::max(Seconds(0), time / double(sums.steps - sums.blocks.front().steps));
}

RecordRows load_until_totals(const store::Reader& record, Basis basis, Run& run) {
  static_cast<RunFacts&>(run) = load_facts(record);
  load_outcome(record, run);
  RecordRows rows = load_rows(record, run, basis);
  run.without_samples = rows.without_samples;
  load_ranks(rows, run);
  load_nodes(rows, run);
  return rows;
}

void load_analysis(RecordRows& rows, Run& run) {
  const std::vector<measure::TrainingRank> ranks = rows.program;  // Each attempt replaces them.
  load_curves(rows, run);
  load_regions(rows, run);
  count_whole_run(rows, run);
  run.settled = settled_period(rows, run);
  run.study = study_account_of(rows.record, run);
  load_attempts(rows, run);
  add_paces_of_program(rows, ranks, run);
}

Run load_totals(const store::Reader& record, Basis basis) {
  Run run{};
  load_missing_nodes(load_until_totals(record, basis, run), run);
  run.training.reset();
  return run;
}

Run load_run(const store::Reader& record, Basis basis) {
  Run run{};
  RecordRows rows = load_until_totals(record, basis, run);
  load_missing_nodes(rows, run);
  load_analysis(rows, run);
  run.job.records = {job_record_of(run)};
  run.median_step = median_step_of(rows, run);
  return run;
}

Run load_totals(const std::filesystem::path& file, Basis basis) {
  if (basis == Basis::sampled)
    if (auto nodes = ManyNodes::of(file)) return std::move(*nodes).totals();
  return load_totals(measure::open_record(file), basis);
}

Run load_run(const std::filesystem::path& file, Basis basis) {
  if (basis == Basis::sampled)
    if (auto nodes = ManyNodes::of(file))
      if (auto run = std::move(*nodes).sampled_run()) return *std::move(run);
  return load_run(measure::open_record(file), basis);
}

Run load_job(const std::filesystem::path& file, Basis basis,
             const std::function<void(const Run&)>& visit) {
  // The earlier records come first, so that only one whole run is in memory at a time.
  const auto with_earlier = [](Run run, const Job& earlier) {
    run.job.prepend(earlier);
    return run;
  };
  auto nodes = basis == Basis::sampled ? ManyNodes::of(file) : std::nullopt;
  if (!nodes) {
    const store::Reader record = measure::open_record(file);
    const Job earlier = earlier_attempts(load_facts(record), basis, visit);
    return with_earlier(load_run(record, basis), earlier);
  }
  const Job earlier = earlier_attempts(nodes->facts(), basis, visit);
  auto run = std::move(*nodes).sampled_run();
  return with_earlier(run ? *std::move(run) : load_run(file), earlier);
}

}  // namespace parajoule::run

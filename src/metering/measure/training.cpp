#include "metering/measure/training.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "metering/measure/waiting.h"

namespace parajoule::measure {
namespace {

using base::Joules;
using base::Seconds;
using energy::Span;

using Spans = std::map<std::string, std::vector<Span>>;

/// The spans of one rank in each phase, and around them. `phases` are in the order of time.
Spans spans_of(const std::vector<const store::Phase*>& phases, Span command) {
  Spans spans;
  Seconds last = command.begin;
  const auto add = [&](std::string_view phase, Seconds end) {
    end = std::min(end, command.end);
    if (end > last) spans[std::string(phase)].push_back({last, end});
    last = std::max(last, end);
  };
  for (const store::Phase* phase : phases) {
    add(phase == phases.front() ? start_phase : other_phase, phase->begin);
    add(phase->name, phase->end);
  }
  add(phases.empty() ? other_phase : end_phase, command.end);
  return spans;
}

bool is_own(const energy::Series& series, const TrainingRank& rank) {
  return !rank.gpu.empty() && series.description.covers.find(rank.gpu) != std::string::npos;
}

/// The part of a source's energy that a rank has: of its own GPU, else of what all ranks share.
double part_of(const energy::Series& series, const TrainingRank& rank,
               std::span<const TrainingRank> ranks) {
  int sharing = 0;
  int owners = 0;
  for (const TrainingRank& each : ranks) {
    if (each.node != rank.node) continue;
    ++sharing;
    owners += is_own(series, each) ? 1 : 0;
  }
  if (owners == 0) return 1.0 / sharing;
  return is_own(series, rank) ? 1.0 / owners : 0;
}

void add(std::optional<Joules>& sum, Joules energy) { sum = sum.value_or(Joules{}) + energy; }

/// Adds so much of `use` to `sum`.
void add(PhaseUse& sum, const PhaseUse& use, double part) {
  sum.time += use.time * part;
  if (use.measured) add(sum.measured, *use.measured * part);
  if (use.modelled) add(sum.modelled, *use.modelled * part);
}

class Accounting {
 public:
  Accounting(std::span<const TrainingRank> ranks,
             const std::map<int, std::vector<energy::Series>>& series,
             const std::map<int, const energy::NodeAccount*>& nodes)
      : ranks_(ranks), series_(series), nodes_(nodes) {}

  /// What this rank took in one phase.
  PhaseUse use_of(const TrainingRank& rank, const std::vector<Span>& spans) const {
    PhaseUse use{.phase = {}};
    for (const Span& span : spans) use.time += span.length();
    const std::vector<energy::Series>& series = series_.at(rank.node);
    const std::vector<energy::SourceAccount>& sources = nodes_.at(rank.node)->sources;
    for (std::size_t i = 0; i < std::min(series.size(), sources.size()); ++i) {
      const double part = sources[i].counts ? part_of(series[i], rank, ranks_) : 0;
      if (part <= 0) continue;
      const auto energy = energy::account(series[i], spans).energy;
      if (!energy) continue;
      const bool measured = sources[i].description.label == energy::Label::measured;
      add(measured ? use.measured : use.modelled, *energy * part);
    }
    return use;
  }

 private:
  std::span<const TrainingRank> ranks_;
  const std::map<int, std::vector<energy::Series>>& series_;
  const std::map<int, const energy::NodeAccount*>& nodes_;
};

void add_steps(std::span<const store::Step> steps, std::vector<TrainingRank>& ranks) {
  std::map<int, TrainingRank*> by_process;
  for (TrainingRank& rank : ranks) by_process[rank.process] = &rank;
  for (const store::Step& step : steps)
    if (const auto rank = by_process.find(step.rank); rank != by_process.end()) {
      ++rank->second->steps;
      rank->second->samples += step.samples;
    }
}

/// In the order in which phases are shown; those that only the program knows before `other`.
std::vector<PhaseUse> in_order(std::map<std::string, PhaseUse> uses) {
  std::vector<PhaseUse> phases;
  const auto take = [&](std::string_view name) {
    if (auto use = uses.extract(std::string(name))) phases.push_back(std::move(use.mapped()));
  };
  take(start_phase);
  for (const std::string_view name : store::phases) take(name);
  for (const auto& [name, use] : uses)
    if (name != other_phase && name != end_phase) phases.push_back(use);
  take(other_phase);
  take(end_phase);
  return phases;
}

/// The sum over the ranks; 0 if one that has to count does not know its own.
std::int64_t sum_of(std::span<const TrainingRank> ranks, std::int64_t TrainingRank::*count) {
  std::int64_t all = 0;
  for (const TrainingRank& rank : ranks) {
    if (rank.*count == 0 && rank.stage.value_or(0) == 0) return 0;
    all += rank.*count;
  }
  return all;
}

/// The rows of each process, in the order of `moment`.
template <class Row>
std::map<int, std::vector<const Row*>> by_process(std::span<const Row> rows, Seconds Row::*moment) {
  std::map<int, std::vector<const Row*>> all;
  for (const Row& row : rows) all[row.rank].push_back(&row);
  for (auto& [process, own] : all)
    std::ranges::stable_sort(own, {}, [&](const Row* row) { return row->*moment; });
  return all;
}

}  // namespace

std::int64_t Training::steps() const {
  return std::ranges::max(ranks, {}, &TrainingRank::steps).steps;
}

std::int64_t Training::samples() const { return sum_of(ranks, &TrainingRank::samples); }

std::int64_t Training::tokens() const { return sum_of(ranks, &TrainingRank::tokens); }

PhaseUse Training::step() const {
  PhaseUse step{.phase = "step"};
  for (const PhaseUse& use : phases)
    if (is_of_step(use.phase)) add(step, use, 1 / double(steps()));
  for (const auto& [cause, use] : waiting)
    if (cause == Cause::evaluation || cause == Cause::checkpoint)
      add(step, use, -1 / double(steps()));
  step.time /= double(ranks.size());
  return step;
}

Seconds Training::loop() const {
  Seconds time{0};
  for (const PhaseUse& use : phases)
    if (use.phase != start_phase && use.phase != end_phase) time += use.time;
  return time / double(ranks.size());
}

bool is_pipeline(std::span<const TrainingRank> ranks) {
  return std::ranges::any_of(ranks, [](const auto& rank) { return rank.stage.value_or(0) > 0; });
}

std::optional<std::string> doubt_about(std::span<const TrainingRank> ranks) {
  std::set<int> numbers;
  int all = 0;
  for (const TrainingRank& rank : ranks) {
    if (!numbers.insert(rank.rank).second)
      return "has several trainings; measure each with a command of its own";
    all = std::max({all, rank.ranks, rank.rank + 1});
  }
  if (int(ranks.size()) >= all) return {};
  return fmt::format(
      "has only {} of {} ranks; `parajoule runs merge` joins the records of all nodes",
      ranks.size(), all);
}

std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings) {
  constexpr std::string_view process = "process.";
  std::map<int, TrainingRank> ranks;
  std::set<int> training;
  for (const store::Setting& setting : settings) {
    if (!setting.key.starts_with(process)) continue;
    const std::string_view key = std::string_view(setting.key).substr(process.size());
    int number = 0;
    const char* const end = std::from_chars(key.data(), key.data() + key.size(), number).ptr;
    const std::string_view what = key.substr(std::size_t(end - key.data()));
    std::int64_t value = 0;
    std::from_chars(setting.value.data(), setting.value.data() + setting.value.size(), value);
    TrainingRank& rank =
        ranks.try_emplace(number, TrainingRank{.process = number, .rank = 0, .node = 0})
            .first->second;
    if (what == ".rank") training.insert(number);
    if (what == ".rank") rank.rank = int(value);
    if (what == ".node") rank.node = int(value);
    if (what == ".ranks") rank.ranks = int(value);
    if (what == ".stage") rank.stage = int(value);
    if (what == ".tokens") rank.tokens = value;
    if (what == ".gpu") rank.gpu = setting.value;
  }
  std::vector<TrainingRank> all;
  all.reserve(training.size());
  for (const int number : training) all.push_back(std::move(ranks.at(number)));
  return all;
}

std::optional<Training> training_of(std::vector<TrainingRank> ranks,
                                    std::span<const store::Phase> phases,
                                    std::span<const store::Step> steps,
                                    const std::map<int, std::vector<energy::Series>>& series,
                                    const std::map<int, const energy::NodeAccount*>& nodes) {
  add_steps(steps, ranks);
  std::erase_if(ranks, [&](const TrainingRank& rank) {
    return rank.steps == 0 || !series.contains(rank.node) || !nodes.contains(rank.node);
  });
  if (ranks.empty()) return {};
  const Accounting accounting(ranks, series, nodes);
  auto phases_of = by_process(phases, &store::Phase::begin);
  auto steps_of = by_process(steps, &store::Step::seconds);
  std::map<std::string, PhaseUse> uses;
  std::map<int, PhaseUse> waited;  // by process
  std::vector<std::vector<StepTimes>> times;
  for (TrainingRank& rank : ranks) {
    times.push_back(step_times(phases_of[rank.process], steps_of[rank.process]));
    for (const auto& [phase, spans] :
         spans_of(phases_of[rank.process], nodes.at(rank.node)->span)) {
      const PhaseUse use = accounting.use_of(rank, spans);
      rank.times[phase] = use.time;
      add(uses.try_emplace(phase, PhaseUse{.phase = phase}).first->second, use, 1);
      if (phase == waiting_phase) waited[rank.process] = use;
    }
  }
  explain_waiting(ranks, times);
  Training training{.ranks = std::move(ranks), .phases = in_order(std::move(uses))};
  for (const TrainingRank& rank : training.ranks)
    for (const auto& [cause, time] : rank.waits)
      add(training.waiting[cause], waited[rank.process], time / waited[rank.process].time);
  training.slow = slow_rank(training.ranks, times);
  return training;
}

}  // namespace parajoule::measure

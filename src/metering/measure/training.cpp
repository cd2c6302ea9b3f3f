#include "metering/measure/training.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace parajoule::measure {
namespace {

using base::Joules;
using base::Seconds;
using energy::Span;

using Spans = std::map<std::string, std::vector<Span>>;

/// The spans of one rank in each phase, and between them.
Spans spans_of(std::vector<const store::Phase*> phases, Span command) {
  std::ranges::stable_sort(phases, {}, [](const store::Phase* phase) { return phase->begin; });
  Spans spans;
  std::optional<Seconds> last;
  const auto add = [&](std::string_view phase, Seconds end) {
    if (end > *last) spans[std::string(phase)].push_back({*last, end});
    last = std::max(*last, end);
  };
  for (const store::Phase* phase : phases) {
    const Seconds begin = std::clamp(phase->begin, command.begin, command.end);
    if (!last) last = begin;
    add(other_phase, begin);
    add(phase->name, std::clamp(phase->end, command.begin, command.end));
  }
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

class Accounting {
 public:
  Accounting(std::span<const TrainingRank> ranks,
             const std::map<int, std::vector<energy::Series>>& series,
             const std::map<int, const energy::NodeAccount*>& nodes)
      : ranks_(ranks), series_(series), nodes_(nodes) {}

  /// What this rank took in one phase.
  void add_to(PhaseUse& use, const TrainingRank& rank, const std::vector<Span>& spans) const {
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
  for (const std::string_view name : store::phases) take(name);
  auto other = uses.extract(std::string(other_phase));
  for (const auto& [name, use] : uses) phases.push_back(use);
  if (other) phases.push_back(std::move(other.mapped()));
  return phases;
}

/// What a rank needs for a step itself.
Seconds own_time(const TrainingRank& rank) {
  Seconds time{0};
  for (const auto& [phase, spent] : rank.times)
    if (is_of_step(phase) && phase != "exposed_communication") time += spent;
  return time / double(rank.steps);
}

}  // namespace

std::int64_t Training::steps() const {
  return std::ranges::max(ranks, {}, &TrainingRank::steps).steps;
}

std::int64_t Training::samples() const {
  std::int64_t all = 0;
  for (const TrainingRank& rank : ranks) {
    if (rank.samples == 0) return 0;
    all += rank.samples;
  }
  return all;
}

PhaseUse Training::step() const {
  PhaseUse step{.phase = "step"};
  const auto count = double(steps());
  for (const PhaseUse& use : phases) {
    if (!is_of_step(use.phase)) continue;
    step.time += use.time / (count * double(ranks.size()));
    if (use.measured) add(step.measured, *use.measured * (1 / count));
    if (use.modelled) add(step.modelled, *use.modelled * (1 / count));
  }
  return step;
}

std::optional<SlowRank> Training::slowest() const {
  constexpr double more = 1.05;
  constexpr std::int64_t enough = 10;
  if (ranks.size() < 2 || std::ranges::min(ranks, {}, &TrainingRank::steps).steps < enough)
    return {};
  const TrainingRank& slow = *std::ranges::max_element(ranks, {}, own_time);
  const double others = double(ranks.size()) - 1;
  SlowRank found{.rank = slow.rank, .step = own_time(slow), .others = Seconds(0), .phase = {}};
  std::map<std::string, Seconds> beyond;
  for (const auto& [phase, time] : slow.times) beyond[phase] += time / double(slow.steps);
  for (const TrainingRank& rank : ranks) {
    if (&rank == &slow) continue;
    found.others += own_time(rank) / others;
    for (const auto& [phase, time] : rank.times)
      beyond[phase] -= time / (double(rank.steps) * others);
  }
  if (found.step < more * found.others) return {};
  Seconds most{0};
  for (const auto& [phase, time] : beyond)
    if (is_of_step(phase) && phase != "exposed_communication" && time > most) {
      most = time;
      found.phase = phase;
    }
  return found;
}

std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings) {
  constexpr std::string_view process = "process.";
  std::map<int, TrainingRank> ranks;
  std::map<int, int> nodes;
  std::map<int, int> sizes;
  std::map<int, std::string> gpus;
  for (const store::Setting& setting : settings) {
    if (!setting.key.starts_with(process)) continue;
    const std::string_view key = std::string_view(setting.key).substr(process.size());
    int number = 0;
    const char* const end = std::from_chars(key.data(), key.data() + key.size(), number).ptr;
    const std::string_view what = key.substr(std::size_t(end - key.data()));
    int value = 0;
    std::from_chars(setting.value.data(), setting.value.data() + setting.value.size(), value);
    if (what == ".rank") ranks[number] = {.process = number, .rank = value, .node = 0};
    if (what == ".node") nodes[number] = value;
    if (what == ".ranks") sizes[number] = value;
    if (what == ".gpu") gpus[number] = setting.value;
  }
  std::vector<TrainingRank> all;
  for (auto& [number, rank] : ranks) {
    rank.node = nodes[number];
    rank.ranks = sizes[number];
    rank.gpu = gpus[number];
    all.push_back(std::move(rank));
  }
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
  std::map<int, std::vector<const store::Phase*>> by_process;
  for (const store::Phase& phase : phases) by_process[phase.rank].push_back(&phase);
  std::map<std::string, PhaseUse> uses;
  for (TrainingRank& rank : ranks)
    for (const auto& [phase, spans] :
         spans_of(by_process[rank.process], nodes.at(rank.node)->span)) {
      PhaseUse& use = uses.try_emplace(phase, PhaseUse{.phase = phase}).first->second;
      Seconds time{0};
      for (const Span& span : spans) time += span.length();
      rank.times[phase] = time;
      use.time += time;
      accounting.add_to(use, rank, spans);
    }
  return Training{.ranks = std::move(ranks), .phases = in_order(std::move(uses))};
}

}  // namespace parajoule::measure

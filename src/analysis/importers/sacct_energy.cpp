#include "analysis/importers/sacct_energy.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>

#include <fmt/format.h>

#include "analysis/importers/old_run.h"

namespace parajoule::importers {
namespace {

using base::Joules;
using base::Seconds;

/// More is Slurm's mark for a number it does not have: NO_VAL64, and NO_VAL of older versions.
constexpr double no_value = 4294967294.0;
constexpr double most = 1e15;

/// What the nodes drew between two moments at which no step began or ended: the steps on most nodes
/// first, until all nodes are counted.
Joules between(std::vector<const SlurmStep*>& running, double nodes, Seconds length) {
  std::ranges::stable_sort(running, [](const SlurmStep* a, const SlurmStep* b) {
    return a->nodes != b->nodes ? a->nodes > b->nodes : a->length > b->length;
  });
  Joules sum;
  for (const SlurmStep* step : running) {
    const double own = std::min(nodes, step->nodes);
    sum += step->energy.energy * (length / step->length * own / step->nodes);
    nodes -= own;
  }
  return sum;
}

/// The same without numbers of nodes: the step with the highest power is taken to have all.
Joules of_strongest(const std::vector<const SlurmStep*>& running, Seconds length) {
  Joules most_energy;
  for (const SlurmStep* step : running)
    most_energy = std::max(most_energy, step->energy.energy * (length / step->length));
  return most_energy;
}

Joules counted_once(const SlurmJob& job) {
  std::vector<const SlurmStep*> steps, running;
  std::set<Seconds> moments;
  for (const SlurmStep& step : job.steps) {
    steps.push_back(&step);
    moments.insert({step.begin, step.begin + step.length});
  }
  std::ranges::stable_sort(steps, {}, &SlurmStep::begin);
  Joules sum;
  auto next = steps.begin();
  for (auto begin = moments.begin(); std::next(begin) != moments.end(); ++begin) {
    std::erase_if(running,
                  [&](const SlurmStep* step) { return step->begin + step->length <= *begin; });
    while (next != steps.end() && (*next)->begin <= *begin) running.push_back(*next++);
    const Seconds length = *std::next(begin) - *begin;
    sum += job.nodes_known ? between(running, job.nodes, length) : of_strongest(running, length);
  }
  return sum;
}

}  // namespace

std::optional<WrittenEnergy> slurm_energy(std::string_view text) {
  double unit = 1;
  constexpr std::string_view units = "KMGTP";
  if (!text.empty())
    if (const std::size_t place = units.find(text.back()); place != units.npos) {
      unit = std::pow(1000, double(place + 1));
      text.remove_suffix(1);
    }
  const auto number = number_of(text);
  if (!number || *number < 0) return {};
  const std::size_t point = text.find('.');
  const double digits = point == text.npos ? (unit > 1 ? 2 : 0) : double(text.size() - point - 1);
  return WrittenEnergy{Joules{*number * unit}, Joules{unit * std::pow(10, -digits)}};
}

bool is_none(Joules energy) {
  return !(energy > Joules{0}) || energy >= Joules{most} || energy == Joules{no_value};
}

bool is_possible(Joules energy, std::optional<Seconds> elapsed, std::optional<double> nodes) {
  constexpr double node_watts = 50e3;  // several times that of a server with eight GPUs
  constexpr double cluster_watts = 100e6;
  constexpr Seconds oldest_reading{60};
  const base::Watts highest{nodes && *nodes >= 1 ? *nodes * node_watts : cluster_watts};
  return !elapsed || energy <= highest * (*elapsed + oldest_reading);
}

JobEnergy energy_of(const SlurmJob& job) {
  if (job.steps.empty()) return {job.own, ""};
  const auto whole = std::ranges::find(job.steps, "extern", &SlurmStep::name);
  if (whole != job.steps.end()) return {job.own ? job.own : whole->energy, ""};
  WrittenEnergy sum{{}, {}};
  for (const SlurmStep& step : job.steps) {
    sum.energy += step.energy.energy;
    sum.step += step.energy.step;
  }
  const Joules once = counted_once(job);
  if (!job.own)
    return {
        WrittenEnergy{once, sum.step},
        "the job's own line has no energy, so that of its steps is used; this may be only a part"};
  const double open = std::abs((job.own->energy - sum.energy).value);
  const bool is_sum = open <= (job.own->step + sum.step).value;
  if (!is_sum || once >= sum.energy * (1 - 1e-9)) return {job.own, ""};
  return {WrittenEnergy{once, sum.step},
          fmt::format("Slurm's {:.0f} J add up steps that ran on the same nodes at the same time; "
                      "here each node counts once (PrologFlags=Contain makes Slurm do so){}",
                      job.own->energy.value,
                      job.nodes_known ? ""
                                      : "; without AllocNodes, the step with the highest power is "
                                        "taken to have all nodes")};
}

}  // namespace parajoule::importers

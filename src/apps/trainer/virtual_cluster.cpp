#include "apps/trainer/virtual_cluster.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include <fmt/format.h>

#include "analysis/predict/simulate/output.h"
#include "parallel/methods/holding.h"
#include "training/train/recorder.h"

namespace parajoule::trainer {

VirtualCluster::VirtualCluster(const simulate::Simulation& simulation,
                               const simulate::MethodTiming& timing, virtual_time::Options options)
    : simulation_(simulation),
      timing_(timing),
      ranks_(std::size_t(rehearsal_.ranks)),
      world_(rehearsal_.ranks, observed(std::move(options))) {
  const std::int64_t batch = simulation.experiment.global_batch_size;
  const methods::Holding held =
      holding_of(methods::method(rehearsal_.method), rehearsal_.options, rehearsal_.plan.layout,
                 {0, rehearsal_.ranks, batch, /*simulated=*/true});
  for (const methods::Stage& stage : held.stages)
    microbatch_sizes_.push_back(
        std::max<std::int64_t>(1, batch / held.microbatches / stage.ranks.count()));
}

virtual_time::Options VirtualCluster::observed(virtual_time::Options options) {
  options.on_span = [this](const virtual_time::Span& span) { add_span(span); };
  return options;
}

void VirtualCluster::run(const std::function<void(comm::Communicator&)>& rank) {
  try {
    world_.run([&](comm::Communicator& group) {
      const virtual_time::World::InMode mode(world_, {.is_free = true});
      rank(group);
    });
  } catch (const std::exception& error) {
    // The world has abandoned the other ranks, perhaps with the record open.
    if (first_recorder != nullptr) first_recorder->fail(error.what());
    throw;
  }
}

train::Phases::Interval VirtualCluster::interval_of(const virtual_time::Span& span) const {
  using enum train::Phase;
  static constexpr std::pair<std::string_view, train::Phase> phases[] = {
      {"forward", forward},
      {"backward", backward},
      {"exposed communication", exposed_communication},
      {"update", update},
      {"vectors", update},
      {"data", data_wait},
      {"evaluation", evaluation}};
  for (const auto& [name, phase] : phases)
    if (span.what == name) return {phase, span.begin, span.end};
  // The rest are the actions of a pipeline, such as 0F3.
  train::Phases::Part part{};
  const auto [pass, error] = std::from_chars(span.what.begin(), span.what.end(), part.stage);
  base::ensure(error == std::errc(), "each span of virtual time belongs to a phase");
  std::from_chars(pass + 1, span.what.end(), part.microbatch);
  part.samples = microbatch_sizes_.at(std::size_t(part.stage));
  return {*pass == char(schedule::Pass::forward) ? forward : backward, span.begin, span.end, part};
}

/// A rank reads its energy only between two phases, and at most at the rate of `sampling_hertz`.
void VirtualCluster::add_span(const virtual_time::Span& span) {
  if (span.lane != virtual_time::Span::Lane::device) return;
  RankLog& log = ranks_[std::size_t(span.rank)];
  const train::Phases::Interval next = interval_of(span);
  if (!log.phases.empty() && log.phases.back().phase == next.phase &&
      log.phases.back().part == next.part) {
    log.phases.back().end = next.end;
    return;
  }
  log.phases.push_back(next);
  if ((now() - log.read_at).count() * simulation_.experiment.sampling_hertz >= 1)
    read_energy(span.rank);
}

/// A device's source has the number of its rank. Those of the hosts follow.
void VirtualCluster::read_energy(int rank) {
  RankLog& log = ranks_[std::size_t(rank)];
  if (now() <= log.read_at) return;
  const hardware::Machine& machine = rehearsal_.machine;
  log.read_at = now();
  log.energy = std::max(log.energy, world_.so_far().energy(machine.device, now()));
  readings_.push_back({rank, now(), log.energy.value});
  if (machine.host && rank % rehearsal_.ranks_per_node == 0)
    readings_.push_back({rehearsal_.ranks + rank / rehearsal_.ranks_per_node, now(),
                         (*machine.host * now()).value});
}

base::Joules VirtualCluster::energy() const {
  base::Joules sum = power_of_hosts(rehearsal_).value_or(base::Watts{0}) * now();
  for (const RankLog& log : ranks_) sum += log.energy;
  return sum;
}

std::vector<train::Phases::Interval> VirtualCluster::take_phases(int rank) {
  return std::exchange(ranks_[std::size_t(rank)].phases, {});
}

store::Step VirtualCluster::simulated(store::Step step) {
  const base::Seconds waited = world_.so_far().waited;
  step.seconds = now();
  step.waited = waited - std::exchange(ranks_[std::size_t(step.rank)].waited, waited);
  step.sent_bytes = std::llround(double(step.sent_bytes) * byte_scale());
  return step;
}

void VirtualCluster::describe_node(int node, train::Rows& rows) const {
  const hardware::Machine& machine = rehearsal_.machine;
  rows.nodes.push_back({.node = node,
                        .boot_id = fmt::format("none: simulated node {}", node),
                        .host = fmt::format("{}-{}", machine.name, node),
                        .cpus = machine.cores,
                        .memory_bytes = 0});
  const int first = node * rehearsal_.ranks_per_node;
  for (int rank = first; rank < std::min(rehearsal_.ranks, first + rehearsal_.ranks_per_node);
       ++rank) {
    const std::string name =
        fmt::format("{} {}", machine.device_kind == "gpu" ? "GPU" : "device", rank - first);
    rows.sources.push_back(
        {simulate::device_source(machine, name, "one device, simulated"), rank, node});
    rows.settings.push_back({fmt::format("rank.{}.node", rank), fmt::to_string(node), "found"});
  }
  if (machine.host)
    rows.sources.push_back(
        {simulate::host_source(*machine.host, "host", "a node beside its devices, simulated"),
         rehearsal_.ranks + node, node});
}

train::Rows VirtualCluster::description() const {
  train::Rows rows;
  rows.settings = simulation_.settings;
  for (int node = 0; node * rehearsal_.ranks_per_node < rehearsal_.ranks; ++node)
    describe_node(node, rows);
  for (const store::Source& source : rows.sources)
    rows.readings.push_back({source.source, base::Seconds(0), 0});
  return rows;
}

}  // namespace parajoule::trainer

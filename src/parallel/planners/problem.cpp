#include "parallel/planners/problem.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "parallel/schedule/activation_memory.h"

namespace parajoule::planners {
namespace {

int count_of(const Devices& devices) { return std::reduce(devices.begin(), devices.end()); }

double bandwidth_of(const Link& link, int devices) {
  return link.bytes_per_second * std::ceil(double(devices) / link.shared_by);
}

}  // namespace

Devices Cluster::consecutive(int first, int count) const {
  Devices taken;
  for (int begin = 0; begin < devices; begin += per_node)
    taken.push_back(
        std::max(0, std::min(first + count, begin + per_node) - std::max(first, begin)));
  return taken;
}

int Stage::replicas() const { return count_of(devices); }

std::vector<int> Plan::placement() const {
  std::vector<int> of_rank;
  for (std::size_t node = 0; node < stages.front().devices.size(); ++node)
    for (int number = 0; const Stage& stage : stages)
      of_rank.insert(of_rank.end(), std::size_t(stage.devices[node]), number++);
  return of_rank;
}

double end_of(const schedule::Timeline& timeline, const std::vector<Resource>& resources) {
  double end = 0;
  for (std::size_t s = 0; s < resources.size(); ++s)
    end = std::max(end, timeline.ranks[s].back().end + resources[s].ending);
  return end;
}

Costs::Costs(const Problem& problem)
    : problem_(problem), before_(1), times_(std::size_t(problem.cluster.devices) + 1) {
  for (const Block& block : problem.blocks) {
    const Block last = before_.back();
    before_.push_back({.parameter_bytes = last.parameter_bytes + block.parameter_bytes,
                       .kept_bytes = last.kept_bytes + block.kept_bytes,
                       .frozen_bytes = last.frozen_bytes + block.frozen_bytes});
    if (block.tied) tied_bytes_ += block.parameter_bytes;
  }
  tied_ = all_reduce(problem.cluster.consecutive(0, problem.cluster.devices));
}

double Costs::sum(base::Range blocks, double Block::* bytes) const {
  return before_[blocks.end].*bytes - before_[blocks.begin].*bytes;
}

/// The all-reduce is a ring. A stage that has a part of each node gets that part of its port.
Way Costs::all_reduce(const Devices& among) const {
  const Cluster& cluster = problem_.cluster;
  const int count = count_of(among), most = std::ranges::max(among);
  Way way;
  const auto use = [&](const Link& link, double sharing) {
    way.latency = std::max(way.latency, 2 * (count - 1) * link.latency);
    way.per_byte = std::max(way.per_byte, 2.0 * (count - 1) / count * sharing *
                                              (link.half_duplex ? 2 : 1) / link.bytes_per_second);
  };
  if (most > 1) use(cluster.node, std::min(most, cluster.node.shared_by));
  if (most < count)
    use(cluster.network,
        std::max(1.0, double(std::min(cluster.network.shared_by, cluster.per_node)) / most));
  return way;
}

/// Both stages divide the samples in the order of their ranks, so some stay on their node.
Way Costs::transfer(const Devices& from, const Devices& to) const {
  const double senders = count_of(from), receivers = count_of(to);
  Way way;
  const auto use = [&](const Link& link, double part, int devices) {
    if (part <= 0) return;
    way.latency = std::max(way.latency, link.latency);
    way.per_byte =
        std::max(way.per_byte, part / (senders * receivers * bandwidth_of(link, devices)));
  };
  double sent = 0, received = 0;
  for (std::size_t node = 0; node < from.size(); ++node) {
    if (from[node] + to[node] == 0) continue;
    const double out = from[node] * receivers, in = to[node] * senders;
    const double local =
        std::max(0.0, std::min(sent + out, received + in) - std::max(sent, received));
    use(problem_.cluster.node, local, std::min(from[node], to[node]));
    use(problem_.cluster.network, out - local, from[node]);
    use(problem_.cluster.network, in - local, to[node]);
    sent += out;
    received += in;
  }
  return way;
}

Resource Costs::stage(base::Range blocks, int replicas, Way all_reduce) const {
  std::vector<Passes>& before = times_[std::size_t(replicas)];
  if (before.empty()) {
    before.emplace_back();
    for (std::size_t block = 0; block < problem_.blocks.size(); ++block) {
      const Passes time = problem_.time(block, samples(replicas));
      before.push_back(
          {before.back().forward + time.forward, before.back().backward + time.backward});
    }
  }
  const bool last = blocks.end == problem_.blocks.size();
  const double bytes = sum(blocks, &Block::parameter_bytes);
  const double shared = blocks.begin == 0 && !last ? tied_bytes_ : 0;
  Resource stage{{before[blocks.end].forward - before[blocks.begin].forward,
                  before[blocks.end].backward - before[blocks.begin].backward},
                 all_reduce(std::max(0.0, bytes - shared)) + tied_.per_byte * shared +
                     problem_.update_per_byte * bytes / replicas};
  if (problem_.recompute && !last) stage.passes.backward += stage.passes.forward;
  return stage;
}

Resource Costs::channel(std::size_t block, Way transfer) const {
  const double time = transfer(problem_.blocks[block - 1].output_bytes * samples(1));
  return {{time, time}};
}

std::vector<Resource> Costs::resources(const std::vector<Stage>& stages) const {
  std::vector<Resource> all;
  for (std::size_t i = 0; i < stages.size(); ++i) {
    const auto& [blocks, devices] = stages[i];
    if (i > 0) all.push_back(channel(blocks.begin, transfer(stages[i - 1].devices, devices)));
    all.push_back(stage(blocks, count_of(devices), all_reduce(devices)));
  }
  return all;
}

/// Replicas hold whole weights and gradients, and a shard of these and of the optimizer's state.
int Costs::depth(base::Range blocks, int replicas) const {
  const bool first = blocks.begin == 0, last = blocks.end == problem_.blocks.size();
  const double bytes = sum(blocks, &Block::parameter_bytes) + (last && !first ? tied_bytes_ : 0);
  const double rows = std::ceil(samples(replicas));
  const schedule::ActivationMemory memory{
      .input = first ? 0 : rows * problem_.blocks[blocks.begin - 1].output_bytes,
      .kept = rows * sum(blocks, &Block::kept_bytes),
      .recompute = problem_.recompute};
  const double free = problem_.cluster.memory_bytes - sum(blocks, &Block::frozen_bytes) -
                      bytes * ((replicas > 1 ? 2 : 0) + (2 + problem_.state_vectors) / replicas) -
                      rows * problem_.working_bytes - memory.transient();
  const double stash = memory.stashed();
  if (free < 0) return 0;
  return free >= stash * problem_.microbatches ? problem_.cluster.devices : int(free / stash);
}

bool Costs::fits(const std::vector<Stage>& stages) const {
  for (int left = int(stages.size()); const Stage& stage : stages)
    if (stage.blocks.size() == 0 || !problem_.allows(stage.replicas()) ||
        depth(stage.blocks, stage.replicas()) < left--)
      return false;
  return true;
}

Costs::Grid Costs::grid(int pairs) const {
  constexpr std::size_t most_cuts = 192;
  const std::size_t blocks = problem_.blocks.size(), cuts = std::min(blocks, most_cuts);
  const int devices = problem_.cluster.devices;
  const int units = std::clamp(pairs / int(cuts), 16, devices > 64 ? 32 : 64);
  Grid grid;
  for (std::size_t cut = 0; cut <= cuts; ++cut) grid.blocks.push_back(cut * blocks / cuts);
  int unit = std::max(1, problem_.replicas);
  while (problem_.replicas == 0 && devices > unit * units) unit *= 2;
  for (int device = 0; device < devices; device += unit) grid.devices.push_back(device);
  grid.devices.push_back(devices);
  return grid;
}

}  // namespace parajoule::planners

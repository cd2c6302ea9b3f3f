#include "analysis/predict/simulate/links.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/virtual_time/world.h"

namespace parajoule::simulate {
namespace {

using base::Vector;

Transfer sum_of(std::size_t count) {
  return {fmt::format("sum of {} B", 4 * count), count,
          [count](comm::Communicator& group, Vector own, Vector) {
            group.all_reduce(own[{0, count}]);
          }};
}

Transfer message_of(std::size_t count) {
  return {fmt::format("message of {} B", 4 * count), count,
          [count](comm::Communicator& group, Vector own, Vector other) {
            const int half = group.size() / 2;
            if (group.rank() == 0) group.send(own[{0, count}], half, 1);
            if (group.rank() == half) group.receive(other[{0, count}], 0, 1);
          }};
}

Transfer exchange_of(std::size_t count) {
  return {fmt::format("exchange of {} B", 4 * count), count,
          [count](comm::Communicator& group, Vector own, Vector other) {
            // Of an even number of ranks both are the same one.
            const int half = group.size() / 2;
            const int to = (group.rank() + half) % group.size();
            const int from = (group.rank() + group.size() - half) % group.size();
            group.exchange(own[{0, count}], to, other[{0, count}], from, 1);
          }};
}

/// A round of a ring: other pairs than an exchange has, one way between two ranks.
Transfer shift_of(std::size_t count) {
  return {fmt::format("shift of {} B", 4 * count), count,
          [count](comm::Communicator& group, Vector own, Vector other) {
            const int last = group.size() - 1;
            const int next = group.rank() == last ? 0 : group.rank() + 1;
            const int before = group.rank() == 0 ? last : group.rank() - 1;
            group.exchange(own[{0, count}], next, other[{0, count}], before, 1);
          }};
}

std::vector<Transfer> transfers(std::size_t whole, int ranks) {
  std::vector<Transfer> all;
  for (const std::size_t parts : {1, 2, 4, 8, 16, 64, 1024}) all.push_back(sum_of(whole / parts));
  for (const std::size_t parts : {1, 8}) {
    all.push_back(message_of(whole / parts));
    all.push_back(exchange_of(whole / parts));
  }
  if (ranks > 2)
    for (const std::size_t parts : {1, 8})
      all.push_back(shift_of(whole / parts / std::size_t(ranks)));
  return all;
}

/// The sum of the squares of the logarithms of what is too long or too short: an outlier counts no
/// more than it is off, in either direction.
double misfit(const std::vector<Transfer>& transfers, int ranks, int ranks_per_node,
              const Links& links) {
  double sum = 0;
  for (const Transfer& one : transfers) {
    const base::Seconds virtually = simulated(one, ranks, ranks_per_node, links);
    sum += std::pow(std::log(virtually.count() / median(one.seconds)), 2);
  }
  return sum;
}

/// Moves both numbers of the link by ever smaller factors as long as the error falls. Returns the
/// error that is left.
double search(virtual_time::Link& link, const std::function<double()>& error) {
  double latency = 1e-4, bandwidth = 1e9;
  const auto at = [&](double a, double b) {
    link.latency = base::Seconds(a);
    link.bytes_per_second = b;
    return error();
  };
  double least = at(latency, bandwidth);
  for (double step = 4; step > 1.0002;) {
    const double before = least;
    for (const auto& [a, b] :
         {std::pair{step, 1.0}, {1 / step, 1.0}, {1.0, step}, {1.0, 1 / step}}) {
      const double now = at(latency * a, bandwidth * b);
      if (now >= least) continue;
      least = now;
      latency *= a;
      bandwidth *= b;
    }
    if (least == before) step = std::sqrt(step);
  }
  return at(latency, bandwidth);
}

}  // namespace

LinkMeter::LinkMeter(comm::Communicator& world, std::size_t count, Clock clock)
    : world_(world), clock_(std::move(clock)) {
  const comm::Nodes nodes = world.nodes();
  std::vector<int> here;
  for (int rank = 0; rank < world.size(); ++rank)
    if (nodes.node[std::size_t(rank)] == nodes.node[std::size_t(world.rank())])
      here.push_back(rank);
  for (int node = 0; node < nodes.count(); ++node)
    if (std::ranges::count(nodes.node, node) * nodes.count() != world.size())
      throw base::Error(base::Fault::usage,
                        fmt::format("{} ranks on {} nodes: start equally many on each node",
                                    world.size(), nodes.count()));
  own_ = world.allocate(base::Element::float32, count);
  other_ = world.allocate(base::Element::float32, count);
  node_ = world.group(here);
  if (!std::ranges::is_sorted(nodes.node)) {
    std::vector<int> ranks(nodes.node.size());
    std::iota(ranks.begin(), ranks.end(), 0);
    std::ranges::sort(ranks, {},
                      [&](int rank) { return std::pair(nodes.node[std::size_t(rank)], rank); });
    ordered_ = world.group(ranks);
  }
  times_ = {.ranks = world.size(), .ranks_per_node = node_->size()};
  if (here.size() > 1) times_.near = transfers(count, node_->size());
  if (nodes.count() > 1) times_.far = transfers(count, world.size());
}

base::Seconds LinkMeter::measure() {
  return measure(times_.near, *node_) + measure(times_.far, ordered_ ? *ordered_ : world_);
}

base::Seconds LinkMeter::measure(std::vector<Transfer>& transfers, comm::Communicator& group) {
  base::Seconds all{0};
  for (Transfer& one : transfers) {
    const base::Seconds took = timed(world_, clock_, [&] { one.act(group, own_, other_); });
    one.seconds.push_back(took.count());
    all += took;
  }
  return all;
}

base::Seconds simulated(const Transfer& transfer, int ranks, int ranks_per_node,
                        const Links& links) {
  virtual_time::World world(ranks, {.ranks_per_node = ranks_per_node,
                                    .node = links.node.value_or(virtual_time::Link()),
                                    .network = links.network.value_or(virtual_time::Link()),
                                    .numbers = virtual_time::Options::Numbers::none});
  base::Seconds last{0};
  world.run([&](comm::Communicator& group) {
    transfer.act(group, group.allocate(base::Element::float32, transfer.count),
                 group.allocate(base::Element::float32, transfer.count));
    last = std::max(last, world.now());
  });
  return last;
}

Links fitted(const LinkTimes& times) {
  Links links;
  const int per_node = times.ranks_per_node;
  if (!times.near.empty())
    search(links.node.emplace(), [&] { return misfit(times.near, per_node, per_node, links); });
  if (times.far.empty()) return links;
  virtual_time::Link& network = links.network.emplace();
  network.shared_by = per_node;  // one interface a node
  const auto far_misfit = [&] { return misfit(times.far, times.ranks, per_node, links); };
  double best = search(network, far_misfit);
  virtual_time::Link nearest = network;
  // MPI over TCP goes one way at a time, and there only with what is longer than Open MPI's limit
  // for eager messages.
  for (const std::size_t eager : {std::size_t(0), std::size_t(65536)}) {
    network.half_duplex = true;
    network.eager_bytes = eager;
    const double now = search(network, far_misfit);
    if (now >= best) continue;
    best = now;
    nearest = network;
  }
  network = nearest;
  return links;
}

}  // namespace parajoule::simulate

#include "parallel/methods/server/parameter_server.h"

#include <algorithm>
#include <array>
#include <string>

#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"

namespace parajoule::methods {
namespace {

// Tags. Before a push come its numbers, so that a server can choose what it takes when; an
// announcement without numbers says that a rank leaves.
constexpr int announcement = 1, push_of_values = 2, answer_to_push = 3;

using Numbers = std::array<double, 2>;

std::vector<base::Range> equal_ranges(std::size_t weights, std::size_t servers) {
  if (servers > weights)
    refuse("servers = " + std::to_string(servers) +
           ": each needs some weights of its own, and the model has " + std::to_string(weights));
  std::vector<base::Range> ranges;
  for (std::size_t server = 0; server < servers; ++server)
    ranges.push_back({weights * server / servers, weights * (server + 1) / servers});
  return ranges;
}

}  // namespace

void ServerLog::begin(int workers) {
  with_count_ = {{0, workers}};
  sent_at_.resize(std::size_t(workers));
  while (int(staleness_.size()) < workers) staleness_.push_back({.rank = int(staleness_.size())});
}

void ServerLog::pushed(int rank, std::int64_t count) {
  left(count - 1);
  ++with_count_[count];
  Staleness& of_rank = staleness_[std::size_t(rank)];
  of_rank.add(updates_ - sent_at_[std::size_t(rank)]);
  of_rank.lead = std::max(of_rank.lead.value_or(0), count - with_count_.begin()->first);
}

void ServerLog::left(std::int64_t count) {
  if (--with_count_[count] == 0) with_count_.erase(count);
}

ParameterServer::ParameterServer(comm::Communicator& world)
    : world_(world), workers_(world.size() - 1) {}

ParameterServer::ParameterServer(comm::Communicator& world, const Settings& settings)
    : world_(world),
      workers_(world.size() - int(settings.whole("servers"))),
      servers_(int(settings.whole("servers"))),
      whole_tensors_(settings.flag("whole_tensors")),
      one_pace_(!settings.entries().contains("speeds") || needs_of_speeds(settings).empty()) {}

Role ParameterServer::role(int rank, int ranks, std::int64_t servers, const Speeds& speeds) {
  if (servers >= ranks)
    refuse("servers = " + std::to_string(servers) + ": no rank is left to train; set " +
           "ranks to at least " + std::to_string(servers + 1));
  return role_by_speed(rank, ranks - int(servers), speeds);
}

base::Option servers() {
  return whole(
      "servers", "1",
      "number of parameter servers, which each hold a part of the weights and do not train", 1);
}

base::Option whole_tensors() {
  return flag("whole_tensors", "false",
              "keep each tensor on one server, even if the servers then get unequal shares");
}

Role role_with_servers(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  return ParameterServer::role(rank, ranks, settings.whole("servers"));
}

Role role_with_speeds(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  return ParameterServer::role(rank, ranks, settings.whole("servers"), listed_speeds(settings));
}

void ParameterServer::step(Worker& worker) {
  worker.compute_gradients();
  exchange(worker, worker.gradients(), worker.weights());
}

void ParameterServer::cut(Worker& worker) {
  if (!ranges_.empty()) return;
  ranges_ = whole_tensors_ ? cut_between_layers(worker.layout(), servers_)
                           : equal_ranges(worker.layout().parameter_count(), std::size_t(servers_));
}

void ParameterServer::exchange(Worker& worker, base::Vector values, base::Vector answer) {
  const Progress at = worker.progress();
  // Not all ranks take every step if they take different numbers of them.
  const std::int64_t of_all = one_pace_ ? at.samples_of_all : at.batch * workers_;
  Numbers numbers{at.learning_rate, at.samples == 0 ? 0 : double(at.samples) / double(of_all)};
  cut(worker);
  std::vector<comm::Request> pushes, under_way;
  const auto start_push = [&](int server) {
    pushes.push_back(
        world_.start_send(values[ranges_[std::size_t(server)]], workers_ + server, push_of_values));
  };
  // A server that has the announcement would wait for the copy from a GPU, and serve nobody.
  const bool copied = values.place() == base::Place::device;
  for (int server = 0; server < servers_; ++server) {
    const int to = workers_ + server;
    if (copied) start_push(server);
    // The servers take turns. Together they would share this rank's link, and be as slow as one.
    if (server > 0) pushes[std::size_t(server - 1)].wait();
    under_way.push_back(
        world_.start_send(base::Vector(std::span<double>(numbers)), to, announcement));
    if (!copied) start_push(server);
    under_way.push_back(
        world_.start_receive(answer[ranges_[std::size_t(server)]], to, answer_to_push));
  }
  pushes.back().wait();
  for (comm::Request& one : under_way) one.wait();
}

void ParameterServer::leave(Worker& worker) {
  for (int server = 0; server < servers_; ++server)
    world_.send(worker.gradients()[{0, 0}], workers_ + server, announcement);
}

void ParameterServer::serve(Worker& worker) {
  cut(worker);
  for (int rank = 0; rank < workers_; ++rank) pushes_[rank] = 0;
  log_.begin(workers_);
  while (!pushes_.empty()) {
    const auto next = world_.await(comm::Communicator::anyone, announcement);
    if (next.bytes == 0) {
      world_.receive(worker.gradients()[{0, 0}], next.from, announcement);
      log_.left(pushes_.at(next.from));
      pushes_.erase(next.from);
      left(worker);
      continue;
    }
    Numbers numbers{};
    world_.receive(base::Vector(std::span<double>(numbers)), next.from, announcement);
    log_.pushed(next.from, ++pushes_[next.from]);
    pushed(worker, {.from = next.from, .learning_rate = numbers[0], .share = numbers[1]});
  }
  settle();
}

base::Vector ParameterServer::own(base::Vector values) const {
  return values[ranges_[std::size_t(world_.rank() - workers_)]];
}

void ParameterServer::take(int from, base::Vector values) {
  world_.receive(own(values), from, push_of_values);
}

void ParameterServer::update(Worker& worker, base::Vector gradients, double learning_rate) {
  settle();
  worker.update(worker.weights(), gradients, ranges_[std::size_t(world_.rank() - workers_)],
                learning_rate);
  log_.updated();
}

void ParameterServer::answer(int to, base::Vector values) {
  log_.answered(to);
  answers_.push_back(world_.start_send(own(values), to, answer_to_push));
}

void ParameterServer::settle() {
  for (comm::Request& one : answers_) one.wait();
  answers_.clear();
}

/// Leaves on all ranks what each server has of its own.
void ParameterServer::gather(Worker& worker, base::Vector weights) {
  cut(worker);
  for (int server = 0; server < servers_; ++server)
    world_.broadcast(weights[ranges_[std::size_t(server)]], workers_ + server);
}

void ParameterServer::evaluation_weights(Worker& worker, base::Vector weights,
                                         base::Vector buffers) {
  Method::evaluation_weights(worker, weights, buffers);
  gather(worker, weights);
}

void ParameterServer::finish(Worker& worker) { gather(worker, worker.weights()); }

std::vector<base::Range> cut_between_layers(const layout::Layout& layout, int parts) {
  const auto& layers = layout.parameters;
  if (std::size_t(parts) > layers.size())
    refuse("servers = " + std::to_string(parts) +
           ": each needs some parameters of its own, and the "
           "model has " +
           std::to_string(layers.size()) + ", counting weights and biases of each layer");
  std::vector<base::Range> ranges;
  std::size_t next = 0;  // of the layers
  for (int part = 1; part <= parts; ++part) {
    const std::size_t begin = layers[next].range.begin;
    const std::size_t wanted = layout.parameter_count() * std::size_t(part) / std::size_t(parts);
    const auto off = [&](std::size_t layer) {
      const std::size_t end = layers[layer].range.end;
      return end < wanted ? wanted - end : end - wanted;
    };
    const std::size_t most = layers.size() - std::size_t(parts - part);
    ++next;
    while (next < most && off(next) <= off(next - 1)) ++next;
    ranges.push_back({begin, layers[next - 1].range.end});
  }
  return ranges;
}

}  // namespace parajoule::methods

#include "parallel/comm/rendezvous/cluster.h"

#include <exception>
#include <optional>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/comm/group.h"
#include "parallel/comm/rendezvous/coordinator.h"
#include "parallel/comm/rendezvous/member.h"
#include "parallel/comm/rendezvous/settle.h"
#include "parallel/comm/switchboard.h"
#include "parallel/comm/transport/ucx_transport.h"

namespace parajoule::comm {
namespace {

/// Rank 0's own machine may not know the address by which the others reach it.
Contact by_way_of(const Coordinator* coordinator, Contact contact) {
  if (coordinator) contact.host = coordinator->address();
  return contact;
}

bool has_fault(const std::exception& thrown, base::Fault fault) {
  const auto* error = dynamic_cast<const base::Error*>(&thrown);
  return error && error->fault == fault;
}

}  // namespace

struct Cluster::Parts {
  explicit Parts(const Contact& contact)
      : coordinator(contact.rank == 0 ? std::make_unique<Coordinator>(contact) : nullptr),
        member(by_way_of(coordinator.get(), contact)) {}

  void run(const Options& options, const std::function<void(Communicator&)>& body);
  std::optional<Failure> known_failure();
  /// Tells the others why this rank's generation ends. Whether this rank is in the next one.
  bool survives(const std::exception& error);

  std::unique_ptr<Coordinator> coordinator;
  Member member;
  std::unique_ptr<Switchboard> board;  ///< of the generation under way
};

void Cluster::Parts::run(const Options& options, const std::function<void(Communicator&)>& body) {
  UcxTransport* wire = nullptr;
  const auto all_gather = [&](const std::string& own) { return member.all_gather(own); };
  const auto make_wire = [&](const std::vector<int>&) {
    auto made = std::make_unique<UcxTransport>(member);
    wire = made.get();
    return made;
  };
  board = std::make_unique<Switchboard>(
      settle({member.generation().rank, all_gather, make_wire}, options));
  Group world(*board);
  body(world);
  world.barrier();
  board->leave();
  // Others may still need what this rank has sent for the barrier.
  member.all_gather("", [wire] {
    if (wire) wire->progress();
  });
}

std::optional<Failure> Cluster::Parts::known_failure() {
  if (!board) return member.failure();
  const Switchboard::Held held = board->hold();
  const auto here = board->seat().node.failure();
  return here ? here : member.failure();
}

bool Cluster::Parts::survives(const std::exception& error) {
  const int rank = member.generation().rank;
  const bool elastic = member.welcome().elastic;
  // What is wrong with one machine is no reason for the others to end.
  const bool leaves = elastic && rank != 0 && has_fault(error, base::Fault::environment);
  Failure failure{rank, fmt::format("{}: {}", leaves ? "left" : "failed", error.what())};
  bool of_another = false;
  if (const auto* unsettled = dynamic_cast<const Unsettled*>(&error); unsettled && elastic) {
    failure = {unsettled->rank, fmt::format("left: {}", error.what())};
    of_another = unsettled->rank != rank;
  } else if (const auto known = known_failure(); known && has_fault(error, base::Fault::peer)) {
    failure = *known;
    of_another = true;
  }
  member.fail(failure);
  if (board) board->fail(failure);
  return elastic && of_another && is_survivable(failure);
}

Cluster::Cluster(const Contact& contact) : parts_(std::make_unique<Parts>(contact)) {}

Cluster::~Cluster() = default;

const Welcome& Cluster::welcome() const { return parts_->member.welcome(); }

Cluster::End Cluster::run(const Options& options, const std::function<void(Communicator&)>& body) {
  check(options);
  if (!parts_->member.meet()) return End::over;
  End end = End::finished;
  try {
    parts_->run(options, body);
  } catch (const std::exception& error) {
    if (!parts_->survives(error)) throw;
    end = End::rank_lost;
  }
  parts_->board.reset();
  return end;
}

int Cluster::generation() const { return parts_->member.generation().number; }

const std::string& Cluster::change() const { return parts_->member.generation().change; }

bool Cluster::goes_on() const {
  const auto failure = parts_->known_failure();
  return welcome().elastic && failure && is_survivable(*failure);
}

bool Cluster::someone_waits() const {
  return parts_->coordinator && parts_->coordinator->someone_waits();
}

void Cluster::leave() { parts_->member.leave(); }

}  // namespace parajoule::comm

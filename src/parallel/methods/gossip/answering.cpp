#include "parallel/methods/gossip/answering.h"

#include <utility>

namespace parajoule::methods {

void SharedReplica::mix(base::Vector theirs, double part) {
  if (!theirs.finite()) return;
  x->lerp(theirs, part);
  ++changes;
}

void SharedReplica::update(Worker& worker) {
  const comm::Hold hold(*lock);
  staleness.add(changes);
  worker.update(*x, worker.gradients());
}

void SharedReplica::take_snapshot(Worker& worker) {
  const comm::Hold hold(*lock);
  worker.weights().copy(*x);
  changes = 0;
  ++steps;
}

int SharedReplica::next_request(comm::Communicator& of_service) const {
  const int from = of_service.await(comm::Communicator::anyone, request_tag).from;
  if (from == of_service.rank()) of_service.receive(nothing(), from, request_tag);
  return from;
}

void Answering::Rule::dismiss(SharedReplica& replica) {
  replica.group.barrier();
  replica.group.send(replica.nothing(), replica.group.rank(), request_tag);
}

Answering::Answering(comm::Communicator& group, std::unique_ptr<comm::Service> service,
                     const MakeRule& make_rule)
    : replica_{.group = group, .service = *service},
      mean_(group),
      rule_(make_rule(replica_)),
      service_(std::move(service)) {}

void Answering::step(Worker& worker) {
  enter(worker);
  rule_->step(worker);
}

void Answering::enter(Worker& worker) {
  if (entered_) return;
  entered_ = true;
  if (!replica_.x.made()) {
    const base::Vector same = worker.spare();
    same.copy(worker.weights());
    replica_.x.make(same);
    rule_->prepare(worker);
  }
  rule_->entering(worker);
  service_->start([this, &group = service_->group()] { rule_->answer(group); });
}

void Answering::leave(Worker&) {
  if (!entered_) return;
  entered_ = false;
  rule_->dismiss(replica_);
  service_->join();
  rule_->left();
  replica_.group.barrier();  // or a quick rank would ask a service that is about to end
}

void Answering::evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
  if (!replica_.x.made()) enter(worker);  // for what was loaded
  leave(worker);
  weights.copy(*replica_.x);
  buffers.copy(worker.buffers());
  mean_.average(weights, buffers, rule_->weight());
}

void Answering::finish(Worker& worker) {
  evaluation_weights(worker, worker.weights(), worker.buffers());
  replica_.x->copy(worker.weights());
}

void Answering::save(base::Archive& archive) {
  const comm::Hold hold(*replica_.lock);
  archive.put("steps", replica_.steps);
  archive.put("changes", replica_.changes);
  replica_.x.save(archive, "weights");
  rule_->save(archive);
}

void Answering::load(const base::Archive& archive) {
  replica_.steps = archive.whole("steps");
  replica_.changes = archive.whole("changes");
  replica_.x.load(archive, "weights");
  rule_->load(archive);
}

}  // namespace parajoule::methods

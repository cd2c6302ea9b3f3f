#include "parallel/methods/gossip/answering.h"

namespace parajoule::methods {

Answering::Answering(comm::Communicator& group)
    : Fenced(group),
      service_(group.beside()),
      lock_(service_->make_lock()),
      staleness_{.rank = group.rank()} {}

void Answering::enter(Worker& worker) {
  if (entered_) return;
  entered_ = true;
  if (!x_.made()) {
    const base::Vector same = worker.spare();
    same.copy(worker.weights());
    x_.make(same);
    prepare(worker);
  }
  entering(worker);
  service_->start([this, &group = service_->group()] { answer(group); });
}

void Answering::leave(Worker&) {
  if (!entered_) return;
  entered_ = false;
  dismiss();
  service_->join();
  left();
  group_.barrier();  // or a quick rank would ask a service that is about to end
}

void Answering::dismiss() {
  group_.barrier();
  group_.send(nothing(), group_.rank(), request);
}

int Answering::next_request(comm::Communicator& group) const {
  const int from = group.await(comm::Communicator::anyone, request).from;
  if (from == group.rank()) group.receive(nothing(), from, request);
  return from;
}

void Answering::mix(base::Vector theirs, double part) {
  if (!theirs.finite()) return;
  x_->lerp(theirs, part);
  ++changes_;
}

void Answering::update(Worker& worker) {
  const comm::Hold hold(*lock_);
  staleness_.add(changes_);
  worker.update(*x_, worker.gradients());
}

void Answering::take_snapshot(Worker& worker) {
  const comm::Hold hold(*lock_);
  worker.weights().copy(*x_);
  changes_ = 0;
  ++steps_;
}

void Answering::evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
  if (!x_.made()) enter(worker);  // for what was loaded
  leave(worker);
  weights.copy(*x_);
  buffers.copy(worker.buffers());
  average(weights, buffers);
}

void Answering::finish(Worker& worker) {
  evaluation_weights(worker, worker.weights(), worker.buffers());
  x_->copy(worker.weights());
}

void Answering::save(base::Archive& archive) {
  const comm::Hold hold(*lock_);
  archive.put("steps", steps_);
  archive.put("changes", changes_);
  x_.save(archive, "weights");
}

void Answering::load(const base::Archive& archive) {
  steps_ = archive.whole("steps");
  changes_ = archive.whole("changes");
  x_.load(archive, "weights");
}

}  // namespace parajoule::methods

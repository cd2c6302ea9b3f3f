// Elastic averaging SGD, asynchronous: S. Zhang, A. Choromanska, Y. LeCun, "Deep learning with
// Elastic Averaging SGD", NIPS 2015, arXiv:1412.6651. Each rank trains a replica of its own, and
// now and then replica and centre pull each other closer.
//
//   w_p <- w_p - lr g_p(w_p)
//   every tau steps of p:  u = beta (w_p - c)    w_p <- w_p - u    c <- c + u
//
// The server has the centre c and works out u, so that both sides take the same one and the sum of
// all replicas and the centre does not change. The optimizer's state stays each rank's own. What is
// evaluated, and kept at the end, is the centre.
#include "parallel/methods/server/easgd.h"

namespace parajoule::methods {

Easgd::Easgd(comm::Communicator& world, Options options)
    : Served(world, options.servers, options.speeds),
      period_(options.period),
      pull_(options.pull > 0 ? options.pull : 0.9 / workers()) {}

void Easgd::step(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ != 0) return;
  if (difference_.empty()) difference_ = worker.spare();
  exchange(worker, worker.weights(), difference_);
  worker.weights().add(difference_, -1);
}

void Easgd::pushed(Worker& worker, const Push& push) {
  const base::Vector centre = own(worker.weights()), difference = own(worker.gradients());
  take(push.from, worker.gradients());
  difference.add(centre, -1);
  difference.scale(pull_);
  centre.add(difference);
  answer(push.from, worker.gradients());
  settle();
}

}  // namespace parajoule::methods

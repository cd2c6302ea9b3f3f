#include "parallel/methods/replicated.h"

namespace parajoule::methods {

void Replicated::average(base::Vector weights, base::Vector buffers) {
  group_.mean(weights);
  group_.mean(buffers);
}

void Replicated::evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
  weights.copy(worker.weights());
  buffers.copy(worker.buffers());
  // Equal weights would be sent in vain. Running statistics may differ even then.
  group_.maximum(double(apart())) > 0 ? average(weights, buffers) : group_.mean(buffers);
}

void Replicated::finish(Worker& worker) {
  wait();
  average(worker.weights(), worker.buffers());
}

}  // namespace parajoule::methods

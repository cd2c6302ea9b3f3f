#include "parallel/capi/worker.h"

#include <chrono>
#include <utility>

#include "base/error.h"

namespace parajoule::capi {
namespace {

// What the program answers while it computes gradients.
constexpr std::int64_t pass_is_over = 0, range_is_ready = 1;

}  // namespace

Worker::Worker(Requests& requests, World& world, Model model)
    : requests_(requests),
      world_(world),
      model_(std::move(model)),
      weights_(world.allocate(model_.element, model_.layout.parameter_count())),
      gradients_(model_.has_gradients ? spare()
                                      : base::Vector(nullptr, weights_.count(), model_.element,
                                                     base::Place::nowhere)),
      buffers_(world.allocate(model_.element, model_.buffers)) {
  if (model_.has_gradients) world.mark_gradients(gradients_);
}

void Worker::compute_gradients(methods::PassHooks& watch) {
  parajoule_request asked{};
  asked.kind = PARAJOULE_GRADIENTS;
  asked.gradients = gradients_.data();
  requests_.begin_pass();
  while (requests_.ask(asked) != pass_is_over) watch.ready(ready_);
}

const parajoule_request& Worker::ready(base::Range range) {
  ready_ = range;
  return requests_.answer(range_is_ready);
}

void Worker::update(base::Vector weights, base::Vector gradients, base::Range range,
                    double learning_rate) {
  base::ensure(!steps_ || learning_rate == progress_.learning_rate,
               "only a server updates with another rate than that of the step");
  parajoule_request asked{};
  asked.kind = PARAJOULE_UPDATE;
  asked.values = weights.data();
  asked.gradients = gradients.data();
  asked.begin = range.begin;
  asked.end = range.end;
  asked.number = learning_rate;
  requests_.ask(asked);
}

base::Seconds Worker::now() const {
  if (weights_.place() == base::Place::device) {
    parajoule_request asked{};
    asked.kind = PARAJOULE_SETTLE;
    requests_.ask(asked);
  }
  return std::chrono::steady_clock::now().time_since_epoch();
}

}  // namespace parajoule::capi

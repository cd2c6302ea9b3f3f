#include "parallel/methods/driver.h"

#include "base/error.h"

namespace parajoule::methods {

void Driver::resume() {
  base::ensure(state_ != State::finished, "a method that has finished trains no more");
  if (std::exchange(state_, State::training) != State::training && trains_) method_->enter(worker_);
}

void Driver::pause() {
  if (state_ != State::training) return;
  state_ = State::paused;
  trains_ ? method_->leave(worker_) : method_->serve(worker_);
}

void Driver::step() {
  base::ensure(trains_, "a server takes no steps");
  resume();
  method_->step(worker_);
}

void Driver::evaluation_weights(base::Vector weights, base::Vector buffers) {
  pause();
  method_->evaluation_weights(worker_, weights, buffers);
}

base::Vector Driver::forward() {
  pause();
  return method_->forward(worker_);
}

void Driver::save(base::Archive& archive) {
  pause();
  method_->save(archive);
}

void Driver::finish() {
  pause();
  method_->finish(worker_);
  state_ = State::finished;
}

void Driver::load(const base::Archive& archive) {
  base::ensure(state_ == State::fresh, "a method loads its state before it trains");
  method_->load(archive);
}

}  // namespace parajoule::methods

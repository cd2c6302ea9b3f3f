#include "parallel/capi/requests.h"

#include <exception>
#include <utility>

#include "base/error.h"
#include "parallel/virtual_time/announce.h"

namespace parajoule::capi {

Requests::Requests() : stacks_(1, virtual_time::stack_bytes()) {}

const parajoule_request& Requests::begin(std::function<void()> task) {
  task_ = std::move(task);
  fiber_ = std::make_unique<virtual_time::Fiber>(stacks_.bottom(0), stacks_.bytes(), &run, this);
  return resume();
}

const parajoule_request& Requests::answer(std::int64_t answer) {
  base::ensure(request_.kind > PARAJOULE_OVER, "what is answered has been asked");
  answer_ = answer;
  return resume();
}

const parajoule_request& Requests::resume() {
  running_ = true;
  fiber_->resume();
  running_ = false;
  return request_;
}

std::int64_t Requests::ask(const parajoule_request& request) {
  base::ensure(running_, "a task asks");
  request_ = request;
  request_.sums = sums_;
  fiber_->give_way();
  return answer_;
}

void Requests::run(void* self) {
  auto& requests = *static_cast<Requests*>(self);
  parajoule_request last{};
  try {
    requests.task_();
  } catch (const std::exception& error) {
    requests.failure_ = error.what();
    last.kind = PARAJOULE_FAILED;
    last.text = requests.failure_.c_str();
  }
  last.sums = requests.sums_;
  requests.request_ = last;
}

}  // namespace parajoule::capi

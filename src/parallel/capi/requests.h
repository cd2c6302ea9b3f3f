#pragma once

// How a method asks the program for what only the program can do.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "parallel/capi/parajoule_method.h"
#include "parallel/virtual_time/fiber.h"
#include "parallel/virtual_time/stacks.h"

namespace parajoule::capi {

/// Runs one task at a time on a stack of its own. Where the task asks for something, the program
/// gets control back with the request, and its answer lets the task go on. A task that is not gone
/// on with is abandoned, never unwound.
class Requests {
 public:
  Requests();

  /// Called by the program. The request is valid until the next call.
  const parajoule_request& begin(std::function<void()> task);
  const parajoule_request& answer(std::int64_t answer);

  /// Called by the task. Throws if no task runs: when what it left under way is destroyed.
  std::int64_t ask(const parajoule_request& request);

  /// What the program is told of sums over the ranks.
  void begin_pass() { sums_ = 0; }
  void begin_sum() { ++sums_; }

 private:
  static void run(void* self);
  const parajoule_request& resume();

  virtual_time::Stacks stacks_;
  std::unique_ptr<virtual_time::Fiber> fiber_;
  std::function<void()> task_;
  bool running_ = false;
  parajoule_request request_{};
  std::int64_t answer_ = 0;
  std::int32_t sums_ = 0;
  std::string failure_;
};

}  // namespace parajoule::capi

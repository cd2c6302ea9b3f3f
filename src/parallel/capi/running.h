#pragma once

// A method at work on one rank of a program, or on a server in its process.

#include <atomic>
#include <memory>
#include <string>

#include "base/archive.h"
#include "parallel/capi/device.h"
#include "parallel/capi/requests.h"
#include "parallel/capi/setup.h"
#include "parallel/capi/shared.h"
#include "parallel/capi/worker.h"
#include "parallel/capi/world.h"
#include "parallel/methods/driver.h"

namespace parajoule::capi {

struct Running {
  /// A server is given what the rank of its process has met.
  explicit Running(Setup wanted, std::shared_ptr<Shared> met = nullptr);
  ~Running();
  Running(const Running&) = delete;

  /// A task of parajoule_method.h, within `requests`. Errors say where a server runs.
  void run(int task);
  /// Any thread may call it.
  void fail(const std::string& why);
  base::Vector vector(int which);

  Setup setup;
  Requests requests;
  std::unique_ptr<Device> device;
  std::shared_ptr<Shared> shared;
  bool shares_memory = false;
  World world;
  std::unique_ptr<Worker> worker;
  std::unique_ptr<methods::Driver> driver;
  base::Archive saved, given;

 private:
  void perform(int task);
  void make();
  void meet();
  void make_driver();
  void pause();
  void evaluate();
  void finish();

  base::Vector evaluated_weights_, evaluated_buffers_;
  std::atomic<bool> finished_ = false;
};

}  // namespace parajoule::capi

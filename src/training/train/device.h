#pragma once

// What a rank computes on.

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "parallel/comm/communicator.h"
#include "runs/experiment/experiment.h"
#include "training/train/batch_tensors.h"
#include "training/train/phases.h"

namespace parajoule::train {

/// A device may still be working on what it was given some steps ago.
class Device {
 public:
  virtual ~Device() = default;

  virtual base::Place place() const = 0;
  /// The place of the run's passes. It differs on a server of ranks that have GPUs.
  virtual base::Place place_of_passes() const { return place(); }
  /// Whether transfers copy its vectors to the host and back.
  virtual bool stages_transfers() const { return false; }
  /// All ranks. Its vectors are on this device.
  virtual comm::Communicator& world() = 0;
  /// Zeros that no other rank needs. They live as long as this object.
  virtual base::Vector allocate(base::Element element, std::size_t count) = 0;
  /// The batch on this device, for use until the next call.
  virtual BatchTensors upload(const BatchTensors& batch) = 0;

  /// Gives `reached` the time at which the device finished its work so far: at once, or in a later
  /// `poll`. Calls keep their order.
  virtual void when_done(Phases::Reached reached) = 0;
  /// Both throw if the device or its communication has failed. `drain` waits for all work.
  virtual void poll() = 0;
  virtual void drain() = 0;
  /// Collective. Afterwards no other rank needs this device.
  virtual void finish() = 0;
  /// Throws if this device has failed, which may be why another rank gave up.
  virtual void throw_own_failure() = 0;

  /// Settings for the record.
  virtual std::map<std::string, std::string> facts() const = 0;
};

class Cpu final : public Device {
 public:
  explicit Cpu(comm::Communicator& world, base::Place passes = base::Place::host)
      : world_(world), passes_(passes) {}

  base::Place place() const override { return base::Place::host; }
  base::Place place_of_passes() const override { return passes_; }
  comm::Communicator& world() override { return world_; }
  base::Vector allocate(base::Element element, std::size_t count) override {
    return {blocks_.emplace_back(count * base::bytes_of(element)).data(), count, element};
  }
  BatchTensors upload(const BatchTensors& batch) override { return batch; }
  void when_done(Phases::Reached reached) override { reached(monotonic_now()); }
  void poll() override {}
  void drain() override {}
  void finish() override {}
  void throw_own_failure() override {}
  std::map<std::string, std::string> facts() const override { return {}; }

 private:
  comm::Communicator& world_;
  base::Place passes_;
  std::deque<std::vector<std::byte>> blocks_;
};

/// Collective if the method uses NCCL. Makes `gpu` the calling thread's.
std::unique_ptr<Device> open_gpu(int gpu, const experiment::Experiment& experiment,
                                 comm::Communicator& host);

/// Runs `work`, and turns libtorch's errors about a GPU into one line with a remedy.
void explaining_gpu_errors(const experiment::Experiment& experiment,
                           const std::function<void()>& work);

}  // namespace parajoule::train

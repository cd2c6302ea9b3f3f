#pragma once

// A method that trains a real model, and takes the virtual time of a simulated one.
//
// The two models may differ in size. Most methods send whole vectors, so they are timed themselves,
// on a machine whose bandwidths are *scaled* by the ratio of the sizes. The order of their
// messages, and so the staleness of their gradients, is that of the large model.
//
// Buckets, compression and split models depend on the layers' shapes, which do not scale. But
// their results do not depend on time. So the real method runs for free, and a *shadow* of it takes
// each step on the simulated model, as in `parajoule simulate`.

#include <memory>

#include "analysis/predict/simulate/simulation.h"
#include "parallel/methods/method.h"

namespace parajoule::simulate {

class MethodTiming {
 public:
  /// `parameters` are those that the real model trains. Throws as `run` of the simulation does.
  MethodTiming(const Simulation& simulation, std::size_t parameters);

  /// The options of the world in which the ranks train.
  virtual_time::Options world_options() const;
  /// A byte that a rank sends in that world stands for so many of the simulated model.
  double byte_scale() const { return byte_scale_; }
  /// The memory of the fullest simulated device.
  double device_bytes() const { return device_bytes_; }

  /// Collective. The rank must be in the free mode, and `real` must use a group of `world`. Only
  /// training then takes time: evaluating, saving and finishing do not.
  std::unique_ptr<methods::Method> timed(std::unique_ptr<methods::Method> real,
                                         virtual_time::World& world,
                                         comm::Communicator& group) const;
  /// The running rank takes the time of evaluating its share of the training set.
  void evaluate_training_set(virtual_time::World& world) const;

 private:
  class Timed;
  class Scaled;
  class Shadowed;

  Simulation simulation_;  ///< It has the scaled model and machine, unless there is a shadow.
  bool has_shadow_ = false;
  double byte_scale_ = 1, device_bytes_ = 0;
};

}  // namespace parajoule::simulate

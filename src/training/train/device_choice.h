#pragma once

// What the key `device` comes to on the machines of a run.

#include <optional>
#include <string>
#include <vector>

#include "parallel/comm/gpu/cuda.h"
#include "runs/experiment/experiment.h"
#include "training/train/place.h"

namespace parajoule::train {

struct DeviceChoice {
  std::optional<comm::cuda::Description> gpu = {};  ///< none: the CPUs
  std::string remark = {};                          ///< why a GPU stands idle
  bool serves_gpus = false;                         ///< It has none, but the ranks that train do.
};

/// Throws Error{usage} for settings that the experiment's device cannot have on any machine.
void check_device(const experiment::Experiment& experiment);

/// Whether this process may use an NVIDIA GPU, even if this build or the driver cannot.
bool has_gpu(const Machine& machine);
/// Throws Error{environment} with a remedy if there is none that libtorch can use.
std::vector<comm::cuda::Description> usable_gpus();
/// Makes `gpu` the calling thread's and launches a kernel, which fails if libtorch was not compiled
/// for it. Returns the failure with a remedy, or an empty text.
std::string launch_failure(const comm::cuda::Description& gpu);

/// The choice of the last that trains, of `ranks` that this process will start on its machine.
DeviceChoice choose_device(const experiment::Experiment& experiment, const Machine& machine,
                           int ranks);
/// Collective. Either all ranks that train get a GPU or none does, and all throw alike.
DeviceChoice choose_device(const experiment::Experiment& experiment, const Machine& machine,
                           comm::Communicator& world);

}  // namespace parajoule::train

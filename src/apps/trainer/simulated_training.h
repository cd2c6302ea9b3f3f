#pragma once

// `parajoule train --machine`: the real model, data and training loop on a simulated cluster.

#include <string>
#include <vector>

#include "analysis/predict/simulate/timed_method.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/parts.h"
#include "apps/trainer/reporting.h"
#include "training/train/train.h"

namespace parajoule::trainer {

class SimulatedTraining {
 public:
  /// `experiment` was read from `request`. Throws base::Error with the reason if it cannot be
  /// simulated, or does not fit into this process or into a simulated device.
  SimulatedTraining(const experiment::Experiment& experiment, const experiment::Request& request,
                    DataSets data, Start start);

  /// What the user should know before it starts.
  const std::vector<std::string>& remarks() const { return remarks_; }
  train::Outcome run(const Outlet& outlet, const train::AskedToStop& asked_to_stop) const;

 private:
  experiment::Experiment experiment_;
  DataSets data_;
  train::MemoryPlan memory_;
  std::vector<std::string> remarks_;
  simulate::Simulation simulation_;
  simulate::MethodTiming timing_;
};

/// Throws Error{usage} for the options of `train` that need real hardware.
void refuse_hardware_options(const RankOptions& options);

}  // namespace parajoule::trainer

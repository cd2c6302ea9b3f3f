#include "runs/experiment/loader_threads.h"

#include <algorithm>
#include <string>

namespace parajoule::experiment {

void give_cores_to_loader(Experiment& experiment, int cores) {
  for (Setting& row : experiment.settings) {
    if (row.key != "loader_threads" || row.origin != "default") continue;
    experiment.loader_threads = std::max(1, cores - 1);
    row.value = std::to_string(experiment.loader_threads);
    row.origin = "cores and ranks";
  }
}

}  // namespace parajoule::experiment

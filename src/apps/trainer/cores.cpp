#include "apps/trainer/cores.h"

#include <algorithm>
#include <iostream>
#include <string>

#include <fmt/format.h>

#include "apps/trainer/as_rank.h"
#include "metering/meter/machine.h"
#include "runs/experiment/read.h"
#include "training/nn/backend.h"

namespace parajoule::trainer {
namespace {

/// The first rank on which it holds prints the line.
void say_once(comm::Communicator& world, bool holds, const std::string& line) {
  if (int(world.minimum(holds ? world.rank() : world.size())) == world.rank())
    std::cerr << line + "\n" << std::flush;
}

}  // namespace

void choose_threads(comm::Communicator& world, experiment::Experiment& experiment) {
  const int cores = meter::usable_cores();
  const int servers = experiment::servers_without_cores(experiment);
  const bool guest = world.rank() >= world.size() - servers;
  const int sharing = ranks_on_own_cores(world, guest ? Counts::no : Counts::yes);
  const bool enough = experiment::share_cores(experiment, cores, std::max(1, sharing));
  nn::use_threads(experiment.threads);
  nn::keep_memory();
  say_once(world, !enough,
           fmt::format("rank {}: threads = {} is more than its cores (cores: {}, ranks that share "
                       "them: {}); give it more cores with srun --cpus-per-task or mpirun --map-by "
                       "slot:PE=, or lower `threads`",
                       world.rank(), experiment.threads, cores, sharing));
  say_once(world, guest && sharing > 0,
           fmt::format("parajoule: {} the cores of the ranks that train; set `threads` to give "
                       "each rank its own share",
                       servers == 1 ? "the server shares" : "the servers share"));
}

}  // namespace parajoule::trainer

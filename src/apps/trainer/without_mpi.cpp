#include "apps/trainer/over_mpi.h"
#include "base/error.h"

namespace parajoule::trainer {

bool built_with_mpi() { return false; }

void over_mpi(const comm::Options&, const std::function<void(comm::Communicator&)>&,
              const std::function<int()>&) {
  base::ensure(false, "only a build with MPI runs over it");
}

}  // namespace parajoule::trainer

#include "apps/trainer/over_mpi.h"
#include "parallel/comm/transport/mpi.h"

namespace parajoule::trainer {

bool built_with_mpi() { return true; }

void over_mpi(const comm::Options& options, const std::function<void(comm::Communicator&)>& body,
              const std::function<int()>& failed) {
  comm::Mpi mpi(options);
  try {
    mpi.run(body);
  } catch (...) {
    mpi.abort(failed());
  }
}

}  // namespace parajoule::trainer

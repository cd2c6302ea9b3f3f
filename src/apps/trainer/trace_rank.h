#pragma once

#include "apps/cli/tracing.h"

namespace parajoule::trainer {

/// One rank of `parajoule trace --world mpi`; gives the status to end with.
int trace_rank(const cli::TraceWords& words);

}  // namespace parajoule::trainer

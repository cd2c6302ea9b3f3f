#pragma once

// One run of a study on its hosts: start the ranks, wait for all of them, and find out how it went.

#include "apps/cli/sweep_run.h"
#include "apps/hosts/host_set.h"

namespace parajoule::hosts {

/// The run must have its folder, which gets the output of all ranks. Throws like `HostSet::gather`.
cli::Ran run_on_hosts(const study::Study& study, const study::Run& run, HostSet& hosts);

}  // namespace parajoule::hosts

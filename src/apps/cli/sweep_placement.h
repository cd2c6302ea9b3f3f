#pragma once

// How many ranks the runs of a study on a list of hosts have, and where.

#include <string>
#include <vector>

#include "runs/study/program.h"
#include "runs/study/study.h"

namespace parajoule::cli {

/// Gives each point one training rank per host, and its method's parameter servers in addition,
/// unless the study or the text of its `experiment` sets `ranks`.
void fill_hosts(const study::Study& study, const std::string& experiment,
                std::vector<study::Point>& points);

/// A line for each number of ranks; empty for a study without hosts.
std::string placements_text(const study::Study& study, const study::Program& program);

/// The name of a host that a launcher has started, which is known only by its number.
std::string launched_host(int rank);

}  // namespace parajoule::cli

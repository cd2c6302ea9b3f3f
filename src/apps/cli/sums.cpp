// parajoule sums: how ranks add up.

#include "parallel/comm/collectives/sums.h"

#include "apps/cli/commands.h"
#include "apps/cli/listing.h"

namespace parajoule::cli {

void add_sums(CLI::App& app, Chosen& chosen) {
  std::vector<experiment::Alternative> entries;
  for (const auto& sum : comm::sums()) {
    entries.push_back({sum.name, sum.summary, sum.paper, sum.options});
  }
  add_listing(app, chosen,
              {.command = "sums",
               .help = "list the all-reduce algorithms, or one with its options",
               .key = "sum",
               .entries = entries});
}

}  // namespace parajoule::cli

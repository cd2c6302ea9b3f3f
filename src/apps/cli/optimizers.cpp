// parajoule optimizers: what moves the weights.

#include "apps/cli/commands.h"
#include "apps/cli/listing.h"
#include "parallel/optimize/catalog.h"

namespace parajoule::cli {

void add_optimizers(CLI::App& app, Chosen& chosen) {
  std::vector<experiment::Alternative> entries;
  for (const auto& optimizer : optimize::optimizers()) {
    entries.push_back({optimizer.name, optimizer.summary, optimizer.paper, optimizer.options});
  }
  add_listing(app, chosen,
              {.command = "optimizers",
               .help = "list the optimizers, or one with its options",
               .key = "optimizer",
               .entries = entries});
}

}  // namespace parajoule::cli

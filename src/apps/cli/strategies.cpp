// parajoule strategies: the methods of training on many ranks.

#include <memory>

#include "apps/cli/commands.h"
#include "apps/cli/listing.h"
#include "parallel/methods/catalog.h"

namespace parajoule::cli {

void add_strategies(CLI::App& app, Chosen& chosen) {
  std::vector<experiment::Alternative> entries;
  for (const auto& method : methods::methods()) {
    entries.push_back({method.name, method.summary, method.paper, method.own_options()});
  }
  add_listing(app, chosen,
              {.command = "strategies",
               .help = "list the methods of parallel training, or one with its options",
               .key = "strategy",
               .entries = entries});
}

}  // namespace parajoule::cli

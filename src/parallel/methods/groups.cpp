#include "parallel/methods/groups.h"

#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/options.h"

namespace parajoule::methods {

void check_groups(const Entry& method, const Settings& settings, InGroup members) {
  std::vector<std::string_view> able;
  if (!method.traits(settings).groups) {
    for (const Entry& each : methods())
      if (each.traits(each.defaults()).groups) able.push_back(each.name);
    refuse(fmt::format("{} does not run across groups; these methods do: {}", method.name,
                       fmt::join(able, ", ")));
  }
  if (members == InGroup::replicas || !method.offers("compression")) return;
  if (compression_in(settings).shards) return;
  for (const Compression& each : compressions())
    if (each.shards) able.push_back(each.name);
  refuse(
      fmt::format("compression = {}: its result would depend on how the model is sharded; "
                  "choose one of {}",
                  settings.word("compression"), fmt::join(able, ", ")));
}

}  // namespace parajoule::methods

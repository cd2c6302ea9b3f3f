#include "parallel/methods/catalog.h"

#include <algorithm>
#include <string>

#include "base/error.h"
#include "base/nearest.h"

// All methods, in the order in which they are listed. NAME.cpp defines NAME::entry().
// clang-format off
#define PARAJOULE_METHODS(METHOD) \
  METHOD(synchronous) \
  METHOD(local_sgd) \
  METHOD(lsgd) \
  METHOD(pipe_sgd) \
  METHOD(hierarchical_parallel_sgd) \
  METHOD(delayed_averaging) \
  METHOD(coarse_sparse) \
  METHOD(post_local_sgd) \
  METHOD(cocod_sgd) \
  METHOD(overlap_local_sgd) \
  METHOD(oldsgd) \
  METHOD(biased_local_sgd) \
  METHOD(daso) \
  METHOD(diloco) \
  METHOD(streaming_diloco) \
  METHOD(bsp) \
  METHOD(asp) \
  METHOD(ssp) \
  METHOD(dssp) \
  METHOD(easgd) \
  METHOD(backup_workers) \
  METHOD(gossip_pull) \
  METHOD(gossip_push) \
  METHOD(dpsgd) \
  METHOD(adpsgd) \
  METHOD(hierarchical_adpsgd) \
  METHOD(sgp) \
  METHOD(noloco) \
  METHOD(prague) \
  METHOD(zero) \
  METHOD(hybrid) \
  METHOD(pipeline) \
  METHOD(pipelined_backpropagation)
// clang-format on

namespace parajoule::methods {

#define PARAJOULE_DECLARE(name) \
  namespace name {              \
  Entry entry();                \
  }
PARAJOULE_METHODS(PARAJOULE_DECLARE)

std::span<const Entry> methods() {
  static const std::vector<Entry> table = [] {
#define PARAJOULE_CALL(name) name::entry(),
    std::vector<Entry> all{PARAJOULE_METHODS(PARAJOULE_CALL)};
    for (Entry& each : all)
      for (const Addon& addon : each.addons)
        each.options.insert(each.options.end(), addon.options.begin(), addon.options.end());
    return all;
  }();
  return table;
}

const Entry& method(std::string_view name) {
  const std::span<const Entry> table = methods();
  const auto found = std::ranges::find(table, name, &Entry::name);
  if (found != table.end()) return *found;
  std::vector<std::string_view> names;
  for (const Entry& known : table) names.push_back(known.name);
  throw base::Error(base::Fault::usage,
                    "method: unknown method '" + std::string(name) + "'" + base::hint(name, names));
}

bool Entry::offers(std::string_view addon) const {
  return std::ranges::find(addons, addon, &Addon::name) != addons.end();
}

std::span<const base::Option> Entry::own_options() const {
  std::size_t own = options.size();
  for (const Addon& addon : addons) own -= addon.options.size();
  return std::span(options).first(own);
}

}  // namespace parajoule::methods

#include "parallel/schedule/catalog.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/text.h"

namespace parajoule::schedule {

std::span<const Order> orders() {
  static const std::array all{gpipe(),       one_f_one_b(), dapple_b(),
                              interleaved(), zero_bubble(), spp()};
  return all;
}

const Order* find_order(std::string_view name) {
  if (name.find_first_of("./") != std::string_view::npos) return nullptr;
  if (name == "spikepipe")
    throw base::Error(base::Fault::usage,
                      "spikepipe delays gradients, so it is not an order of a synchronous "
                      "pipeline; see examples/spikepipe.toml");
  std::vector<std::string_view> names;
  for (const Order& order : orders()) {
    if (order.name == name) return &order;
    names.push_back(order.name);
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("'{}' is neither an order nor the path of a CSV file{}",
                                base::shown(name), base::hint(name, names)));
}

Size Order::size(int ranks, int microbatches, int chunks) const {
  if (chunks > 1 && usual_chunks == 0)
    throw base::Error(
        base::Fault::usage,
        fmt::format("{} has one stage on each rank; for {} chunks, use interleaved", name, chunks));
  if (chunks == 0) chunks = std::max(1, usual_chunks);
  check_size(std::int64_t(ranks) * chunks, microbatches);
  return {ranks, microbatches, chunks};
}

}  // namespace parajoule::schedule

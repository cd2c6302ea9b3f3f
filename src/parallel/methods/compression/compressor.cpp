#include "parallel/methods/compression/compressor.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "parallel/methods/options.h"

namespace parajoule::methods {
namespace {

class Uncompressed final : public Compressor {
 public:
  Uncompressed(comm::Communicator& group, const Settings&) : group_(group) {}
  comm::Request start(Worker&, base::Vector values, base::Range bucket, double factor) override {
    return group_.start_all_reduce(values[bucket], factor);
  }

 private:
  comm::Communicator& group_;
};

}  // namespace

std::span<const Compression> compressions() {
  static const std::vector<Compression> all = {{.name = "none",
                                                .summary = "all values are sent as they are",
                                                .paper = "",
                                                .make = new_compressor<Uncompressed>,
                                                .overlaps = true,
                                                .shards = true},
                                               half_entry(),
                                               topk_entry(),
                                               one_bit_entry(),
                                               powersgd_entry()};
  return all;
}

Addon compression_addon() {
  return addon_of(word("compression", "none", "how the all-reduce is compressed"), compressions());
}

std::string why_not_compressed(std::string_view method) {
  std::vector<std::string_view> able;
  for (const Entry& each : methods())
    if (each.offers("compression")) able.push_back(each.name);
  return fmt::format(
      "works with {}, where all ranks apply the same update at once, but not with {}",
      fmt::join(able, " and "), method);
}

const Compression& compression_in(const Settings& settings) {
  return *std::ranges::find(compressions(), settings.word("compression"), &Compression::name);
}

bool compresses(const Settings& settings) { return settings.word("compression") != "none"; }

void check_compression(const Settings& settings) {
  for (const Compression& each : compressions())
    for (const base::Option& option : each.options)
      refuse_unless(each.name == settings.word("compression"), settings, std::string(option.name),
                    "with compression = " + std::string(each.name));
}

}  // namespace parajoule::methods

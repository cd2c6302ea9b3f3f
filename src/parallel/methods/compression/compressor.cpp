#include "parallel/methods/compression/compressor.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "parallel/kernels/kernels.h"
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

class Cast final : public Encoding {
 public:
  Cast(comm::Communicator& group, std::optional<base::Element> type) : group_(group), type_(type) {}

  base::Element element(base::Element of_values) const override {
    return base::bytes_of(of_values) == 2 ? of_values : type_.value_or(of_values);
  }
  std::size_t length(std::size_t count, int) const override { return count; }
  void encode(base::Vector message, std::size_t first, base::Vector values) const override {
    message[{first, first + values.count()}].cast(values);
  }
  /// Without the name, a PyTorch program would add 16-bit values in float32, and wait for that.
  comm::Request start(base::Vector message) const override {
    return group_.start({.values = message,
                         .factor = 1.0 / group_.size(),
                         .name = comm::Collective::compressed_values});
  }
  void decode(base::Vector message, std::size_t first, base::Vector mean, int) const override {
    mean.cast(message[{first, first + mean.count()}]);
  }

 private:
  comm::Communicator& group_;
  std::optional<base::Element> type_;
};

Compression none_entry() {
  return {.name = "none",
          .summary = "all values are sent as they are",
          .paper = "",
          .make = new_compressor<Uncompressed>,
          .memory = [](const Settings&, const Exchanged&) { return CompressionMemory(); },
          .overlaps = true,
          .shards = true,
          .encoding = [](comm::Communicator& group,
                         const Settings&) { return cast_encoding(group, std::nullopt); }};
}

}  // namespace

std::size_t piece_length(std::size_t count) {
  constexpr std::size_t most_pieces = 32, least_chunks = 256, chunk = kernels::four_bit_chunk;
  return std::max(least_chunks, count / (most_pieces * chunk) + 1) * chunk;
}

std::vector<base::Range> pieces(std::size_t count, std::size_t length) {
  std::vector<base::Range> all;
  for (std::size_t begin = 0; begin < count; begin += length)
    all.push_back({begin, std::min(begin + length, count)});
  return all;
}

std::unique_ptr<Encoding> cast_encoding(comm::Communicator& group,
                                        std::optional<base::Element> type) {
  return std::make_unique<Cast>(group, type);
}

std::span<const Compression> compressions() {
  static const std::vector<Compression> all = {none_entry(),     half_entry(),
                                               topk_entry(),     one_bit_entry(),
                                               powersgd_entry(), four_bits_entry()};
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
      "works with {} and {}, where all ranks apply the same update at once, but not with {}",
      fmt::join(able.begin(), able.end() - 1, ", "), able.back(), method);
}

CompressionMemory compression_memory(const Entry& method, const Settings& settings,
                                     const Exchanged& exchanged) {
  if (!method.offers("compression") || settings.entries().contains("fragments") ||
      exchanged.count() == 0)
    return {};
  return compression_in(settings).memory(settings, exchanged);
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

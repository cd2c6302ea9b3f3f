// Four bits for each value, as in A. Douillard et al., "Streaming DiLoCo with overlapping
// communication", 2025, arXiv:2501.18512: a sign and three bits of exponent, added in float32.
//
//   g <- (Q(g_1) + ... + Q(g_R)) / R
//
// Our choices: Q rounds to the nearest of 0, s/64, s/32 ... s, where s is the least power of two
// above the largest magnitude in a chunk of 256 values. The ranks all-gather their chunks, and add
// them in the order of the ranks. There is no error feedback.
#include <algorithm>

#include "parallel/kernels/device_pieces.h"
#include "parallel/kernels/kernels.h"
#include "parallel/methods/compression/compressor.h"

namespace parajoule::methods {
namespace {

using kernels::four_bit_bytes;

/// A message has a row of bytes for each rank.
class FourBits final : public Compressor, public Encoding {
 public:
  FourBits(comm::Communicator& group, const base::Settings&) : group_(group) {}

  using Compressor::start;
  void finish(Worker& worker, base::Vector values, double factor) override;

  base::Element element(base::Element) const override { return base::Element::byte; }
  std::size_t length(std::size_t count, int ranks) const override {
    return std::size_t(ranks) * four_bit_bytes(count);
  }
  void encode(base::Vector message, std::size_t first, base::Vector values) const override {
    pack(message, first, values, 1);
  }
  comm::Request start(base::Vector message) const override {
    return group_.start({.kind = comm::Collective::Kind::all_gather, .values = message});
  }
  void decode(base::Vector message, std::size_t first, base::Vector mean,
              int ranks) const override {
    kernels::sum_four_bits(mean, {message, std::size_t(ranks), columns(first, mean)}, 1.0 / ranks);
  }

 private:
  static base::Range columns(std::size_t first, base::Vector values) {
    return {four_bit_bytes(first), four_bit_bytes(first + values.count())};
  }
  void pack(base::Vector message, std::size_t first, base::Vector values, double weight) const {
    const kernels::Matrix rows(message, std::size_t(group_.size()), columns(first, values));
    kernels::pack_four_bits(values, rows.row(std::size_t(group_.rank())), weight);
  }

  comm::Communicator& group_;
  base::Vector memory_;
};

/// A large vector travels in up to four messages, so that they need a quarter of the memory.
std::size_t values_in_message(std::size_t count) {
  return std::min(count, 8 * piece_length(count));
}

void FourBits::finish(Worker&, base::Vector values, double factor) {
  const int ranks = group_.size();
  for (const base::Range range : pieces(values.count(), values_in_message(values.count()))) {
    const base::Vector part = values[range];
    if (memory_.empty())
      memory_ = group_.allocate(base::Element::byte, length(part.count(), ranks));
    const base::Vector message = memory_[{0, length(part.count(), ranks)}];
    pack(message, 0, part, factor * ranks);
    start(message).wait();
    decode(message, 0, part, ranks);
  }
}

CompressionMemory four_bit_memory(const base::Settings&, const Exchanged& all) {
  const std::size_t count = values_in_message(all.count());
  return {all.peers() * double(four_bit_bytes(count)),
          kernels::four_bit_temporaries(count, all.wide())};
}

std::unique_ptr<Encoding> four_bit_encoding(comm::Communicator& group,
                                            const base::Settings& settings) {
  return std::make_unique<FourBits>(group, settings);
}

}  // namespace

Compression four_bits_entry() {
  return {.name = "four_bits",
          .summary = "a sign and a power of two for each value, without error feedback",
          .paper = "arXiv:2501.18512",
          .make = new_compressor<FourBits>,
          .memory = four_bit_memory,
          .shards = true,
          .depends_on_shards = "it chooses a scale for each 256 values of a rank's shard",
          .encoding = four_bit_encoding};
}

}  // namespace parajoule::methods

// An all-reduce in 16 bits, after P. Micikevicius et al., "Mixed Precision Training", ICLR 2018,
// arXiv:1710.03740. Each bucket is cast and sent while the backward pass goes on.
//
//   g <- (sum_r half(s factor_r g_r)) / s
//
// bfloat16 has the range of float32, and s = 1. For float16, the paper scales the loss; here s is a
// power of two that puts the largest element of the last sum between 256 and 512. If a sum
// overflows or is all subnormal, the ranks take s from their own values and send them again, so no
// step is lost. Values that have 16 bits already are sent as they are.
#include <algorithm>
#include <cmath>

#include "base/error.h"
#include "parallel/kernels/kernels.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/options.h"

namespace parajoule::methods {
namespace {

class Half final : public Compressor {
 public:
  Half(comm::Communicator& group, base::Element type) : group_(group), type_(type) {}

  comm::Request start(Worker& worker, base::Vector values, base::Range bucket,
                      double factor) override {
    if (base::bytes_of(values.element()) == 2)
      return group_.start_all_reduce(values[bucket], factor);
    if (packed_.empty()) packed_ = group_.allocate(type_, worker.gradients().count());
    kernels::scaled_cast(packed_[bucket], values[bucket], scale_ * factor);
    return group_.start({.values = packed_[bucket], .name = comm::Collective::compressed_values});
  }

  void finish(Worker& worker, base::Vector values, double factor) override {
    if (packed_.empty()) return;
    const base::Range all{0, values.count()};
    double next = scale_;
    if (type_ == base::Element::float16 && values.place() != base::Place::nowhere) {
      constexpr double least_normal = 0x1p-14;
      if (const double sum = packed_[all].largest_magnitude();
          sum >= least_normal && std::isfinite(sum)) {
        next = scale_for(sum / scale_, values.element());
      } else if (const double own = group_.maximum(values.largest_magnitude());
                 std::isnormal(own)) {
        next = scale_ = scale_for(own, values.element());
        start(worker, values, all, factor).wait();
      }
    }
    kernels::scaled_cast(values, packed_[all], 1 / scale_);
    scale_ = next;
  }

  void save(base::Archive& archive) const override { archive.put("compression.scale", scale_); }
  void load(const base::Archive& archive) override {
    scale_ = archive.number("compression.scale");
    if (int exponent = 0; std::frexp(scale_, &exponent) != 0.5)
      throw base::Error(base::Fault::input, "compression.scale is not a power of two");
  }

 private:
  /// The scale itself has to be finite in the type of the values.
  static double scale_for(double largest, base::Element element) {
    const int limit = element == base::Element::float64 ? 1000 : 120;
    return std::ldexp(1.0, std::min(8 - std::ilogb(largest), limit));
  }

  comm::Communicator& group_;
  base::Element type_;
  double scale_ = 1;  ///< s
  base::Vector packed_;
};

}  // namespace

std::unique_ptr<Compressor> downcast_to(std::string_view type, comm::Communicator& group) {
  if (type == "none") return compressions().front().make(group, {});
  return std::make_unique<Half>(
      group, type == "float16" ? base::Element::float16 : base::Element::bfloat16);
}

Compression half_entry() {
  const auto make = [](comm::Communicator& group, const Settings& settings) {
    return downcast_to(settings.word("type"), group);
  };
  const auto encoding = [](comm::Communicator& group, const Settings& settings) {
    base::ensure(settings.word("type") == "bfloat16", "float16 is never under way during steps");
    return cast_encoding(group, base::Element::bfloat16);
  };
  const auto memory = [](const Settings&, const Exchanged& all) {
    return CompressionMemory{base::bytes_of(all.element) == 2 ? 0 : 2 * double(all.count())};
  };
  return {.name = "half",
          .summary = "16 bits for each value, sent during the backward pass",
          .paper = "arXiv:1710.03740",
          .options = {word("type", "float16", "float16 keeps 11 significant bits, bfloat16 8",
                           {"float16", "bfloat16"})},
          .make = make,
          .memory = memory,
          .overlaps = true,
          .shards = true,
          .encoding = encoding};
}

}  // namespace parajoule::methods

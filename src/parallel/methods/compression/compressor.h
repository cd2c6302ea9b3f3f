#pragma once

// All-reduces that send fewer bytes, and their catalog.

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/archive.h"
#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

/// Replaces `values`, which have the worker's layout, by about sum_r factor_r values_r. The factors
/// add up to at most 1. The result has the same bits on all ranks. If any value is not finite,
/// neither is the result, and the compressor's state stays as it was.
class Compressor {
 public:
  virtual ~Compressor() = default;

  /// Begins with a bucket whose values are final, if this compression can.
  virtual comm::Request start(Worker&, base::Vector /*values*/, base::Range, double /*factor*/) {
    return {};
  }
  /// Does the rest, when the requests of all buckets are done.
  virtual void finish(Worker&, base::Vector /*values*/, double /*factor*/) {}

  void all_reduce(Worker& worker, base::Vector values, double factor) {
    start(worker, values, {0, values.count()}, factor).wait();
    finish(worker, values, factor);
  }

  // The archive is the method's, so names begin with "compression.".
  virtual void save(base::Archive&) const {}
  virtual void load(const base::Archive&) {}
};

/// The form in which a mean over the ranks can be under way while they train on. It has no state
/// and reads no value on the host. Values go in and out in `pieces`, so nobody needs a copy of all.
class Encoding {
 public:
  virtual ~Encoding() = default;

  virtual base::Element element(base::Element of_values) const = 0;
  /// The elements of a message for `count` values on each of so many ranks.
  virtual std::size_t length(std::size_t count, int ranks) const = 0;
  /// Writes this rank's values from number `first` on.
  virtual void encode(base::Vector message, std::size_t first, base::Vector values) const = 0;
  virtual comm::Request start(base::Vector message) const = 0;
  /// Reads the mean from number `first` on, of a message that so many ranks have exchanged.
  virtual void decode(base::Vector message, std::size_t first, base::Vector mean,
                      int ranks) const = 0;
};

/// The length of a piece of `count` values: about 1/32 of them, in whole chunks of four bits.
std::size_t piece_length(std::size_t count);
/// Cuts 0 ... count - 1 into ranges of this length; the last may be shorter.
std::vector<base::Range> pieces(std::size_t count, std::size_t length);

/// What the ranks exchange. Each has the part of the model that `group_size` leaves it.
struct Exchanged {
  const layout::Layout& model;
  base::Element element;
  int ranks;  ///< of all groups
  int group_size = 1;

  std::size_t count() const { return model.parameter_count() / std::size_t(group_size); }
  int peers() const { return ranks / group_size; }
  /// The bytes of a value while it is compressed.
  double wide() const { return element == base::Element::float64 ? 8 : 4; }
};

/// Bytes that a compressor needs on each rank, beside the residual that it takes as a spare.
struct CompressionMemory {
  double kept = 0;
  double gpu_temporaries = 0;  ///< after the backward pass
};

/// An entry of the catalog. Its options join the method's, so their names must differ from those.
struct Compression {
  std::string_view name;  ///< as in `compression = "topk"`
  std::string_view summary;
  std::string_view paper;
  std::vector<base::Option> options = {};
  std::unique_ptr<Compressor> (*make)(comm::Communicator&, const base::Settings&);
  CompressionMemory (*memory)(const base::Settings&, const Exchanged&);
  bool overlaps = false;      ///< with the backward pass
  bool shards = false;        ///< It can take a shard: it does not go by the shapes of parameters.
  bool has_residual = false;  ///< It uses error feedback.
  /// Why its result depends on the shards nevertheless; empty if it does not.
  std::string_view depends_on_shards = {};
  /// Null if its exchange cannot be under way during further steps.
  std::unique_ptr<Encoding> (*encoding)(comm::Communicator&, const base::Settings&) = nullptr;
  /// Whether it applies a momentum in place of the optimizer.
  bool (*has_momentum)(const base::Settings&) = [](const base::Settings&) { return false; };
  /// Its regimes in a run of so many exchanges; 0: not known.
  std::vector<Regime> (*regimes)(const base::Settings&, std::int64_t exchanges) =
      [](const base::Settings&, std::int64_t) { return std::vector<Regime>(1); };
};

/// The first one is "none".
std::span<const Compression> compressions();

Addon compression_addon();

/// The reason to give if a method without that addon is asked to compress.
std::string why_not_compressed(std::string_view method);

/// Nothing for a method without that addon, or one that has its own messages in an `Encoding`.
CompressionMemory compression_memory(const Entry& method, const base::Settings& settings,
                                     const Exchanged& exchanged);

// These take the settings of a method with that addon.

const Compression& compression_in(const base::Settings& settings);
bool compresses(const base::Settings& settings);
/// Throws Error{usage} if an option of another compression was given.
void check_compression(const base::Settings& settings);

/// An all-reduce in "float16" or "bfloat16", or a plain one for "none". It also takes vectors that
/// are shorter than the worker's.
std::unique_ptr<Compressor> downcast_to(std::string_view type, comm::Communicator& group);

/// An all-reduce in this type, or without one in that of the values. Values of 16 bits keep theirs.
std::unique_ptr<Encoding> cast_encoding(comm::Communicator& group,
                                        std::optional<base::Element> type);

Compression half_entry();
Compression topk_entry();
Compression one_bit_entry();
Compression powersgd_entry();
Compression four_bits_entry();

/// The usual `make` of an entry.
template <class Class>
std::unique_ptr<Compressor> new_compressor(comm::Communicator& group,
                                           const base::Settings& settings) {
  return std::make_unique<Class>(group, settings);
}

}  // namespace parajoule::methods

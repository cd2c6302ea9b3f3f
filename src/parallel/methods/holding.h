#pragma once

// What a rank holds of the model under a method.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "parallel/layout/shard.h"
#include "parallel/methods/catalog.h"
#include "parallel/schedule/schedule.h"

namespace parajoule::methods {

struct Placement {
  int rank = 0;
  int ranks = 1;
  std::int64_t global_batch_size = 1;
  bool simulated = false;  ///< Thousands of simulated ranks do without `Holding::arrivals`.
};

struct Ranks {
  std::vector<int> all;  ///< ascending

  static Ranks consecutive(int first, int count);
  int count() const { return int(all.size()); }
  int operator[](int index) const { return all[std::size_t(index)]; }
  /// `count()` for a rank that is not among them.
  int index_of(int rank) const;
  bool contains(int rank) const { return index_of(rank) < count(); }
};

/// A pipeline's stage, and its replicas.
struct Stage {
  base::Range blocks;
  Ranks ranks;
};

std::size_t stage_of(std::size_t block, std::span<const Stage> stages);

struct Holding {
  enum class Kind : std::uint8_t {
    replica,           ///< the whole model
    shard_of_replica,  ///< whole weights and gradients, and the optimizer's state for one range
    shard,             ///< only the shard; the method gathers each block for its pass
  };
  Kind kind = Kind::replica;
  /// The parameters that this rank updates and saves. In a split model, each has one owner.
  layout::Shard shard = {};
  /// The same of the frozen weights, if the method gathers them. Otherwise the rank has them all.
  std::optional<layout::Shard> frozen = {};
  std::size_t buffered = 0;  ///< elements in the method's buffers for blocks
  int model_parallel = 1;    ///< ranks that compute one linear layer together
  bool regathers = false;    ///< A block's weights are gathered again for its backward pass.
  int microbatches = 1;
  /// If blocks are recomputed without a pipeline, a sample keeps only so many elements.
  std::optional<double> kept_per_sample = {};

  // The rest describes a pipeline. Its first stage loads the batches for training, and its last
  // stage those for evaluation.
  std::vector<Stage> stages = {};            ///< of all ranks
  schedule::Row actions = {};                ///< of this rank in each step, if there is a schedule
  std::vector<schedule::Row> arrivals = {};  ///< for each of them: `schedule::arrivals_of`
  bool splits_backward = false;
  double activations = 0;  ///< elements that the rank keeps at most

  bool split() const { return kind != Kind::replica; }
  /// The frozen weights that this rank holds.
  layout::Shard frozen_of(const layout::Layout& model) const;
  /// Whether the method brings activations of its own, which have the shapes of the layout.
  bool brings_activations() const { return !stages.empty() || microbatches > 1 || kept_per_sample; }
  std::vector<std::int64_t> cuts() const;
  /// A rank's part of a pipeline's batch of so many samples. Without stages, that is all of them.
  base::Range loaded_by(int rank, std::size_t samples) const;
};

Holding whole_model(const layout::Layout& model);

/// Throws Error{usage} if the method cannot split this model so.
Holding holding_of(const Entry& method, const base::Settings& settings, const layout::Layout& model,
                   const Placement& placement);

struct Parameters {
  base::Vector weights = {};
  base::Vector gradients = {};
  base::Vector frozen = {};  ///< A method binds these only if it shards them.
};

/// A holding with its memory, which comes from the communicator.
struct Held : Holding {
  Held(Holding holding, const layout::Layout& model, comm::Communicator& group,
       base::Element element);

  Parameters own;      ///< of the shard
  Parameters replica;  ///< contains `own`; empty if the rank holds only its shard
};

}  // namespace parajoule::methods

#pragma once

// Passes through blocks whose parameters are sharded: an all-gather of the weights before a block's
// pass, and a reduce-scatter of its gradients afterwards. Both overlap the other blocks' passes.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "parallel/methods/blocks.h"
#include "parallel/methods/worker.h"

namespace parajoule::methods {

/// One rank's plan for all blocks.
struct Sharding {
  struct Unit {
    layout::Shard parameters;  ///< that the rank computes with: the block, or a strip of it
    int owners;                ///< Each of so many ranks owns one slice of them.
    int slice;                 ///< this rank's
    bool tied;
    base::Range frozen = {};  ///< of the block, if its owners shard these weights too
    bool tied_frozen = false;

    base::Range own() const { return layout::even_part(parameters.count(), owners, slice); }
    base::Range own_frozen() const { return layout::even_part(frozen.size(), owners, slice); }
  };
  /// `two`: blocks take turns in two buffers. A tied block has its own in either case.
  enum class Buffers : std::uint8_t { two, per_block };

  std::vector<Unit> units;
  Buffers weights;
  Buffers gradients;
  bool bfloat16 = false;  ///< Trained weights and gradients are rounded to it for their transfers.

  /// Every block is sharded over all ranks.
  static std::vector<Unit> whole_blocks(const layout::Layout& model, int rank, int ranks);
  /// Frozen weights are sharded too, and take turns in two buffers of their own.
  void shard_frozen(const layout::Layout& model);
  Holding holding() const;
  std::size_t buffer_of(std::size_t block, Buffers buffers) const;
  std::vector<std::size_t> buffer_sizes(Buffers buffers) const;
  std::size_t frozen_buffer_of(std::size_t block) const;
  std::vector<std::size_t> frozen_buffer_sizes() const;
};

/// All owners of a block make the same calls, also those without samples.
class ShardedBlocks {
 public:
  /// `owners` gives a block's communicator, which outlives this.
  ShardedBlocks(Worker& worker, const Sharding& sharding, comm::Communicator& memory,
                const std::function<comm::Communicator&(int block)>& owners);

  int count() const { return int(blocks_.size()); }

  /// Both return an empty vector if this rank has no samples or no rows to compute. Its gradients
  /// count `factor` times in the sum.
  base::Vector forward(int block, Samples samples, base::Vector input);
  base::Vector backward(int block, base::Vector gradient, double factor = 1);

  /// The gradients of a step's microbatches add up. Without this call, a step has only one.
  void begin_microbatch(int number, int count);
  // These do what `forward` and `backward` do before the block's pass.
  void prepare_forward(int block);
  void prepare_backward(int block);

  // A method with a buffer for each block may run the passes itself, between these calls.
  void start_gathers();
  void await_weights(int block);
  void start_reduce(int block, double factor = 1);

  /// Waits for all gradients and takes the optimizer's step on this rank's shard.
  void update();

 private:
  struct Block;
  struct Buffer {
    base::Vector memory;
    base::Vector packed = {};  ///< for transfers in 16 bits
    const Block* holds = nullptr;
    bool unpacked = true;
    comm::Request request = {};
  };
  struct Block {
    comm::Communicator* owners;
    Buffer* weights;
    Buffer* gradients;
    Buffer* frozen;
    Parameters gathered;
    base::Range slice, frozen_slice;  ///< of `gathered`
    Parameters own;                   ///< the same slices in the worker's shard
    Samples computed = {};
  };

  void start_gather(int block);
  static void start_frozen_gather(const Block& block);
  static void await(Buffer& weights);
  void collect(Buffer& gradients) const;
  void collect_all();

  Worker& worker_;
  bool keeps_weights_;
  bool first_microbatch_ = true, last_microbatch_ = true;
  std::vector<Buffer> weights_, gradients_, frozen_;
  std::vector<Block> blocks_;
};

}  // namespace parajoule::methods

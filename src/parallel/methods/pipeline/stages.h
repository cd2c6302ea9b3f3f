#pragma once

// The passes of one rank's stages, with the messages that each needs and causes.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "parallel/methods/pipeline/mailbox.h"
#include "parallel/methods/split/sharded_blocks.h"
#include "parallel/schedule/schedule.h"

namespace parajoule::methods::pipeline {

using schedule::Action;
using schedule::Pass;

class Stages {
 public:
  /// In a `continuous` pipeline, each rank is a step ahead of the next. Ordered transfers would
  /// destroy that lead, unless a rank meets only its neighbours, once in a step. So there, targets
  /// go from stage to stage with the activations, and a gradient waits for `send_gradient`.
  enum class Flow : std::uint8_t { flushed, continuous };

  Stages(Worker& worker, comm::Communicator& world, Flow flow = Flow::flushed);

  /// Whether all ranks must start their transfers in one order, as on GPUs (comm/gpu/nccl.h).
  bool ordered() const { return mailbox_.on_gpu(); }

  std::span<const Stage> all() const { return blocks_.held().stages; }
  ShardedBlocks& parameters() { return parameters_; }

  /// All ranks call it. Cuts the first stage's batch into microbatches with the numbers from
  /// `first` on, and sends their targets to the last stage.
  void feed(int microbatches, int first = 0);
  /// Starts to receive the input of an action that comes soon.
  void expect(Action action);
  /// With `recompute`, only the stage's input is kept, and `backward` repeats this pass.
  void forward(Action action, bool recompute = false);
  /// Adds to the gradients, and calls `done` after each block.
  void backward(Action action, const std::function<void(int block)>& done);
  /// Sends the gradient that `backward` has held back for the previous rank, if there is one.
  void send_gradient();
  /// Waits until all messages have been sent.
  void flush() { mailbox_.flush(); }

  /// Collective. Runs the forward passes of `row` on the last stage's batch, and returns its
  /// output. Ordered transfers need the row's `arrivals`, unless the ranks form a plain chain.
  base::Vector evaluate(const schedule::Row& row, int microbatches,
                        std::span<const schedule::Row> arrivals = {});
  /// Collective. Gives each rank the running statistics of the other stages.
  void share_statistics();

 private:
  /// A batch as all ranks know it.
  struct Batch {
    const Ranks& loaders;
    std::vector<std::size_t> starts;    ///< of each loader's samples, and then their number
    std::vector<std::int64_t> samples;  ///< none in a simulation
  };
  /// A microbatch has a part of each loader's samples. The longer parts go to the microbatches in
  /// turn.
  struct Flight {
    std::shared_ptr<const Batch> batch;
    int index = 0, microbatches = 1;
    std::map<int, std::vector<std::int64_t>> samples = {};  ///< that this rank computes, by stage

    /// The rows of this microbatch that come from earlier loaders.
    std::size_t rows_before(int loader) const;
    /// Where this microbatch's rows lie among those that a rank has loaded.
    base::Range loaded_by(int rank) const;
  };
  struct Stash {
    Mailbox::Buffer input;
    base::Vector loss_gradient = {};
    bool recompute = false;
  };

  comm::Communicator& group_of(const std::vector<int>& ranks);
  Batch batch_of(const Ranks& loaders);
  void send_inputs(const Ranks& loaders, int microbatches, int first);
  Spread spread_of(int stage, int microbatch) const;
  Microbatch own_part(Action action);
  Route route_to(Action action) const;
  Route targets_to(int stage, int microbatch) const;
  void send_back(Action receiver, base::Vector gradient);
  base::Vector run_blocks(Action action, const Stash& stash);
  void compute_loss(Action action, base::Vector output, Stash& stash);
  void repeat_forward(Action action, Stash& stash);
  int last() const { return int(all().size()) - 1; }

  Worker& worker_;
  Blocks& blocks_;
  comm::Communicator& world_;
  std::map<std::vector<int>, std::unique_ptr<comm::Communicator>> groups_;
  ShardedBlocks parameters_;
  Mailbox mailbox_;
  bool relays_;  ///< The pipeline is continuous and ordered.
  std::optional<std::pair<Action, Mailbox::Buffer>> held_back_;
  std::map<int, Flight> flights_;                 ///< by microbatch
  std::map<std::pair<int, int>, Stash> stashes_;  ///< by stage and microbatch
};

}  // namespace parajoule::methods::pipeline

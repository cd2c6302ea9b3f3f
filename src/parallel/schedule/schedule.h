#pragma once

// A pipeline's schedule: the actions of each rank in one step, in their order.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace parajoule::schedule {

/// `input` and `weights` are the two parts of a backward pass that is split.
enum class Pass : char { forward = 'F', backward = 'B', input = 'I', weights = 'W' };

struct Action {
  int stage;
  Pass pass;
  int microbatch;

  /// In PyTorch's notation: `0F3`.
  std::string text() const;
  /// The stage needs the microbatch's activations no more after it.
  bool frees() const { return pass == Pass::backward || pass == Pass::weights; }
};

using Row = std::vector<Action>;

/// Throws Error{usage} if the product of the two is beyond the limit of about a million.
void check_size(std::int64_t stages, std::int64_t microbatches);

/// A schedule is always valid. With replicas, a "rank" here is a group that follows one row.
class Schedule {
 public:
  /// Throws Error{usage} that names an action which is missing, repeated or would wait forever.
  explicit Schedule(std::vector<Row> rows);

  const std::vector<Row>& rows() const { return rows_; }
  int ranks() const { return int(rows_.size()); }
  int stages() const { return stages_; }
  int microbatches() const { return microbatches_; }
  int rank_of(int stage) const { return rank_of_[std::size_t(stage)]; }
  bool splits_backward() const { return sequence_.size() > 2 * slots() / 3; }

  /// For each rank, the most pairs of a stage and a microbatch whose activations it holds at once.
  std::vector<int> peak_activations() const;

  /// All actions, in an order in which one processor could run them.
  const Row& sequence() const { return sequence_; }
  /// The action whose result this one takes. That of stage 0's forward pass has stage -1.
  Action source_of(Action action) const;
  /// An action's index below `slots()`. `backward` and `input` share one.
  std::size_t slot(Action action) const;
  std::size_t slots() const { return 3 * std::size_t(stages_) * std::size_t(microbatches_); }

 private:
  void place_stages();
  void check_complete();
  void find_sequence();

  std::vector<Row> rows_;
  int stages_ = 0, microbatches_ = 0;
  std::vector<int> rank_of_;
  std::vector<Pass> passes_;  ///< by slot
  Row sequence_;
};

}  // namespace parajoule::schedule

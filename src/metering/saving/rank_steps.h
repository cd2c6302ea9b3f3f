#pragma once

// Joins the steps of a node's ranks into steps of the node.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace parajoule::saving {

struct RankStep {
  double end = 0;
  double waited = 0;  ///< seconds, for other ranks
  double size = 0;    ///< its tokens, or else its samples; 0: not known
};

/// The phases of a program that say something about its steps.
enum class Phase : std::uint8_t {
  data_wait,
  interlude,  ///< an evaluation, a checkpoint or a compilation
};

/// A step of the node's first rank, with what all its ranks have done meanwhile.
struct NodeStep {
  std::int64_t number = 0;
  double end = 0;
  double seconds = 0;
  /// These three are the largest of any rank. The two phases are in seconds.
  double size = 0;
  double data_wait = 0;
  double interlude = 0;
  /// These two are sums since the beginning.
  double steps = 0;                 ///< of a mean rank
  std::vector<double> waited = {};  ///< by each rank
  /// `StepLog` sets these two.
  int switches = 0;  ///< of the limits, before it was told
  bool can_end_window = true;

  /// A program tells the waits of several short steps as one, which may cover a whole step.
  double busy_seconds() const { return std::max(seconds - data_wait, seconds / 10); }
};

class RankSteps {
 public:
  /// Returns false for a step that ended before the rank's last one.
  bool add(int rank, RankStep step);
  void add_phase(int rank, Phase phase, double begin, double end);

  /// Whether there are so many ranks, each with so many steps over so many seconds. The first step
  /// does not count, because it includes the start.
  bool have_trained(std::size_t ranks, std::size_t steps, double seconds) const;

  /// The next step that all ranks have told. Coupled ranks end a step at about the same time;
  /// others drift apart.
  std::optional<NodeStep> next(bool are_coupled);

  /// A duration that the last few steps of some rank have all reached.
  double slowest_pace() const;

  /// The steps that are in memory.
  std::size_t size() const;

 private:
  struct Span {
    double begin, end;
  };
  struct Rank {
    std::deque<RankStep> steps;  ///< that are in no step of the node yet
    std::map<Phase, std::deque<Span>> phases;
    std::deque<double> durations;  ///< of the last few steps
    std::optional<double> told;    ///< the end of the latest step
    RankStep sum;                  ///< of those taken: the last end, all waits, the last size
    double count = 0;
    double last_seconds = 0;  ///< of the last step taken

    void take();
    double count_at(const NodeStep& step) const;
    double take_phase(Phase phase, const NodeStep& step);
  };

  std::map<int, Rank> ranks_;
  std::optional<double> last_end_;
  double last_count_ = 0;
  std::int64_t number_ = 0;
};

}  // namespace parajoule::saving

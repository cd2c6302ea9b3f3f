#pragma once

// What a run does when a loss or weights are not finite.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "parallel/comm/communicator.h"
#include "parallel/methods/worker.h"
#include "training/train/recorder.h"

namespace parajoule::train {

/// A rank is lost from the first step whose loss is not finite. That ends the run with
/// Error{not_a_number}. If the method fences lost ranks, the others finish first. Steps count from
/// 1.
class NanGuard {
 public:
  /// `trainers` is null on a server.
  NanGuard(comm::Communicator& all, comm::Communicator* trainers, methods::Worker& worker,
           Recorder& recorder, bool fences)
      : all_(all), trainers_(trainers), worker_(worker), recorder_(recorder), fences_(fences) {}

  void see(std::int64_t step, bool finite);
  bool lost() const { return since_.has_value(); }
  /// Whether the other ranks have yet to learn that this one is lost.
  bool has_news() const { return lost() && !judged_; }
  /// Collective over the ranks that train, once they know how many of them are lost.
  void judge(double lost_ranks);

  // These are collective over all ranks.
  void check_evaluation(std::int64_t step, std::string_view set, double loss);
  /// No checkpoint is made of weights that nothing can be done with.
  void check_weights(std::int64_t step);
  /// Call it before the method finishes, which gives a fenced rank the mean of the others.
  void see_last_weights(std::int64_t step);
  void fail_if_any_was_fenced();

 private:
  void end_if_lost(std::string_view outcome);
  [[noreturn]] void end(comm::Communicator& knowing, double rank, const std::string& what,
                        std::string_view outcome = "");

  comm::Communicator& all_;
  comm::Communicator* trainers_;
  methods::Worker& worker_;
  Recorder& recorder_;
  bool fences_;
  bool warned_ = false, judged_ = false;
  std::optional<std::int64_t> since_;
};

}  // namespace parajoule::train

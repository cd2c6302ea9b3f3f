#pragma once

#include <cstdint>
#include <optional>

#include "parallel/comm/communicator.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods {

/// Finds the first decay of the learning rate: the step in which a rate that held falls by a
/// fifth or more. One that falls gradually has decayed when it has come down to half its highest.
class FirstDecay {
 public:
  /// `rate`: of the next step. Whether the rate has decayed by then.
  bool after(double rate);

  void save(base::Archive& archive) const;
  void load(const base::Archive& archive);

 private:
  double last_ = 0;
  double highest_ = 0;
  bool held_ = false;  ///< the last two rates were equal
  bool decayed_ = false;
};

class PostLocalSgd final : public Replicated {
 public:
  struct Options {
    std::int64_t period = 16;
    /// The first epoch of local steps, from 0; none: they begin with the first decay of the rate.
    std::optional<std::int64_t> from_epoch = {};
  };
  PostLocalSgd(comm::Communicator& group, Options options) : Replicated(group), options_(options) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  bool apart() const override { return local_ && local_steps_ % options_.period != 0; }

 private:
  void average(base::Vector weights, base::Vector buffers) override;
  bool local(const Progress& progress);
  void step_together(Worker& worker);
  void step_alone(Worker& worker);

  Options options_;
  bool local_ = false;
  FirstDecay decay_;
  std::int64_t local_steps_ = 0;
};

}  // namespace parajoule::methods

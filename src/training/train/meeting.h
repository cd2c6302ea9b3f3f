#pragma once

// Why all ranks meet between two stretches of steps, and how servers learn it.

#include <array>
#include <cstdint>
#include <span>

#include "training/train/training.h"

namespace parajoule::train {

enum class Meeting : std::uint8_t { checkpoint, interim, evaluation, stop };

/// Collective. Servers count no steps: rank 0 tells them `why` and where training stands.
inline Meeting tell_servers(Training& run, Meeting why) {
  if (run.job.all_train()) return why;
  const auto waiting = run.job.phases.enter(Phase::exposed_communication);
  Position& at = run.at;
  std::array told{double(why), double(at.step), double(at.steps), at.loss_sum, at.loss_samples};
  run.control.broadcast(base::Vector(std::span<double>(told)), 0);
  at.step = std::int64_t(told[1]);
  at.steps = std::int64_t(told[2]);
  at.loss_sum = told[3];
  at.loss_samples = told[4];
  return Meeting(int(told[0]));
}

}  // namespace parajoule::train

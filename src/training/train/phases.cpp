#include "training/train/phases.h"

#include <utility>

#include <time.h>

#include "base/error.h"

namespace parajoule::train {

base::Seconds monotonic_now() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return base::Seconds(double(now.tv_sec)) + base::Seconds(double(now.tv_nsec) * 1e-9);
}

Phases::Phases() : clock_([](const Reached& reached) { reached(monotonic_now()); }) {}

Phases::Span Phases::enter(Phase phase, std::optional<Part> part) {
  base::ensure(!open_, "a rank is in one phase at a time");
  open_ = true;
  clock_([=, this](base::Seconds begin) { begun_ = {phase, begin, begin, part}; });
  return Span(*this);
}

void Phases::leave() {
  open_ = false;
  clock_([this](base::Seconds end) {
    totals_[std::size_t(begun_.phase)] += end - begun_.begin;
    ended_.emplace_back(begun_).end = end;
  });
}

std::vector<Phases::Interval> Phases::take() { return std::exchange(ended_, {}); }

}  // namespace parajoule::train

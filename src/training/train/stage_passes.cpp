#include "training/train/stage_passes.h"

#include <fmt/format.h>

namespace parajoule::train {

void StagePasses::add(const std::vector<Phases::Interval>& intervals,
                      std::vector<store::Setting>& rows) {
  for (const Phases::Interval& interval : intervals) {
    if (!interval.part) continue;
    const auto [stage, microbatch, samples] = *interval.part;
    const bool forward = interval.phase == Phase::forward;
    store::StageWork& work = work_[stage];
    (forward ? work.forward : work.backward) += interval.end - interval.begin;
    // A pass has an interval for each block. Only forward passes may be repeated.
    if (!latest_ || latest_->phase != interval.phase || latest_->part != interval.part) {
      if (!forward) work.samples += samples;
      if (++passes_ <= most_passes)
        first_.push_back({fmt::format("{}{}{}", stage, forward ? 'F' : 'B', microbatch),
                          interval.begin - origin_, base::Seconds(0)});
    }
    if (passes_ <= most_passes) first_.back().end = interval.end - origin_;
    latest_ = interval;
  }
  if (passes_ >= 2 * flushed_) flush(rows);
}

void StagePasses::flush(std::vector<store::Setting>& rows) {
  for (const auto& [stage, work] : work_) rows.push_back(store::work_setting(rank_, stage, work));
  if (flushed_ < first_.size()) rows.push_back(store::passes_setting(rank_, first_));
  flushed_ = passes_;
}

}  // namespace parajoule::train

#include "metering/regions/running_meter.h"

#include <algorithm>
#include <utility>

#include <unistd.h>

namespace parajoule::regions {

RunningMeter::RunningMeter(meter::Options options)
    : job_(std::make_shared<meter::JobProcesses>(options.proc)) {
  job_->add_root(getpid());
  options.job = job_;
  options.charged = job_;
  std::vector<std::unique_ptr<meter::Source>> sources, evidence;
  for (auto& source : meter::open_sources(options).sources) {
    const energy::Description& description = source->description();
    if (energy::energetic(description))
      sources.push_back(std::move(source));
    else if (description.gpu && description.quantity == energy::Quantity::utilisation)
      evidence.push_back(std::move(source));
  }
  energetic_count_ = sources.size();
  std::ranges::move(evidence, std::back_inserter(sources));
  for (const auto& source : sources) descriptions_.push_back(source->description());
  gpus_ = energy::gpus_among(descriptions_);
  evidence_.gpus.resize(gpus_.size());
  sampler_ = std::make_unique<meter::Sampler>(
      std::move(sources), meter::Sampler::Options{.deliver_every = base::Seconds(0.05),
                                                  .sink = [this](auto rows) { add_evidence(rows); },
                                                  .sink_is = meter::Sampler::Pace::quick});
}

void RunningMeter::claim_gpu(const std::string& uuid) {
  const std::lock_guard lock(mutex_);
  bool matched = false;
  for (std::size_t i = 0; i < gpus_.size(); ++i)
    if (gpus_[i].has_uuid(uuid)) matched = evidence_.gpus[i].named = true;
  has_unmatched_claim_ |= !matched;
  evidence_.all_named = !has_unmatched_claim_;
}

energy::NodeAccount RunningMeter::account() const {
  const std::vector<meter::Live> live = sampler_->snapshot();
  return meter::account_so_far(descriptions_, std::span(live).first(energetic_count_));
}

std::map<std::size_t, MeteredGpu> RunningMeter::gpus() const {
  const std::lock_guard lock(mutex_);
  const std::vector<energy::GpuUse> uses = energy::decide_gpu_use(evidence_);
  std::map<std::size_t, MeteredGpu> by_source;
  for (std::size_t i = 0; i < gpus_.size(); ++i)
    for (const std::size_t place : gpus_[i].sources) {
      const auto entry = by_source.emplace(place, MeteredGpu{gpus_[i].facts, uses[i].user}).first;
      entry->second.user = std::min(entry->second.user, uses[i].user);
    }
  return by_source;
}

void RunningMeter::add_evidence(std::span<const energy::Row> rows) {
  const std::lock_guard lock(mutex_);
  for (const energy::Row& row : rows) {
    const double* value = std::get_if<double>(&row.reading);
    if (!value || row.source < energetic_count_) continue;
    const energy::Description& source = descriptions_[row.source];
    for (std::size_t i = 0; i < gpus_.size(); ++i)
      if (gpus_[i].device == source.device) evidence_.gpus[i].add(source, *value);
  }
}

}  // namespace parajoule::regions

#include "metering/saver/ranks.h"

#include <stdexcept>
#include <vector>

#include <fmt/format.h>

#include "base/parse.h"
#include "base/tables/lines.h"
#include "metering/lines/region_lines.h"

namespace parajoule::saver {
namespace {

Trainer trainer_in(const lines::ToldRegions& told) {
  std::vector<std::string_view> uuids;
  tables::split(told.gpu, ',', uuids);
  Trainer trainer{told.trains.value_or(0), told.ranks};
  for (const std::string_view uuid : uuids) trainer.gpus.emplace(uuid);
  return trainer;
}

std::optional<saving::Phase> kind_of(const store::Phase& phase) {
  if (phase.name == "data_wait") return saving::Phase::data_wait;
  if (phase.name == "evaluation" || phase.name == "checkpoint" || phase.name == "compilation")
    return saving::Phase::interlude;
  return {};
}

std::runtime_error two_processes(int rank) {
  return std::runtime_error(fmt::format("two processes train as rank {}", rank));
}

}  // namespace

void Ranks::begin_log() {
  is_group_ = false;
  log = saving::StepLog(window_);
  log.set_period(period_);
}

void Ranks::dissolve(double now) {
  if (!members_.empty()) dissolved_at_ = now;
  members_.clear();
  begin_log();
}

bool Ranks::form_group() { return is_group_ = log.has_begun(members_.size()); }

void Ranks::take(std::string_view lines, std::optional<Trainer>& writer, double now) {
  lines::ToldRegions told = lines::regions_in(lines, 0, {});
  if (const Trainer trainer = trainer_in(told); told.trains && writer != trainer) {
    writer = trainer;
    // A restart with the same ranks on the same GPUs is a pause like any other.
    const auto member = members_.find(trainer.rank);
    if (!is_group_ || member == members_.end() || member->second != trainer) dissolve(now);
    members_[trainer.rank] = trainer;
  }
  pipeline = pipeline || told.stage || told.facts.contains("follows");
  if (job.empty()) job = told.facts["job"];
  if (const auto period = base::parse_number<unsigned>(told.facts["period"]); period > 0U)
    log.set_period(period_ = *period);
  if (!writer) return;
  for (const store::Phase& phase : told.phases)
    if (const auto kind = kind_of(phase))
      log.add_phase(writer->rank, *kind, (phase.begin - origin_).count(),
                    (phase.end - origin_).count());
  for (std::size_t i = 0; i < told.steps.size(); ++i) {
    const store::Step& step = told.steps[i];
    const double end = (step.seconds - origin_).count();
    const auto size = double(told.step_tokens[i] > 0 ? told.step_tokens[i] : step.samples);
    if (admit(*writer, end) && !log.add(writer->rank, {end, step.waited.count(), size}))
      throw two_processes(writer->rank);
  }
}

/// Returns false for a step from before the last change, whose process may be gone.
bool Ranks::admit(const Trainer& trainer, double step_end) {
  const auto member = members_.find(trainer.rank);
  if (member != members_.end() && member->second == trainer) return true;
  if (step_end < dissolved_at_) return false;
  if (member != members_.end()) throw two_processes(trainer.rank);
  if (is_group_) begin_log();  // The others stay, or a slow rank would always come too late.
  members_[trainer.rank] = trainer;
  return true;
}

}  // namespace parajoule::saver

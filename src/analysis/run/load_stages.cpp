// The ranks' attributions, divided among the stages of the trainer's pipeline.

#include <algorithm>

#include "analysis/run/loading.h"

namespace parajoule::run {
namespace {

using WorkByStage = std::map<std::size_t, store::StageWork>;

/// Returns a stage's part of a rank's passes. The phases of a killed run go further than `work`.
double share_of_passes(const WorkByStage& work, std::size_t stage,
                       base::Seconds store::StageWork::* pass) {
  base::Seconds all(0);
  for (const auto& [number, done] : work) all += done.*pass;
  return all > base::Seconds(0) ? work.at(stage).*pass / all : 1 / double(work.size());
}

}  // namespace

std::vector<Stage> load_stages(const RecordRows& rows, const Run& run) {
  if (!run.training->has_phases) return {};
  const energy::Label label = run.label().value_or(energy::Label::measured);
  std::vector<Stage> stages(rows.stages.size());
  std::vector<int> replicas(stages.size()), metered(stages.size());
  for (const Rank& rank : run.training->ranks) {
    WorkByStage work;
    for (std::size_t i = 0; i < stages.size(); ++i)
      if (rows.stages[i].ranks.contains(rank.rank))
        work[i] = store::work_in(rows.record, rank.rank, int(i));
    const Cost outside_passes = rank.whole.sum([](Activity activity) {
      return activity != Activity::forward && activity != Activity::backward;
    });
    for (const auto& [i, done] : work) {
      const double equal = 1 / double(work.size());
      const Cost forward =
          rank.whole[Activity::forward] * share_of_passes(work, i, &store::StageWork::forward);
      const Cost backward =
          rank.whole[Activity::backward] * share_of_passes(work, i, &store::StageWork::backward);
      const Cost bubble = rank.whole[Activity::wait_pipeline] * equal;
      Stage& stage = stages[i];
      stage.forward += forward.time;
      stage.backward += backward.time;
      stage.bubble += bubble.time;
      stage.energy += (forward + backward + outside_passes * equal).energy(label);
      stage.bubble_energy += bubble.energy(label);
      stage.shares_a_rank |= work.size() > 1;
      if (run.trainer.peak_bytes.contains(rank.rank))
        stage.peak_bytes =
            std::max(stage.peak_bytes.value_or(0), double(run.trainer.peak_bytes.at(rank.rank)));
      ++replicas[i];
      metered[i] += rank.whole.total().energy(label).value > 0 ? 1 : 0;
    }
  }
  for (std::size_t i = 0; i < stages.size(); ++i) {
    stages[i].blocks = rows.stages[i].blocks.text();
    stages[i].ranks = rows.stages[i].ranks.text();
    stages[i].metered = metered[i] >= rows.stages[i].ranks.count();
    for (const auto time : {&Stage::forward, &Stage::backward, &Stage::bubble})
      stages[i].*time /= std::max(1, replicas[i]);
  }
  return stages;
}

}  // namespace parajoule::run

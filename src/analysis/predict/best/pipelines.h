#pragma once

// The pipelines that the planners propose for a simulated training.

#include <span>
#include <string_view>

#include "analysis/predict/simulate/rehearsal.h"
#include "parallel/methods/proposals.h"
#include "parallel/planners/problem.h"

namespace parajoule::best {

/// The time of a simulation grows with ranks times microbatches. This bounds that product for a
/// planner's best plan; further ones are simulated only while the sum is small.
inline constexpr int most_work = 1 << 17;

struct Planner {
  std::string_view name;
  std::optional<planners::Plan> (*plan)(const planners::Problem&);
  std::string_view order;  ///< that its paper has beside 1f1b
};
std::span<const Planner> all_planners();

/// The few pipelines that are worth simulating, the most promising first; none if none fits. A
/// model that is no chain gets one stage. `tight`: memory is short, so recomputation may pay.
std::vector<methods::PipelineOptions> planned_pipelines(const Planner& planner,
                                                        const methods::Proposer& proposer,
                                                        const simulate::Rehearsal& rehearsal,
                                                        const layout::Profile& profile, bool tight);

}  // namespace parajoule::best

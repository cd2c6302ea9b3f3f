#include "runs/experiment/alternatives.h"

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/synchronous/overlap.h"
#include "parallel/optimize/catalog.h"
#include "parallel/optimize/learning_rate.h"

namespace parajoule::experiment {
namespace {

/// What a method shares with others stands in tables of its own.
std::vector<Alternative> strategies() {
  std::vector<Alternative> entries;
  for (const auto& method : methods::methods())
    entries.push_back({method.name, method.summary, method.paper, method.own_options()});
  return entries;
}

}  // namespace

std::vector<ChoiceKey> method_choices() {
  return {
      {"strategy", methods::methods().front().name, "the method of parallel training",
       strategies()},
      {"overlap", methods::usual_overlap,
       "how sums of gradients overlap with the backward pass, for methods that sum them there",
       alternatives(methods::overlaps())},
      {"compression", methods::compressions().front().name,
       "how exchanges are compressed, for methods that allow it",
       alternatives(methods::compressions())},
      {"sum", comm::sums().front().name, "the all-reduce algorithm", alternatives(comm::sums())},
      {"optimizer", "sgd", "the optimizer", alternatives(optimize::optimizers())},
      {"schedule", "cosine", "the learning rate schedule", alternatives(optimize::schedules())}};
}

}  // namespace parajoule::experiment

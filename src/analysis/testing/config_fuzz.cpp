// Whatever a config.json holds, it is refused in one line or gives a model with a finite step.

#include <cmath>
#include <cstdlib>
#include <string_view>

#include "analysis/predict/llm/parts.h"
#include "analysis/predict/llm/passes.h"
#include "base/error.h"

using namespace parajoule;

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  try {
    const llm::Model model = llm::model_in({letters, count}, "config.json");
    const llm::Training training;
    const double flops = llm::flops_per_token(model, training);
    if (model.parameters() < 1 || !std::isfinite(flops) || flops <= 0) std::abort();
    if (llm::parts_of({model, training, {.pipeline_parallel = 3}}).size() != 3) std::abort();
  } catch (const base::Error& error) {
    const std::string_view what = error.what();
    if (error.fault != base::Fault::input || what.contains('\n')) std::abort();
  }
  return 0;
}

// Whatever a problem file holds, it is refused in one line, or every rank that it is for can take a
// pass over all of its layers.

#include <cstdlib>
#include <span>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "parallel/trace/pass.h"
#include "parallel/trace/problem.h"

using namespace parajoule;

namespace {

void take_pass(const trace::Problem& problem, int trainer) {
  const layout::Layout layout = trace::layout_of(problem);
  if (layout.parameter_count() != trace::parameters(problem)) std::abort();
  trace::Row weights = trace::of_rank(problem.start, trainer), gradients(weights.size());
  const auto part = [](trace::Row& row, base::Range range) {
    return std::span(row).subspan(range.begin, range.size());
  };
  const auto pass = trace::begin_pass(problem, trainer, 0);
  for (const auto& layer : layout.parameters)
    pass->forward(layer.range, part(weights, layer.range));
  for (auto layer = layout.parameters.rbegin(); layer != layout.parameters.rend(); ++layer)
    pass->backward(layer->range, part(weights, layer->range), part(gradients, layer->range));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  try {
    const trace::Problem problem = trace::problem_in({letters, count}, "fuzz");
    const int trainers = trace::trainers_in(problem).value_or(1);
    trace::check_ranks(problem, trainers, 1 << 30);
    for (int trainer = 0; trainer < trainers; ++trainer) {
      if (trace::samples_of(problem, trainer, 0) > 0) take_pass(problem, trainer);
      trace::duration_of(problem, trainer, 3);
    }
  } catch (const base::Error& error) {
    const std::string_view what = error.what();
    if (error.fault != base::Fault::input || what.find('\n') != what.npos) std::abort();
  }
  return 0;
}

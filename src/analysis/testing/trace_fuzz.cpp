// Any text as a trace of PyTorch's profiler: it is refused as a bad input, or gives rows that a
// record takes. It comes in small blocks, and stands for two ranks, whose collectives are matched.

#include <cstdint>
#include <string_view>

#include "analysis/importers/trace_rank.h"
#include "analysis/testing/sound.h"
#include "base/error.h"

using namespace parajoule;
using importers::claim;
namespace kineto = importers::kineto;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto next_block = [&] {
    const std::string_view block = text.substr(0, 100 + size % 400);
    text.remove_prefix(block.size());
    return block;
  };
  try {
    std::vector ranks(2, kineto::reduce(kineto::parse_events(next_block, "trace"), "trace"));
    ranks[0].rank = 0;
    ranks[1].rank = 1;
    const importers::OldRun run = kineto::run_of(ranks);
    claim(!run.steps.empty() && store::trace_facts_in(run.settings).has_value());
    for (std::size_t i = 0; i < run.phases.size(); ++i) {
      const store::Phase& phase = run.phases[i];
      claim(phase.begin.count() >= 0 && phase.end >= phase.begin);
      claim(i == 0 || run.phases[i - 1].rank != phase.rank || run.phases[i - 1].end <= phase.begin);
    }
  } catch (const base::Error& error) {
    claim(error.fault == base::Fault::input);
  }
  return 0;
}

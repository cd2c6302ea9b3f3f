#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/trainer/as_rank.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/meeting.h"
#include "base/error.h"
#include "runs/launch/exit_status.h"

namespace parajoule::trainer {

int trace_rank(const cli::TraceWords& words) {
  const cli::Tracing tracing(words);
  std::vector<trace::Line> lines;
  as_rank({.ranks_per_node = tracing.ranks_per_node()}, [&](comm::Communicator& world) {
    const std::string own =
        fmt::format("--method {} --steps {}{}{}", words.method, words.steps,
                    words.set.empty() ? "" : " --set ", fmt::join(words.set, " --set "));
    const std::string first = from_first(world, own);
    together(world, [&] {
      if (own == first) return;
      throw base::Error(
          base::Fault::usage,
          fmt::format("{}, but rank 0 has {}: all ranks need the same options", own, first));
    });
    lines = tracing.take_part(world, trace::real_clock());
  });
  cli::print(lines);
  return launch::done;
}

}  // namespace parajoule::trainer

// A schedule's file is refused in one line, or it can be timed and drawn.

#include <cstdlib>

#include "base/error.h"
#include "parallel/schedule/csv.h"
#include "parallel/schedule/drawing.h"

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  using namespace parajoule::schedule;
  try {
    const Schedule read = schedule_in({letters, count}, "fuzz");
    const Timeline timeline = timeline_of(read, std::vector<Cost>(std::size_t(read.stages())));
    if (timeline.makespan() < 3 * read.microbatches()) std::abort();
    text_drawing(timeline, 40);
  } catch (const parajoule::base::Error& error) {
    if (std::string_view(error.what()).find('\n') != std::string_view::npos) std::abort();
  }
  return 0;
}

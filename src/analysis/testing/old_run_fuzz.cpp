// Any text as a file of another tool: it is refused as a bad input, or gives rows that a record
// takes.

#include <cstdint>
#include <string_view>

#include "analysis/importers/formats.h"
#include "analysis/importers/perun.h"
#include "analysis/testing/sound.h"
#include "base/error.h"

using namespace parajoule;
using foreign::claim;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (foreign::is_hdf5(text)) return 0;  // which perun_fuzz.cpp has
  try {
    const foreign::OldFile file = foreign::read(text, "old", 0).file;
    foreign::claim_sound(file);
    for (const foreign::OldRun& run : file.runs)
      for (const foreign::Theirs& theirs : run.theirs) claim(theirs.energy.has_value());
  } catch (const base::Error& error) {
    claim(error.fault == base::Fault::input);
  }
  return 0;
}

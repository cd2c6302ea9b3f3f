// Any text as a file of another tool: it is refused as a bad input, or gives rows that a record
// takes.

#include <cstdint>
#include <string_view>

#include "analysis/importers/formats.h"
#include "analysis/importers/perun.h"
#include "analysis/testing/sound.h"
#include "base/error.h"

using namespace parajoule;
using importers::claim;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (importers::is_hdf5(text)) return 0;  // which perun_fuzz.cpp has
  try {
    const importers::OldFile file = importers::read(text, "old", 0).file;
    importers::claim_sound(file);
    for (const importers::OldRun& run : file.runs)
      for (const importers::Theirs& theirs : run.theirs) claim(theirs.energy.has_value());
  } catch (const base::Error& error) {
    claim(error.fault == base::Fault::input);
  }
  return 0;
}

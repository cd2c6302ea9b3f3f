// Any tree as a file of perun: it is refused as a bad input, or gives rows that a record takes. The
// HDF5 library is a stub that serves the tree and may lie about how much there is.

#include <cstdint>
#include <string>

#include <nlohmann/json.hpp>

#include "analysis/importers/hdf5.h"
#include "analysis/importers/hdf5_library.h"
#include "analysis/importers/perun.h"
#include "analysis/testing/hdf5_stub.h"
#include "analysis/testing/sound.h"
#include "base/error.h"
#include "where/HDF5_STUB.h"

using namespace parajoule;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const base::SharedLibrary library = importers::hdf5_library(HDF5_STUB);
  static auto* const serve = library.symbol<decltype(hdf5_stub_serve)>("hdf5_stub_serve");
  const std::string tree(reinterpret_cast<const char*>(data), size);
  if (tree.find("crash") != tree.npos) return 0;
  serve(tree.data(), tree.size());
  try {
    importers::claim_sound(
        importers::perun_of(importers::Hdf5Item(importers::hdf5_tree("old", HDF5_STUB)),
                            {.bytes = {}, .path = "old", .zone = 0}));
  } catch (const base::Error& error) {
    importers::claim(error.fault == base::Fault::input);
  }
  return 0;
}

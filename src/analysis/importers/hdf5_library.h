#pragma once

#include <string>

#include "base/shared_library.h"

namespace parajoule::importers {

/// The HDF5 library, 1.10 or later, begun and told to keep its errors for us. `name`: another file
/// than those it usually has. Throws Error{environment} that names the package.
base::SharedLibrary hdf5_library(const std::string& name = "");

}  // namespace parajoule::importers

#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

namespace parajoule::importers {

/// All of an HDF5 file, read by the HDF5 library within this process; `open_hdf5` starts one for
/// it. A group or row is {"attributes": {name: text or number}, "items": {name: ...}} or
/// {"attributes", "row": bytes of doubles}. Throws Error{input} if the file cannot be read, holds a
/// row of more than 10^8 numbers or is nested as no tool nests, Error{environment} without library.
nlohmann::json hdf5_tree(const std::string& file, const std::string& library = "");

}  // namespace parajoule::importers

#pragma once

// An HDF5 file as it is read: groups, attributes and rows of numbers. The HDF5 library writes over
// memory that is not its own when a file is damaged, so it works in a process of its own and hands
// over plain values.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace parajoule::importers {

/// A group or a row of numbers. What is not there, or is of another kind, is none.
class Hdf5Item {
 public:
  /// The root of what `hdf5_tree` gives.
  explicit Hdf5Item(nlohmann::json tree);

  std::vector<std::string> names() const;                       ///< of what is in a group
  std::optional<Hdf5Item> item(const std::string& path) const;  ///< `metrics/ENERGY`
  std::optional<std::string> text(const std::string& attribute) const;
  std::optional<double> number(const std::string& attribute) const;
  /// All numbers of a row.
  std::optional<std::vector<double>> row() const;

 private:
  Hdf5Item(std::shared_ptr<const nlohmann::json> tree, const nlohmann::json& at)
      : tree_(std::move(tree)), at_(&at) {}

  std::shared_ptr<const nlohmann::json> tree_;
  const nlohmann::json* at_;
};

/// The root of a file. Forks, so no other thread may be needed by what the library does. Throws
/// Error{input} if the file cannot be read or brings the library down, Error{environment} without
/// library. `library`: another one than the machine's.
Hdf5Item open_hdf5(const std::string& file, const std::string& library = "");

/// All of an HDF5 file, read by the HDF5 library within this process; `open_hdf5` starts one for
/// it. A group or row is {"attributes": {name: text or number}, "items": {name: ...}} or
/// {"attributes", "row": bytes of doubles}. Throws Error{input} if the file cannot be read, holds a
/// row of more than 10^8 numbers or is nested as no tool nests, Error{environment} without library.
nlohmann::json hdf5_tree(const std::string& file, const std::string& library = "");

}  // namespace parajoule::importers

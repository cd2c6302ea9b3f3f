#pragma once

// Which output of a pretrained classifier belongs to which class of the data.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace parajoule::data {

/// How a library numbers the folders of classes: torchvision and Hugging Face's datasets sort them
/// as text, as we do, and timm sorts numbers by their value and ignores the letter case.
enum class FolderOrder : std::uint8_t { text, natural };

struct ClassOrder {
  std::vector<std::size_t> outputs;  ///< one for each class of the data
  std::string warning = {};          ///< if another order is plausible too
};

/// Matches as many classes of the data to those of a model: by their names, or else as its library
/// numbers folders. `model` is empty if it has no names; a class is then named by its number.
ClassOrder class_order(const std::vector<std::string>& model, FolderOrder library,
                       const std::vector<std::string>& data);

}  // namespace parajoule::data

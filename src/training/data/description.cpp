#include "training/data/description.h"

#include <sstream>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <zlib.h>

#include "base/error.h"
#include "base/text.h"
#include "training/data/fingerprint.h"
#include "training/data/following.h"
#include "training/data/text.h"

namespace parajoule::data {
namespace {

std::string checksum_text(const std::vector<std::int64_t>& values) {
  return fmt::format("{:08x}", crc32_z(0, reinterpret_cast<const Bytef*>(values.data()),
                                       values.size() * sizeof(std::int64_t)));
}

/// A count stands before the list that it counts, so two descriptions have the same properties up
/// to their first difference.
std::string description_of_set(const Dataset& set, std::string_view split) {
  std::string lines;
  const auto add = [&](std::string_view property, const auto& value) {
    lines += fmt::format("the {} set's {} is {}\n", split, property, value);
  };
  if (const auto* text = dynamic_cast<const Text*>(&set)) add("number of tokens", text->tokens());
  add("number of samples", set.size());
  const Shape shape = set.shape();
  add("shape of a sample", fmt::format("{}x{}x{}", shape.channels, shape.height, shape.width));
  if (const auto* states = dynamic_cast<const Following*>(&set))
    for (int index = 0; const weather::Variable& variable : states->series().grid().variables)
      add(fmt::format("variable {}", index++), base::one_line(variable.name));
  if (const auto* pictures = dynamic_cast<const Pictures*>(&set)) {
    add("number of classes", pictures->classes());
    for (int index = 0; const std::string& name : pictures->class_names())
      add(fmt::format("class {}", index++), base::one_line(name));
    std::vector<std::int64_t> labels(std::size_t(set.size()));
    for (std::int64_t i = 0; i < set.size(); ++i) labels[std::size_t(i)] = pictures->label(i);
    add("checksum of the labels", checksum_text(labels));
  }
  add("checksum of the content", checksum_text(fingerprint_of(set)));
  return lines;
}

}  // namespace

std::string description_of(const Dataset& training, const Dataset& validation) {
  return description_of_set(training.whole(), "training") +
         description_of_set(validation.whole(), "validation");
}

void need_same_data(const std::string& own, const std::string& of_rank_0) {
  constexpr std::string_view before_value = " is ";
  std::istringstream own_lines(own), other_lines(of_rank_0);
  for (std::string here, there; std::getline(own_lines, here) && std::getline(other_lines, there);)
    if (here != there)
      throw base::Error(base::Fault::input,
                        fmt::format("{}, but {} on rank 0: copy the same data to all hosts", here,
                                    there.substr(there.find(before_value) + before_value.size())));
}

}  // namespace parajoule::data

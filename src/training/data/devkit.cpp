#include "training/data/devkit.h"

#include <cstddef>
#include <sstream>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "training/data/matlab.h"

namespace parajoule::data {

namespace {

using Classes = std::map<std::int64_t, std::string>;

constexpr std::size_t most_bytes_of_table = 64 << 20;

Classes of_text(const std::string& file) {
  Classes classes;
  std::istringstream lines(file);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name;
    if (std::int64_t number = 0; words >> name >> number) classes[number] = name;
  }
  return classes;
}

Classes of_matlab(const std::string& file) {
  const std::span bytes(reinterpret_cast<const std::uint8_t*>(file.data()), file.size());
  Classes classes;
  for (const MatlabRow& row : matlab_table(bytes, "synsets")) {
    const auto number = row.numbers.find("ILSVRC2012_ID");
    const auto name = row.texts.find("WNID");
    if (number != row.numbers.end() && name != row.texts.end())
      classes[std::int64_t(number->second)] = name->second;
  }
  return classes;
}

}  // namespace

Classes numbered_classes(const std::filesystem::path& folder) {
  struct Table {
    const char* name;
    Classes (*read)(const std::string&);
  };
  for (const Table& table : {Table{"map_clsloc.txt", of_text}, Table{"meta.mat", of_matlab}}) {
    const std::filesystem::path file = folder / table.name;
    if (std::error_code none; !std::filesystem::exists(file, none)) continue;
    const std::string content = base::plain_text(file, most_bytes_of_table);
    std::string why = "does not say which number stands for which class";
    try {
      Classes classes = table.read(content);
      if (!classes.empty()) return classes;
    } catch (const base::Error& error) {
      why = error.what();
    }
    throw base::Error(base::Fault::input, fmt::format("{}: {}", file.string(), why));
  }
  throw base::Error(base::Fault::input,
                    fmt::format("{}: has neither map_clsloc.txt nor meta.mat of the devkit, which "
                                "say which number stands for which class. For data other than "
                                "ImageNet, the file images.ground_truth needs one column of "
                                "labels that are the names of the class folders",
                                folder.string()));
}

}  // namespace parajoule::data

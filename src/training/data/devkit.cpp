#include "training/data/devkit.h"

#include <cmath>
#include <cstddef>
#include <memory>
#include <sstream>

#include <fmt/format.h>
#include <matio.h>

#include "base/error.h"
#include "base/plain_file.h"

namespace parajoule::data {

namespace {

using Classes = std::map<std::int64_t, std::string>;

constexpr std::size_t most_bytes_of_table = 64 << 20;

Classes of_text(const std::filesystem::path& file) {
  Classes classes;
  std::istringstream lines(base::plain_text(file, most_bytes_of_table));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name;
    if (std::int64_t number = 0; words >> name >> number) classes[number] = name;
  }
  return classes;
}

/// A field of an element of a struct array; null unless it has data of the class `wanted`.
const matvar_t* matlab_field(matvar_t& table, std::size_t row, const char* name,
                             matio_classes wanted) {
  const matvar_t* field = Mat_VarGetStructFieldByName(&table, name, row);
  return field && field->class_type == wanted && field->data && field->nbytes > 0 ? field : nullptr;
}

/// Of a damaged file matio returns what it could read, and only its log tells.
thread_local bool matio_complained = false;

/// No classes if the file is damaged, or one of its rows lacks a number or a name.
Classes of_matlab(const std::filesystem::path& file) {
  base::plain_text(file, most_bytes_of_table);  // matio would not say why it cannot be read
  matio_complained = false;
  Mat_LogInitFunc("parajoule",
                  [](int level, auto*) { matio_complained |= level <= MATIO_LOG_LEVEL_WARNING; });
  const std::unique_ptr<mat_t, decltype(&Mat_Close)> opened(Mat_Open(file.c_str(), MAT_ACC_RDONLY),
                                                            Mat_Close);
  const std::unique_ptr<matvar_t, decltype(&Mat_VarFree)> table(
      opened ? Mat_VarRead(opened.get(), "synsets") : nullptr, Mat_VarFree);
  if (matio_complained || !table || table->class_type != MAT_C_STRUCT || table->rank != 2 ||
      !table->data)
    return {};
  Classes classes;
  for (std::size_t row = 0; row < table->dims[0] * table->dims[1]; ++row) {
    const matvar_t* number = matlab_field(*table, row, "ILSVRC2012_ID", MAT_C_DOUBLE);
    const matvar_t* name = matlab_field(*table, row, "WNID", MAT_C_CHAR);
    if (!number || !name) return {};
    std::string letters(static_cast<const char*>(name->data), name->nbytes);
    std::erase(letters, '\0');  // The names are ASCII, which MATLAB may store in two bytes.
    classes[std::llround(*static_cast<const double*>(number->data))] = letters;
  }
  return classes;
}

}  // namespace

Classes numbered_classes(const std::filesystem::path& folder) {
  struct Table {
    const char* name;
    Classes (*read)(const std::filesystem::path&);
  };
  for (const Table& table : {Table{"map_clsloc.txt", of_text}, Table{"meta.mat", of_matlab}}) {
    const std::filesystem::path file = folder / table.name;
    if (std::error_code none; !std::filesystem::exists(file, none)) continue;
    if (Classes classes = table.read(file); !classes.empty()) return classes;
    throw base::Error(base::Fault::input,
                      fmt::format("{}: is damaged, or does not say which number stands for which "
                                  "class; unpack the devkit again",
                                  file.string()));
  }
  throw base::Error(base::Fault::input,
                    fmt::format("{}: has neither map_clsloc.txt nor meta.mat of the devkit, which "
                                "say which number stands for which class. For data other than "
                                "ImageNet, the file images.ground_truth needs one column of "
                                "labels that are the names of the class folders",
                                folder.string()));
}

}  // namespace parajoule::data

#include "training/weather/npy.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/made_files.h"

namespace parajoule::weather {
namespace npy_test {

using namespace std::string_literals;
using testing::ElementsAre;

/// As numpy.save writes it.
std::string saved(const std::string& dictionary, const std::string& values) {
  std::string text = dictionary;
  text.resize(117, ' ');
  return "\x93NUMPY\x01\x00"s + char(118) + '\0' + text + "\n" + values;
}

std::string refusal(const std::string& bytes) {
  const made::Folder folder;
  made::write(folder / "made.npy", bytes);
  try {
    read_npy(folder / "made.npy");
  } catch (const base::Error& error) {
    return error.what();
  }
  return "it was read";
}

TEST(Npy, StatisticsOfNumpyAreRead) {
  const made::Folder folder;
  const std::string one_and_two = "\0\0\x80\x3f\0\0\0\x40"s;
  made::write(
      folder / "means.npy",
      saved("{'descr': '<f4', 'fortran_order': False, 'shape': (1, 2, 1, 1), }", one_and_two));
  const NpyArray means = read_npy(folder / "means.npy");
  EXPECT_THAT(means.shape, ElementsAre(1, 2, 1, 1));
  EXPECT_THAT(means.values, ElementsAre(1, 2));
  made::write(folder / "one.npy", saved("{'descr': '<f8', 'fortran_order': False, 'shape': (), }",
                                        "\0\0\0\0\0\0\xf0\x3f"s));
  EXPECT_THAT(read_npy(folder / "one.npy").values, ElementsAre(1));
}

TEST(Npy, WhatIsWrittenIsReadAgain) {
  const made::Folder folder;
  const std::vector<std::int64_t> shape = {3, 1};
  const std::vector<float> values = {1, -2, 3.5f};
  write_npy(folder / "a.npy", shape, values);
  EXPECT_EQ(read_npy(folder / "a.npy").shape, shape);
  EXPECT_EQ(read_npy(folder / "a.npy").values, values);
}

TEST(Npy, OthersAreRefusedWithTheWayOut) {
  using testing::HasSubstr;
  EXPECT_THAT(refusal("no array"), HasSubstr("not a .npy file"));
  EXPECT_THAT(
      refusal(saved("{'descr': '<i8', 'fortran_order': False, 'shape': (1,), }", "12345678")),
      HasSubstr("must contain little-endian float32 or float64"));
  EXPECT_THAT(refusal(saved("{'descr': '<f4', 'fortran_order': True, 'shape': (1,), }", "1234")),
              HasSubstr("ascontiguousarray"));
  EXPECT_THAT(refusal(saved("{'descr': '<f4', 'fortran_order': False, 'shape': (2,), }", "1234")),
              HasSubstr("made.npy: a .npy file that is cut short"));
}

}  // namespace npy_test
}  // namespace parajoule::weather

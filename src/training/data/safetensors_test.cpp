#include "training/data/safetensors.h"

#include <array>
#include <bit>
#include <numeric>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/archive_views.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "training/testing/made_files.h"

namespace parajoule::data::safetensors_test {
namespace {

using ::testing::HasSubstr;

std::string file_with(const std::string& header) {
  const auto length = std::bit_cast<std::array<char, 8>>(header.size());
  return std::string(length.data(), 8) + header + "12345678";
}

/// Why a folder with these files is refused.
std::string why_refused(const std::map<std::string, std::string>& files) {
  const weather::made::Folder folder;
  for (const auto& [name, content] : files) base::write_text(folder.path() / name, content);
  try {
    open_safetensors(folder.path());
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input);
    return error.what();
  }
  return "";
}

TEST(Safetensors, NamesWhatIsWrongWithAFile) {
  for (const auto& [content, why] : std::map<std::string, std::string>{
           {"", "is not a whole safetensors file"},
           {"<!DOCTYPE html>", "begins with '<!DOCTYPE html>'"},
           {file_with(R"({"w":{"dtype":"F32","shape":[1],"data_offsets":[0,4]}})"), "do not fill"},
           {file_with(R"({"v":{"dtype":"F32","shape":[1],"data_offsets":[4,8]},
                          "w":{"dtype":"F32","shape":[1],"data_offsets":[4,8]}})"),
            "overlap"},
           {"version https://git-lfs.github.com/spec/v1\n", "git lfs pull"},
           {"PK\3\4 archive/data.pkl", "looks like a pickle"},
           {file_with("[]"), "header is not JSON"},
           {file_with(R"({"w":{"dtype":"F32","shape":[3],"data_offsets":[0,8]}})"), "of w do not"},
           {file_with(R"({"w":{"dtype":"F32","shape":[-1,-2],"data_offsets":[0,8]}})"), "damaged"},
           {file_with(R"({"w":{"dtype":"U8","shape":[1099511627776],
                          "data_offsets":[0,1099511627776]}})"),
            "is cut short"}})
    EXPECT_THAT(why_refused({{"model.safetensors", content}}), HasSubstr(why));
}

TEST(Safetensors, FindsTheFilesOfAFolder) {
  const std::string good = file_with(R"({"w":{"dtype":"F32","shape":[2],"data_offsets":[0,8]}})");
  const std::string index = "model.safetensors.index.json";
  const std::string two = R"({"weight_map": {"w": "a", "v": "b"}})";
  EXPECT_EQ(why_refused({{"A.SAFETENSORS", good}, {"._A.SAFETENSORS", ""}, {"a.pt", ""}}), "");
  EXPECT_THAT(why_refused({{"a.safetensors", good}, {"b.safetensors", good}}),
              HasSubstr("several"));
  EXPECT_THAT(why_refused({{"pytorch_model.bin", "\x80\x02"}}), HasSubstr("convert it: python"));
  EXPECT_THAT(why_refused({{index, two}, {"a", good}}), HasSubstr("/b"));
  EXPECT_THAT(why_refused({{index, two}, {"a", good}, {"b", good}}), HasSubstr("two of its files"));
  EXPECT_THAT(why_refused({{index, R"({"weight_map": {"w": "../a"}})"}}), HasSubstr("same folder"));
}

TEST(Safetensors, AShardOfATransposedMatrixReadsOnlyItsColumns) {
  constexpr std::size_t rows = 700, columns = 1100;
  std::vector<float> values(rows * columns);
  std::iota(values.begin(), values.end(), 0.F);
  base::Archive written;
  written.put("w", base::Vector(std::span(values)), {rows, columns});
  const weather::made::Folder folder;
  write_safetensors(folder.path() / "model.safetensors", written);
  const base::Archive::Entry stored = open_safetensors(folder.path()).at("w");
  std::size_t read = 0;
  base::Archive::Entry counted = stored;
  counted.source = [&](std::size_t offset, std::span<std::byte> to) {
    read += to.size();
    stored.read(offset, to);
  };
  constexpr std::size_t first = 12345;
  std::vector<double> shard(values.size() / 2), expected;
  base::transposed(base::converted(counted, base::Element::float64))
      .read(first * sizeof(double), std::as_writable_bytes(std::span(shard)));
  for (std::size_t i = first; i < first + shard.size(); ++i)
    expected.push_back(values[i % rows * columns + i / rows]);
  EXPECT_EQ(shard, expected);
  EXPECT_LE(read, (shard.size() + 2 * rows) * sizeof(float));
}

}  // namespace
}  // namespace parajoule::data::safetensors_test

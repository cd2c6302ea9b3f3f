// Against what GNU tar writes.
#include "training/data/tar.h"

#include <cstdlib>
#include <functional>
#include <map>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/made_pictures.h"

namespace parajoule::data {
namespace tar_test {

using testing::ElementsAre;
using testing::HasSubstr;

/// A folder to pack, and its tars.
class Tar : public testing::Test {
 protected:
  std::filesystem::path pack(std::string_view what, std::string_view options = "") {
    const auto tar = folder_ / "packed.tar";
    const std::string command =
        fmt::format("tar -c {} -f '{}' -C '{}' {}", options, tar.string(), in_.string(), what);
    if (std::system(command.c_str()) != 0) throw std::runtime_error(command);
    return tar;
  }

  weather::made::Folder folder_;
  std::filesystem::path in_ = folder_ / "in";
};

/// CLASS/FILE and what the tar holds at its place.
std::map<std::string, std::string> content(const std::filesystem::path& path) {
  const OpenFile tar(path);
  const PictureList list = list_tar(tar);
  std::map<std::string, std::string> content;
  for (std::int64_t i = 0; i < list.size(); ++i) {
    std::vector<std::uint8_t> bytes(list.place(i).bytes);
    EXPECT_EQ(tar.read(list.place(i).begin, bytes), bytes.size());
    content[fmt::format("{}/{}", list.class_names()[std::size_t(list.label(i))], list.file(i))] = {
        bytes.begin(), bytes.end()};
  }
  return content;
}

std::string refusal(const std::function<void()>& call) {
  try {
    call();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input) << error.what();
    return error.what();
  }
  return "read";
}

TEST_F(Tar, OfAnyFormatGivesItsFilesByClass) {
  const std::string top(80, 'd'), deep = top + "/" + std::string(60, 'e') + "/";
  std::map<std::string, std::string> expected;
  for (const int size : {0, 1, 511, 512, 513, 5000}) {
    const std::string name = fmt::format("{}/{}.JPEG", size % 2 == 0 ? "cat" : "dog", size);
    expected[name] = std::string(std::size_t(size), char('a' + size % 26));
    weather::made::write(in_ / (deep + name), expected[name]);
  }
  weather::made::write(in_ / (deep + "cat/.hidden"), "no picture");
  weather::made::write(in_ / "README", "lies beside the classes");
  for (const char* format : {"gnu", "ustar", "pax"}) {
    EXPECT_EQ(content(pack("README " + top, fmt::format("--format={}", format))), expected)
        << format;
    EXPECT_EQ(content(pack(".", fmt::format("--format={}", format))), expected) << format;
  }
}

TEST_F(Tar, OfTarsHasAClassForEach) {
  for (const char* name : {"n2", "n1"}) {
    weather::made::write(in_ / "a.JPEG", fmt::format("a of {}", name));
    weather::made::write(in_ / "b.JPEG", fmt::format("b of {}", name));
    std::filesystem::rename(pack("a.JPEG b.JPEG"), in_ / fmt::format("{}.tar", name));
  }
  EXPECT_THAT(content(pack("n2.tar n1.tar")),
              ElementsAre(std::pair("n1/a.JPEG", "a of n1"), std::pair("n1/b.JPEG", "b of n1"),
                          std::pair("n2/a.JPEG", "a of n2"), std::pair("n2/b.JPEG", "b of n2")));
}

TEST_F(Tar, WithoutFoldersHasNoClasses) {
  weather::made::write(in_ / "val/2.JPEG", "two");
  weather::made::write(in_ / "val/1.JPEG", "one");
  for (const char* what : {"val", "-C val 2.JPEG 1.JPEG"})
    EXPECT_THAT(content(pack(what)),
                ElementsAre(std::pair("/1.JPEG", "one"), std::pair("/2.JPEG", "two")))
        << what;
}

// As GNU tar writes sizes of 8 GiB and more: in base 256, the first bit set.
TEST_F(Tar, SizesMayBeBinary) {
  weather::made::write(in_ / "one.JPEG", std::string(300, 'x'));
  const auto tar = pack("one.JPEG");
  std::vector<std::uint8_t> bytes;
  read_file(tar, bytes);
  int sum = 0;
  for (std::size_t i = 124; i < 136; ++i) {
    const std::uint8_t now = i == 124 ? 0x80 : i == 134 ? 300 >> 8 : i == 135 ? 300 & 0xff : 0;
    sum += now - bytes[i];
    bytes[i] = now;
  }
  const long before = std::strtol(reinterpret_cast<const char*>(bytes.data()) + 148, nullptr, 8);
  const std::string checksum = fmt::format("{:06o}", before + sum);
  std::ranges::copy(checksum, bytes.begin() + 148);
  weather::made::write(tar, bytes);
  EXPECT_EQ(content(tar)["/one.JPEG"], std::string(300, 'x'));
}

TEST_F(Tar, SaysWhyItIsNotRead) {
  weather::made::write(in_ / "cat/1.JPEG", std::string(3000, 'x'));
  const auto why = [](const std::filesystem::path& path) {
    return refusal([&] { content(path); });
  };
  EXPECT_THAT(why(pack("cat", "-z")),
              HasSubstr("packed.tar: is compressed: unpack it first (gunzip)"));
  std::filesystem::create_symlink("1.JPEG", in_ / "cat/2.JPEG");
  EXPECT_THAT(why(pack("cat")), HasSubstr("a link"));
  const auto tar = pack("cat/1.JPEG");
  std::filesystem::resize_file(tar, 512 + 3072);  // whole pictures, and others that are not there
  EXPECT_THAT(why(tar), HasSubstr("packed.tar: cut short at byte 3584"));
  std::filesystem::resize_file(tar, 2000);
  EXPECT_THAT(why(tar), HasSubstr("packed.tar: the file in it is cut short at byte 0"));
  std::filesystem::resize_file(tar, 300);
  EXPECT_THAT(why(tar), HasSubstr("packed.tar: cut short at byte 0"));
  weather::made::write(tar, std::string(1024, 'x'));
  EXPECT_THAT(why(tar), HasSubstr("packed.tar: not the header of a tar file at byte 0"));
}

}  // namespace tar_test
}  // namespace parajoule::data

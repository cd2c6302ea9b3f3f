// Loading is bounded by the batches read ahead, whatever the size of the data set.
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <new>

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/resource.h>

#include "base/error.h"
#include "training/data/catalog.h"
#include "training/data/loader.h"
#include "training/testing/made_pictures.h"

namespace parajoule::data {
namespace memory_test {

constexpr std::size_t megabyte = 1 << 20;
constexpr std::size_t allowed = 40 * megabyte;  // with the threads' stacks, 8 of them each

std::size_t status_bytes(const std::string& field) {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;)
    if (std::size_t kilobytes = 0; word == field + ":" && status >> kilobytes)
      return kilobytes * 1024;
  throw std::runtime_error("no " + field);
}

/// What this process may write to now, in bytes.
std::size_t data_bytes() { return status_bytes("VmData"); }

/// Whether the limit holds: so much cannot be had at once.
bool refused(std::size_t bytes) {
  try {
    const std::vector<char> too_large(bytes, 1);
    return too_large.empty();
  } catch (const std::bad_alloc&) {
    return true;
  }
}

/// In a process of its own that may use `allowed` bytes more than it does. Ends it with 0 if all
/// samples came.
[[noreturn]] void read_all(const Dataset& dataset, std::size_t bytes_of_files) {
  const rlimit limit{data_bytes() + allowed, data_bytes() + allowed};
  if (setrlimit(RLIMIT_DATA, &limit) != 0 || !refused(bytes_of_files)) std::_Exit(2);
  Pass pass = training_pass({.samples = dataset.size(), .global_batch_size = 5}, 1, 0);
  std::int64_t read = 0;
  try {
    Loader loader(dataset, std::move(pass), {.view = View::training(1, 0), .threads = 2});
    while (loader.remaining() > 0) read += loader.take().count;
  } catch (const std::exception& error) {
    std::cerr << error.what() << std::endl;
  }
  std::_Exit(read == dataset.size() ? 0 : 1);
}

TEST(Memory, AnEpochMayBeLargerThanIt) {
  const weather::made::Folder folder;
  Picture noise{.height = 600, .width = 600, .channels = 3, .pixels = {}};
  std::uint32_t state = 1;
  for (int i = 0; i < 600 * 600 * 3; ++i)
    noise.pixels.push_back(std::uint8_t((state = state * 1664525 + 1013904223) >> 24));
  const weather::made::Bytes file = made::png(noise);  // noise cannot be packed: a megabyte
  constexpr std::size_t count = 80;
  ASSERT_GT(count * file.size(), 2 * allowed);
  weather::made::write(folder / "train/noise/0.png", file);
  for (std::size_t i = 1; i < count; ++i)
    std::filesystem::create_hard_link(folder / "train/noise/0.png",
                                      folder / fmt::format("train/noise/{}.png", i));
  const Kind& images = kind("images");
  const auto dataset =
      images.open(base::Settings("images", images.options, {{"folder", folder.path().string()}}),
                  Split::training);
  EXPECT_EXIT(read_all(*dataset, count * file.size()), testing::ExitedWithCode(0), "");
}

TEST(Memory, OfALargePictureIsNotKept) {
  const weather::made::Folder folder;
  const Picture grey{2800, 2800, 3, std::vector<std::uint8_t>(2800 * 2800 * 3, 99)};
  weather::made::write(folder / "train/a/0.png", made::png(grey));
  std::filesystem::resize_file(folder / "train/a/0.png", 20 * megabyte);
  const Kind& images = kind("images");
  const auto dataset = images.open({"images", images.options, {{"folder", folder.path().string()}}},
                                   Split::training);
  const auto resident = [] {
    malloc_trim(0);
    return status_bytes("RssAnon");
  };
  const std::size_t before = resident();
  for (int i = 0; i < 2; ++i)
    EXPECT_TRUE(dynamic_cast<const Pictures&>(*dataset).picture(0).pixels == grey.pixels);
  EXPECT_LT(resident(), before + 12 * megabyte);
}

/// Ends the process with 0, or with 2 and the message of an error.
[[noreturn]] void within(std::size_t bytes, const std::function<void()>& work) {
  const rlimit limit{data_bytes() + bytes, data_bytes() + bytes};
  if (setrlimit(RLIMIT_DATA, &limit) != 0) std::_Exit(1);
  try {
    work();
  } catch (const base::Error& error) {
    std::cerr << error.what();
    std::_Exit(2);
  }
  std::_Exit(0);
}

std::unique_ptr<Dataset> opened(const char* name, const std::string& path) {
  return kind(name).open({name, kind(name).options, {{"path", path}}}, Split::training);
}

TEST(Memory, HugeClaimsAndLoopsOfLinksAreRefusedWithoutIt) {
  using namespace std::string_literals;
  const weather::made::Folder folder;
  const auto open = [&] { opened("tokens", folder.path()); };
  const std::string terabyte = "\0\0\0\0\0\1\0\0"s,
                    npy = "{'descr': '|u1', 'fortran_order': False, 'shape': (1099511627776,)}";
  for (const std::string& bytes :
       {"LITPKDS\1\0\0\0\0\0\0\0\1"s + terabyte, terabyte + "{\"input_ids\"",
        "\x88\xd8\x34\1\1\0\0\0\xff\xff\xff\x7f"s,
        "\x93NUMPY\1\0"s + char(npy.size()) + '\0' + npy}) {
    weather::made::write(folder / "z.bin", bytes);
    EXPECT_EXIT(within(allowed, open), testing::ExitedWithCode(2), "cut short|claims");
  }
  std::filesystem::create_symlink(".", folder / "here");
  std::filesystem::create_symlink("a", folder / "b");
  std::filesystem::create_symlink("b", folder / "a");
  EXPECT_EXIT(within(allowed, open), testing::ExitedWithCode(2), "/a: .*symbolic links");
  weather::made::write(folder / "line", "{\"text\": \"" + std::string(5000, 'a'));
  std::filesystem::resize_file(folder / "line", 1024 * megabyte);
  EXPECT_EXIT(within(256 * megabyte, [&] { opened("text", folder / "line"); }),
              testing::ExitedWithCode(2), "line 1 is longer");
}

TEST(Memory, AnEpochTakesAtMostTenBytesForASample) {
  const weather::made::Folder folder;
  weather::made::write(folder / "t.bin", "");
  std::filesystem::resize_file(folder / "t.bin", 8 * megabyte);
  const auto set = opened("tokens", folder / "t.bin");
  const auto read = [&] {
    const Pass pass = training_pass({.samples = set->size(), .global_batch_size = 1}, 1, 0);
    Loader(*set, pass, {.threads = 0}).take();
    Loader(*set, evaluation_pass(set->size(), 1, 0, 1), {.threads = 0}).take();
  };
  EXPECT_EXIT(within(10 * std::size_t(set->size()), read), testing::ExitedWithCode(0), "");
}

}  // namespace memory_test
}  // namespace parajoule::data

#pragma once

// The text of a file that may be packed with gzip, in blocks.

#include <array>
#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

struct gzFile_s;

namespace parajoule::importers::kineto {

/// Returns up to `most` bytes from the beginning of a regular file; none if it cannot be read.
std::string unpacked_head(const std::filesystem::path& file, unsigned most);

/// A thread of its own unpacks the next blocks while the caller parses.
class Unpacker {
 public:
  /// `progress` is told how many further bytes of the file were read. Throws Error{input}.
  Unpacker(const std::filesystem::path& file, std::function<void(std::int64_t)> progress);
  ~Unpacker();
  Unpacker(const Unpacker&) = delete;
  Unpacker& operator=(const Unpacker&) = delete;

  /// A block is valid until the next call. It is empty at the file's end, and where that is cut
  /// off. Throws Error{input} if the file cannot be read, or its packed data is damaged.
  std::string_view next();

 private:
  struct Block {
    std::string bytes;
    int size = 0;  ///< negative after an error, which `bytes` then describes
    std::int64_t file_offset = 0;
  };
  static constexpr std::size_t block_count = 4;

  void unpack();

  std::string path_;
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> file_;
  std::function<void(std::int64_t)> progress_;
  std::array<Block, block_count> blocks_;
  std::mutex mutex_;  ///< It guards the next three.
  std::size_t filled_ = 0, taken_ = 0;
  bool must_stop_ = false;
  std::condition_variable changed_;
  std::int64_t told_offset_ = 0;
  bool has_ended_ = false;
  std::thread thread_;
};

}  // namespace parajoule::importers::kineto

#pragma once

// The text of a file that may be packed, in blocks.

#include <array>
#include <condition_variable>
#include <cstdint>
#include <exception>
#include <filesystem>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "analysis/importers/packed_file.h"

namespace parajoule::importers::kineto {

/// A thread of its own unpacks the next blocks while the caller parses.
class Unpacker {
 public:
  /// `progress` is told how many further bytes of the file were read.
  Unpacker(const std::filesystem::path& file, std::function<void(std::int64_t)> progress);
  ~Unpacker();
  Unpacker(const Unpacker&) = delete;
  Unpacker& operator=(const Unpacker&) = delete;

  /// A block is valid until the next call, and empty at the end. Throws as `PackedFile::read`.
  std::string_view next();

 private:
  struct Block {
    std::string bytes;
    std::size_t size = 0;
    std::exception_ptr error;
    std::int64_t file_offset = 0;
  };
  static constexpr std::size_t block_count = 4;

  void unpack();

  PackedFile file_;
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

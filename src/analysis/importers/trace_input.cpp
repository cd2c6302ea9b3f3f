#include "analysis/importers/trace_input.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <zlib.h>

#include "base/error.h"

namespace parajoule::importers::kineto {
namespace {

using PackedFile = std::unique_ptr<gzFile_s, int (*)(gzFile)>;

/// A pipe is not opened, because that could wait for ever.
PackedFile open_packed(const std::filesystem::path& file) {
  std::error_code unknown;
  errno = EINVAL;
  return {std::filesystem::is_regular_file(file, unknown) ? gzopen(file.c_str(), "rbe") : nullptr,
          gzclose};
}

}  // namespace

std::string unpacked_head(const std::filesystem::path& file, unsigned most) {
  const PackedFile packed = open_packed(file);
  std::string head(most, '\0');
  head.resize(packed ? std::size_t(std::max(0, gzread(packed.get(), head.data(), most))) : 0);
  return head;
}

Unpacker::Unpacker(const std::filesystem::path& file, std::function<void(std::int64_t)> progress)
    : path_(file.string()), file_(open_packed(file)), progress_(std::move(progress)) {
  constexpr unsigned read_bytes = 64 << 10;
  if (!file_)
    throw base::Error(base::Fault::input,
                      fmt::format("cannot read '{}': {}", path_, std::strerror(errno)));
  gzbuffer(file_.get(), read_bytes);
  thread_ = std::thread([this] { unpack(); });
}

Unpacker::~Unpacker() {
  {
    const std::scoped_lock lock(mutex_);
    must_stop_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void Unpacker::unpack() {
  constexpr unsigned block_bytes = 256 << 10;  // Blocks this small stay in the processor's cache.
  for (bool has_more = true; has_more;) {
    std::unique_lock lock(mutex_);
    // The caller still uses the block that it took last.
    changed_.wait(lock, [&] { return must_stop_ || filled_ - taken_ + 1 < block_count; });
    if (must_stop_) return;
    Block& block = blocks_.at(filled_ % block_count);
    lock.unlock();
    block.bytes.resize(block_bytes);
    block.size = gzread(file_.get(), block.bytes.data(), block_bytes);
    block.file_offset = gzoffset(file_.get());
    if (block.size < 0) block.bytes = gzerror(file_.get(), nullptr);
    has_more = block.size > 0;
    lock.lock();
    ++filled_;
    lock.unlock();
    changed_.notify_all();
  }
}

std::string_view Unpacker::next() {
  if (has_ended_) return {};
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return filled_ > taken_; });
  const Block& block = blocks_.at(taken_++ % block_count);
  lock.unlock();
  changed_.notify_all();
  has_ended_ = block.size <= 0;
  if (block.size < 0)  // zlib's message begins with the path.
    throw base::Error(base::Fault::input,
                      fmt::format("cannot unpack {}; copy the file again", block.bytes));
  if (progress_) progress_(block.file_offset - std::exchange(told_offset_, block.file_offset));
  return {block.bytes.data(), std::size_t(block.size)};
}

}  // namespace parajoule::importers::kineto

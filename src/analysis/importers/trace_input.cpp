#include "analysis/importers/trace_input.h"

#include <utility>

namespace parajoule::importers::kineto {

Unpacker::Unpacker(const std::filesystem::path& file, std::function<void(std::int64_t)> progress)
    : file_(file), progress_(std::move(progress)), thread_([this] { unpack(); }) {}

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
    try {
      block.size = 0;
      block.bytes.resize(block_bytes);
      block.size = file_.read(block.bytes);
      block.file_offset = file_.offset();
    } catch (...) {
      block.error = std::current_exception();
    }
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
  has_ended_ = block.size == 0;
  if (block.error) std::rethrow_exception(block.error);
  if (progress_) progress_(block.file_offset - std::exchange(told_offset_, block.file_offset));
  return {block.bytes.data(), block.size};
}

}  // namespace parajoule::importers::kineto

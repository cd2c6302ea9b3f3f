#pragma once

// The few calls of the CUDA runtime that we make ourselves. They are looked up among the loaded
// libraries, so building needs no CUDA. All act on the calling thread's GPU.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/error.h"
#include "base/quantity.h"

namespace parajoule::comm::cuda {

/// A function of CUDA or NCCL. Throws Error{environment} if no loaded library has it.
void* function(const char* name);

/// The error for CUDA's message `text`, with a remedy. All calls below throw these.
base::Error failure(const std::string& text);

/// Whether CUDA is loaded and finds a GPU, or at least a driver that is too old to tell.
bool finds_gpu();
/// The visible GPUs, at least one. Like `describe`, it makes no context.
int gpu_count();

struct Description {
  int index;  ///< among the visible ones
  std::string name;
  std::string uuid;  ///< as NVML writes it
  int generation;    ///< the major number of the compute capability
  std::size_t bytes;
};
Description describe(int gpu);

/// Such as "13.2".
std::string runtime_version();

/// Makes it the calling thread's GPU.
void use_gpu(int gpu);

/// A queue of work. Copies of this object are the same stream.
class Stream {
 public:
  /// The default stream, on which libtorch computes.
  static Stream compute() { return {}; }
  /// A stream of high priority, which only events order against the others.
  static Stream create();

  void* handle() const { return handle_.get(); }
  void upload(void* to, const void* pinned, std::size_t bytes) const;
  void download(void* pinned, const void* from, std::size_t bytes) const;

 private:
  std::shared_ptr<void> handle_;
};

/// The moment at which a stream has finished all that it was given so far.
class Event {
 public:
  enum class Kind : std::uint8_t { plain, timed };
  explicit Event(const Stream& stream, Kind kind = Kind::plain);

  bool passed() const;
  /// Later work of `stream` waits for it. The host does not.
  void block(const Stream& stream) const;
  /// The host sleeps until it has passed.
  void wait() const;
  /// Both must be timed, and have passed.
  base::Seconds since(const Event& earlier) const;

 private:
  std::shared_ptr<void> handle_;
};

}  // namespace parajoule::comm::cuda

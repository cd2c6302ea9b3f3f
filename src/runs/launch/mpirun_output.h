#pragma once

// Reading what ranks print, where mpirun may add messages of its own.

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "runs/launch/process.h"

namespace parajoule::launch {

using LineSink = std::function<void(std::string_view line)>;

/// Hands on the whole lines of a stream.
class Lines {
 public:
  void add(std::string_view text, const LineSink& sink);
  /// Hands on a last line that has no line break.
  void finish(const LineSink& sink);

 private:
  std::string rest_;
};

bool is_mpirun(const Command& command);

/// mpirun frames its messages with lines of dashes.
inline bool is_frame(std::string_view line) { return line.starts_with("--------"); }

/// Hands on the lines of mpirun's standard error. Some releases of Open MPI 5 report a rank's exit
/// status even when told to be quiet. That message is dropped, because ours names the cause.
class MpirunErrors {
 public:
  explicit MpirunErrors(LineSink sink) : sink_(std::move(sink)) {}

  void add(std::string_view line);
  /// Hands on a frame that is still held. Call it when the stream has ended.
  void release_frame();

  /// Whether a message of mpirun's own was handed on.
  bool has_message() const { return has_message_; }

 private:
  LineSink sink_;
  bool has_message_ = false;
  bool in_dropped_message_ = false;
  std::string held_frame_;  ///< until the next line shows which message it begins
};

/// As `run`, for a command that starts ranks. If it is mpirun, its errors pass `MpirunErrors`.
Result run_starter(const Command& command);

}  // namespace parajoule::launch

#pragma once

// Work that may crash its process, as libraries do on damaged files, in a child process.

#include <filesystem>
#include <functional>
#include <string>

#include "base/error.h"

namespace parajoule::base {

/// The work calls this with each file that it begins to read.
using NowReading = std::function<void(const std::filesystem::path&)>;

/// The child ended without an answer. The message names the file that it was reading.
class Crash : public Error {
 public:
  Crash(const std::string& file, int signal);
  const int signal;  ///< 0 if the child exited
};

/// Calls `work` in a child of this process and returns its text. Throws its errors here, or Crash.
/// Call it before there are other threads.
std::string isolated(const std::function<std::string(const NowReading&)>& work);

}  // namespace parajoule::base

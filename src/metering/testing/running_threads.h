#pragma once

// For tests: the threads of this program. One that has been joined stays listed for a moment: the
// kernel wakes whoever joins it before it takes the thread off the list (do_exit and release_task
// in kernel/exit.c).

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include <sys/syscall.h>
#include <unistd.h>

namespace parajoule::meter {

inline std::vector<std::filesystem::path> running_threads() {
  std::vector<std::filesystem::path> found;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/task"))
    found.push_back(entry.path());
  return found;
}

/// Those that were not there before. Of the others some may end meanwhile.
inline std::vector<std::filesystem::path> threads_since(
    const std::vector<std::filesystem::path>& before) {
  std::vector<std::filesystem::path> fresh = running_threads();
  std::erase_if(fresh, [&](const auto& thread) { return std::ranges::contains(before, thread); });
  return fresh;
}

/// The number of these, once there are none; after ten seconds whatever it is.
inline std::size_t threads_left(const std::vector<std::filesystem::path>& before) {
  for (int look = 0; look < 10'000 && !threads_since(before).empty(); ++look)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return threads_since(before).size();
}

/// Those there are before a test starts one. The thread sanitizer starts one of its own beside the
/// first.
inline std::vector<std::filesystem::path> threads_before() {
  std::filesystem::path first;
  std::thread([&first] {
    first = "/proc/self/task/" + std::to_string(syscall(SYS_gettid));
  }).join();
  for (int look = 0; look < 10'000 && std::filesystem::exists(first); ++look)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return running_threads();
}

}  // namespace parajoule::meter

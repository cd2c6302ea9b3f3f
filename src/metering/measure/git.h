#pragma once

// Asks git which code a folder has. It changes nothing in the repository, fetches nothing, and runs
// none of the programs that a repository can name.

#include <filesystem>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

namespace parajoule::measure {

class Git {
 public:
  /// Keeps this process's environment. It touches no file.
  explicit Git(const std::filesystem::path& folder);

  /// Returns HEAD's commit, followed by `-dirty.` and a hash of the diff if tracked files differ
  /// from it. There is none if git is missing or fails. The call may block for as long as a file
  /// system hangs.
  std::optional<std::string> commit();

  /// Makes `commit` give up. Another thread may call this, and it never waits for git.
  void cancel();

 private:
  using Sink = std::function<void(std::string_view)>;

  std::optional<std::vector<std::string>> options_without_filters();
  /// Returns whether git has succeeded and `sink` has had all its output.
  bool run(const std::vector<std::string>& arguments, const Sink& sink);
  bool has_succeeded(pid_t process);

  std::vector<std::string> first_words_, variables_;
  std::mutex mutex_;  ///< guards what follows
  std::optional<pid_t> process_;
  bool is_cancelled_ = false;
};

}  // namespace parajoule::measure

#include "metering/measure/git.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <sstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/detach.h"
#include "base/fnv.h"
#include "base/process.h"
#include "base/text.h"

namespace parajoule::measure {
namespace {

/// A git that takes longer would disturb the job.
constexpr std::chrono::seconds git_timeout{30};

/// A partial clone would otherwise fetch what it lacks, with programs from its configuration.
constexpr std::array<std::string_view, 2> offline_variables = {"GIT_NO_LAZY_FETCH=1",
                                                               "GIT_ALLOW_PROTOCOL=none"};

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

/// `base::start_program` forks, which would stop a trainer's threads while its page tables are
/// copied. The child keeps none of our files, so it holds no pipe or lock if it hangs.
std::optional<pid_t> spawn_writing_to(int output, std::vector<std::string> words,
                                      std::vector<std::string> variables) {
  const std::vector<char*> arguments = pointers_to(words), environment = pointers_to(variables);
  const std::vector<int> our_files = base::open_files();
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  for (const int file : our_files)
    if (file != STDOUT_FILENO) posix_spawn_file_actions_addclose(&files, file);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t process = 0;
  const int error = posix_spawnp(&process, arguments.front(), &files, &attributes, arguments.data(),
                                 environment.data());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return error == 0 ? std::optional(process) : std::nullopt;
}

/// Returns whether the end came in time.
bool read_to_the_end(int pipe, const std::function<void(std::string_view)>& sink) {
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + git_timeout;
  for (std::array<char, 4096> buffer{};;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now());
    pollfd awaited{pipe, POLLIN, 0};
    if (left.count() <= 0 || poll(&awaited, 1, int(left.count())) != 1) return false;
    const ssize_t size = read(pipe, buffer.data(), buffer.size());
    if (size <= 0) return size == 0;
    sink({buffer.data(), std::size_t(size)});
  }
}

}  // namespace

// An empty value switches the file monitor off; a git before 2.36 would run `false` as a program.
Git::Git(const std::filesystem::path& folder)
    : first_words_{"git", "-C", folder.string(), "-c", "core.fsmonitor="},
      variables_(offline_variables.begin(), offline_variables.end()) {
  for (char** entry = environ; entry && *entry; ++entry) {
    const std::string_view variable = *entry;
    const std::string_view name = variable.substr(0, variable.find('=') + 1);
    const auto has_that_name = [&](std::string_view own) { return own.starts_with(name); };
    if (std::ranges::none_of(offline_variables, has_that_name)) variables_.emplace_back(variable);
  }
}

// Unlike `git diff`, `diff-index` neither writes the index nor follows the user's styles of diffs.
// The full hashes stand for the contents of binary files.
std::optional<std::string> Git::commit() {
  std::string output;
  if (!run({"rev-parse", "--verify", "HEAD"}, [&](std::string_view text) { output += text; }))
    return {};
  const std::string head(base::trimmed(output));
  if (head.empty() || head.find_first_not_of("0123456789abcdef") != head.npos) return {};
  auto arguments = options_without_filters();
  if (!arguments) return {};
  arguments->insert(arguments->end(), {"diff-index", "--patch", "--full-index", "--no-ext-diff",
                                       "--no-textconv", "--ignore-submodules=dirty", head, "--"});
  std::optional<std::uint64_t> hash;
  const auto add_to_hash = [&](std::string_view text) {
    hash = base::fnv1a(text, hash.value_or(base::fnv_offset_basis));
  };
  if (!run(*arguments, add_to_hash)) return {};
  return hash ? fmt::format("{}-dirty.{:016x}", head, *hash) : head;
}

/// Git passes each file that may have changed through its filter, and has no switch for all.
std::optional<std::vector<std::string>> Git::options_without_filters() {
  std::string configuration;
  if (!run({"config", "--null", "--list"}, [&](std::string_view text) { configuration += text; }))
    return {};
  std::vector<std::string> options;
  std::istringstream entries(configuration);
  for (std::string entry; std::getline(entries, entry, '\0');) {
    const std::string key = entry.substr(0, entry.find('\n'));
    if (!key.starts_with("filter.")) continue;
    if (key.contains('=')) return {};  // `-c` cannot name this key.
    options.insert(options.end(), {"-c", key + "="});
  }
  return options;
}

bool Git::run(const std::vector<std::string>& arguments, const Sink& sink) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return false;
  const base::Descriptor output(ends[0]);
  base::Descriptor entrance(ends[1]);
  std::vector<std::string> words = first_words_;
  words.insert(words.end(), arguments.begin(), arguments.end());
  const auto process = spawn_writing_to(entrance, std::move(words), variables_);
  entrance.close();
  if (!process) return false;
  bool is_wanted = false;
  {
    const std::lock_guard lock(mutex_);
    process_ = process;
    is_wanted = !is_cancelled_;
  }
  const bool is_whole = is_wanted && read_to_the_end(output, sink);
  if (!is_whole) cancel();
  return has_succeeded(*process) && is_whole;
}

/// The process is reaped only once `cancel` cannot signal it, because its number may be used again.
bool Git::has_succeeded(pid_t process) {
  siginfo_t ending{};
  const bool has_ended = waitid(P_PID, id_t(process), &ending, WEXITED | WNOWAIT) == 0;
  {
    const std::lock_guard lock(mutex_);
    process_.reset();
  }
  return has_ended && base::wait_for(process) == 0;
}

void Git::cancel() {
  const std::lock_guard lock(mutex_);
  is_cancelled_ = true;
  if (process_) kill(*process_, SIGKILL);
}

}  // namespace parajoule::measure

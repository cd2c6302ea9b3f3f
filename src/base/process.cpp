#include "base/process.h"

#include <cerrno>
#include <csignal>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace parajoule::base {
namespace {

/// The arguments of exec. They are built before fork, after which a process with threads may not
/// allocate.
class Image {
 public:
  Image(const std::vector<std::string>& words, const Variables& variables) {
    for (const std::string& word : words) words_.push_back(const_cast<char*>(word.c_str()));
    words_.push_back(nullptr);
    for (char** entry = environ; entry && *entry; ++entry) {
      const std::string_view text = *entry;
      if (!variables.contains(std::string(text.substr(0, text.find('=')))))
        environment_.push_back(*entry);
    }
    for (const auto& [name, value] : variables) added_.push_back(name + "=" + value);
    for (std::string& entry : added_) environment_.push_back(entry.data());
    environment_.push_back(nullptr);
  }

  int exec() {
    // execvpe would search our PATH, not the program's.
    char** const ours = std::exchange(environ, environment_.data());
    execvp(words_[0], words_.data());
    environ = ours;
    return errno;
  }

 private:
  std::vector<std::string> added_;
  std::vector<char*> words_, environment_;
};

}  // namespace

pid_t start_program(const std::vector<std::string>& words, const Variables& variables,
                    const std::function<void()>& prepare) {
  Image image(words, variables);
  int failure[2];  // exec closes it; if exec fails, it carries the error number
  if (pipe2(failure, O_CLOEXEC) != 0) return -1;
  const pid_t child = fork();
  int error = child < 0 ? errno : 0;
  if (child == 0) {
    prepare();
    error = image.exec();
    [[maybe_unused]] const ssize_t told = write(failure[1], &error, sizeof error);
    _exit(127);
  }
  close(failure[1]);
  while (child > 0 && read(failure[0], &error, sizeof error) < 0 && errno == EINTR) continue;
  close(failure[0]);
  if (error == 0) return child;
  if (child > 0) wait_for(child);
  errno = error;
  return -1;
}

int exec_program(const std::vector<std::string>& words, const Variables& variables) {
  return Image(words, variables).exec();
}

bool redirect(int file, const char* path, int flags) {
  const int opened = open(path, flags, 0666);
  if (opened < 0 || dup2(opened, file) < 0) return false;
  if (opened != file) close(opened);
  return true;
}

void unblock_signals() {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
}

int wait_for(pid_t child) {
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return status;
}

}  // namespace parajoule::base
